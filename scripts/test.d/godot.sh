# shellcheck shell=bash
# Godot, its export template for Linux, and gdtoolkit. Source this file, then call `install_godot` or `install_gdtoolkit`.

godot_tools=${XDG_CACHE_HOME:-$HOME/.cache}/rookery/tools
gdtoolkit_version=4.5.0

# install_godot [template]: exports GODOT, an executable. With `template` it also finds GODOT_TEMPLATE, the binary of a release export.
# GODOT_LOADER runs the program that it is given with the libraries that such an export needs, and is empty if the system has them.
install_godot() {
    local own=$godot_tools/godot
    if [ -z "${GODOT:-}" ] && [[ $(godot --headless --version 2> /dev/null) == 4.* ]]; then GODOT=$(command -v godot); fi
    if [ -n "${GODOT:-}" ] && [ "$GODOT" != "$own/godot" ]; then
        GODOT=$(command -v "$GODOT") || { echo 'GODOT does not name an executable' >&2 && return 1; }
        GODOT=$(realpath -s "$GODOT")
        export GODOT GODOT_LOADER=${GODOT_LOADER:-}
        [ $# = 0 ] || find_godot_template
        return
    fi
    export GODOT=$own/godot GODOT_LOADER=$own/loader GODOT_TEMPLATE=$own/root/usr/bin/godot-template-release
    mkdir -p "$godot_tools"
    (
        flock 9
        # The template must have the editor's version, so a later request for it fetches both.
        [[ -x $GODOT && ($# == 0 || -f $GODOT_TEMPLATE) ]] || unpack_godot "$own" godot ${1:+godot-template-release}
    ) 9> "$own.lock"
}

# The template of a Godot that we have not installed: Debian's, or the one that the editor has downloaded.
find_godot_template() {
    local version downloaded
    version=$("$GODOT" --headless --version | cut -d . -f 1-4 | sed 's/\.official$//')
    downloaded=${XDG_DATA_HOME:-$HOME/.local/share}/godot/export_templates/$version/linux_release.$(uname -m)
    export GODOT_TEMPLATE=${GODOT_TEMPLATE:-$(command -v godot-template-release || echo "$downloaded")}
    [ -f "$GODOT_TEMPLATE" ] || { echo "there is no $GODOT_TEMPLATE: install the export templates, or set GODOT_TEMPLATE" >&2 && return 1; }
}

# The address from which this machine gets its own release of Debian.
debian_address() {
    local release
    release=$(grep -qsx ID=debian /etc/os-release && sed -n 's/^VERSION_CODENAME=//p' /etc/os-release) || return
    # shellcheck disable=SC2016
    apt-get indextargets --no-release-info --format '$(RELEASE) $(COMPONENT) $(REPO_URI)' | sed -n "s/^$release main //p" | head -n 1 | grep .
}

# unpack_godot DIR PACKAGE...: only the suite sid has a Godot that is new enough. Its packages need a newer C library than the system's, so
# they are unpacked with all that they depend on, and run through their own loader. apt works on private files, and installs nothing.
unpack_godot() (
    local own=$1 address work apt package loader libraries
    address=$(debian_address) || { echo 'Godot 4 is missing: put godot on the PATH, or set GODOT' >&2 && return 1; }
    echo "installing ${*:2} from Debian's suite sid into $own" >&2
    work=$(mktemp -d "$own.XXXXXX") || return
    trap 'rm -rf "$work"' EXIT
    mkdir -p "$work"/{lists/partial,cache/archives/partial,empty,new/root} && : > "$work/status" || return
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $address sid main" > "$work/sources.list"
    # The system's hooks would clean the system's cache.
    printf '#clear APT::Update::%s;\n' Post-Invoke Post-Invoke-Success > "$work/apt.conf"
    apt=(apt-get -qq -c "$work/apt.conf" -o "Dir::Etc::SourceList=$work/sources.list" -o "Dir::Etc::SourceParts=$work/empty"
        -o "Dir::State::lists=$work/lists" -o "Dir::State::status=$work/status" -o "Dir::State::extended_states=$work/states"
        -o "Dir::Cache=$work/cache" -o "APT::Sandbox::User=$(id -un)")
    "${apt[@]}" update --error-on=any >&2 && "${apt[@]}" install -y --download-only --no-install-recommends "${@:2}" >&2 || return
    for package in "$work"/cache/archives/*.deb; do dpkg-deb -x "$package" "$work/new/root" || return; done
    loader=$(cd "$work/new" && compgen -G 'root/usr/lib/*-linux-gnu/ld-linux*') || return
    libraries=$own/${loader%/*}
    printf '#!/usr/bin/env bash\nexec %q --library-path %q "$@"\n' "$own/$loader" "$libraries:$libraries/pulseaudio" > "$work/new/loader"
    printf '#!/usr/bin/env bash\nexec %q %q "$@"\n' "$own/loader" "$own/root/usr/bin/godot" > "$work/new/godot"
    chmod +x "$work"/new/{loader,godot} && rm -rf "$own" && mv "$work/new" "$own"
)

# Exports GDLINT and GDFORMAT. Their findings differ between versions, so those of the system are not used.
install_gdtoolkit() {
    local venv=$godot_tools/gdtoolkit-$gdtoolkit_version
    if [ ! -x "$venv/bin/gdlint" ]; then
        echo "installing gdtoolkit $gdtoolkit_version into $godot_tools" >&2
        python3 -m venv --clear "$venv" >&2 || { echo "gdtoolkit needs Python's venv; on Debian: apt-get install python3-venv" >&2 && return 1; }
        "$venv/bin/pip" install --quiet --disable-pip-version-check "gdtoolkit==$gdtoolkit_version" >&2 || return
    fi
    export GDLINT=$venv/bin/gdlint GDFORMAT=$venv/bin/gdformat
}
