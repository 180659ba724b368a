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

# for_cargo PROGRAM VERSION: installs a subcommand of cargo into the user's cache. Compiling one takes minutes, so conda-forge comes first.
for_cargo() {
    ! command -v "$1" > /dev/null || return 0
    echo "installing $1 into $tools"
    mkdir -p "$tools/bin"
    if command -v micromamba > /dev/null && micromamba create -q -y -p "$tools/$1" --override-channels -c conda-forge "$1=$2"; then
        ln -sf "$tools/$1/bin/$1" "$tools/bin/"
    else
        cargo install --quiet --locked --root "$tools" "$1@$2"
    fi
}

install_tools() {
    local wanted=()
    ! asked unit cluster || wanted+=(promtool:prometheus)
    ! asked cluster measured || wanted+=(nginx:nginx-light haproxy:haproxy pgbouncer:pgbouncer ip:iproute2)
    ! asked cluster upgrade client csharp scripts browser packages || wanted+=(npm:npm)
    ! asked csharp browser packages || wanted+=(chromium:chromium)
    ! asked browser || wanted+=(nginx:nginx-light)
    ! asked packages || wanted+=(systemd-analyze:systemd)
    ! asked csharp || wanted+=(openssl:openssl)
    ! asked shell || wanted+=(shellcheck:shellcheck)
    from_debian "${wanted[@]}" || return
    ! asked unit cluster upgrade rebuilt sim measured || for_cargo cargo-nextest 0.9.143 || return
    ! asked csharp || { install_dotnet && install_mono; } || return
    ! asked licences || for_cargo cargo-deny 0.19.0 || return
    # Once for all steps, some of which run side by side.
    if asked upgrade client csharp scripts browser packages && [ ! clients/typescript/node_modules/.package-lock.json -nt clients/typescript/package-lock.json ]; then
        npm --prefix clients/typescript ci --no-audit --no-fund
    fi
}
