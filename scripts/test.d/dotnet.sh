# shellcheck shell=bash
# The .NET SDK and Mono of the C# client. Source this file, then call `install_dotnet`, and `install_mono` if Mono is needed.

dotnet_tools=${XDG_CACHE_HOME:-$HOME/.cache}/rookery/tools
# Version 8 carries the references of netstandard2.1. Later ones fetch them from NuGet.
dotnet_version=8.0.408
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1 DOTNET_NOLOGO=1 DOTNET_GENERATE_ASPNET_CERTIFICATE=false
# No build leaves a server running.
export MSBUILDDISABLENODEREUSE=1 UseSharedCompilation=false NuGetAudit=false

# Prefers the SDK in the user's cache to one of the system.
use_dotnet() {
    [ -d "$dotnet_tools/dotnet/lib/dotnet/sdk/$dotnet_version" ] || return 1
    export DOTNET_ROOT=$dotnet_tools/dotnet/lib/dotnet
    PATH=$DOTNET_ROOT:$PATH
}
use_dotnet || true

install_dotnet() {
    ! use_dotnet || return 0
    [[ $(dotnet --version 2> /dev/null) != 8.* ]] || return 0
    command -v micromamba > /dev/null || { echo 'the .NET SDK 8 is missing: install it, or micromamba, which then fetches it' >&2 && return 1; }
    echo "installing the .NET SDK $dotnet_version into $dotnet_tools" >&2
    # The runtime finds this ICU beside itself, so cultures work where the system has none.
    micromamba create -q -y -p "$dotnet_tools/dotnet" --override-channels -c conda-forge "dotnet-sdk=$dotnet_version" icu=78 >&2 && use_dotnet
}

# Mono runs netstandard2.1 through a facade. Debian has that file only in mono-devel, which would bring a hundred packages.
install_mono() {
    local facade=usr/lib/mono/4.5/Facades/netstandard.dll folder=$dotnet_tools/mono
    local wanted=(mono-runtime libmono-system-net-http4.0-cil libmono-system-core4.0-cil libmono-system-numerics4.0-cil)
    ! { command -v mono > /dev/null && [ -f "/$facade" ]; } || return 0
    export MONO_PATH=$folder
    ! { command -v mono > /dev/null && [ -f "$folder/netstandard.dll" ]; } || return 0
    if [ "$(id -u)" != 0 ] || ! command -v apt-get > /dev/null; then
        echo 'Mono is missing; on Debian: apt-get install mono-devel' >&2
        return 1
    fi
    echo "installing ${wanted[*]}" >&2
    apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${wanted[@]}" > /dev/null || return
    mkdir -p "$folder"
    (
        cd "$folder" && apt-get download -qq mono-devel 2> /dev/null &&
            dpkg-deb --fsys-tarfile mono-devel_*.deb | tar -x --strip-components=6 "./$facade" && rm mono-devel_*.deb
    )
}
