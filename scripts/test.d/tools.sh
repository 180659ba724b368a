# shellcheck shell=bash
# Installs the programs that the steps of scripts/test need.

tools=${XDG_CACHE_HOME:-$HOME/.cache}/rookery/tools
PATH=$PATH:$tools/bin

# from_debian COMMAND:PACKAGE...: installs the packages of the commands that are missing, where we may.
from_debian() {
    local pair missing=()
    for pair; do command -v "${pair%:*}" > /dev/null || missing+=("${pair#*:}"); done
    [ ${#missing[@]} -gt 0 ] || return 0
    if [ "$(id -u)" = 0 ] && command -v apt-get > /dev/null; then
        echo "installing ${missing[*]}"
        apt-get update -qq && RUNLEVEL=1 DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" > /dev/null
    else
        echo "programs are missing; on Debian: apt-get install ${missing[*]}"
    fi
}

# from_conda PROGRAM VERSION: installs a missing program into the user's cache.
from_conda() {
    ! command -v "$1" > /dev/null || return 0
    echo "installing $1 into $tools"
    mkdir -p "$tools/bin"
    command -v micromamba > /dev/null && micromamba create -q -y -p "$tools/$1" --override-channels -c conda-forge "$1=$2" &&
        ln -sf "$tools/$1/bin/$1" "$tools/bin/"
}

# for_cargo PROGRAM VERSION: a subcommand of cargo. Compiling one takes minutes, so conda-forge comes first.
for_cargo() { from_conda "$1" "$2" || cargo install --quiet --locked --root "$tools" "$1@$2"; }

# These stay off the PATH, where their etcd would replace that of the step `world`.
install_kubernetes() {
    [ ! -x "$tools/kubernetes/bin/kube-apiserver" ] || return 0
    echo "installing Kubernetes into $tools"
    micromamba create -q -y -p "$tools/kubernetes" --override-channels -c conda-forge kubernetes-{server,client}=1.34 etcd
}

# Debian's is too old.
has_nodejs() {
    command -v npm > /dev/null && node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' && return
    echo 'Node.js 26 or newer is needed, with npm: install it' >&2 && return 1
}

install_tools() {
    local wanted=()
    ! asked unit cluster portable || wanted+=(promtool:prometheus)
    ! asked cluster measured slow portable || wanted+=(nginx:nginx-light haproxy:haproxy pgbouncer:pgbouncer pebble:pebble ip:iproute2)
    ! asked unit cluster slow upgrade client probes csharp godot scripts types browser packages manual world lives realm operator toolchains portable windows online networks ||
        has_nodejs || return
    ! asked cluster portable || wanted+=(ssh:openssh-client /usr/sbin/sshd:openssh-server)
    ! asked csharp browser packages manual windows || wanted+=(chromium:chromium)
    ! asked packages || wanted+=(systemd-analyze:systemd zip:zip unzip:unzip)
    ! asked windows || wanted+=(x86_64-w64-mingw32-gcc:gcc-mingw-w64-x86-64-win32 wine:wine wineserver:wine64 zip:zip)
    ! asked online || wanted+=(chromium:chromium certutil:libnss3-tools pebble:pebble sshd:openssh-server sudo:sudo systemd-nspawn:systemd-container)
    ! asked csharp online kubernetes || wanted+=(openssl:openssl ip:iproute2)
    ! asked networks || wanted+=(openssl:openssl ip:iproute2 /usr/sbin/nft:nftables pg_ctlcluster:postgresql)
    ! asked godot || python3 -c 'import ensurepip' 2> /dev/null || wanted+=(python3-venv:python3-venv)
    ! asked shell workflows || wanted+=(shellcheck:shellcheck)
    from_debian "${wanted[@]}" || return
    ! asked unit promises cluster measured slow upgrade rebuilt sim portable || for_cargo cargo-nextest 0.9.143 || return
    ! asked csharp || install_dotnet || return
    # The short form exports nothing.
    ! asked godot || { if [ -n "${is_short:-}" ]; then install_godot; else install_godot template; fi && install_gdtoolkit; } || return
    ! asked workflows || from_conda actionlint 1.7.12 || echo 'actionlint is missing: install it, or micromamba'
    ! asked kubernetes || install_kubernetes || echo 'kube-apiserver, kubectl and etcd are needed: install them, or micromamba'
    ! asked licences || for_cargo cargo-deny 0.19.0 || return
    # Once for all steps, some of which run side by side.
    if asked slow upgrade client probes csharp godot scripts types browser packages manual world lives realm operator portable windows && [ ! clients/typescript/node_modules/.package-lock.json -nt clients/typescript/package-lock.json ]; then
        npm --prefix clients/typescript ci --no-audit --no-fund
    fi
}
