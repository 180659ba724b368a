# shellcheck shell=bash disable=SC2034,SC2154
# The fastest comparable servers that npm has, and a bare relay on each of their runtimes. The packages go into the user's cache; the
# repository has only a small script for each (scripts/peers).
#
# Colyseus has a third transport, on uWebSockets.js. Its authors do not publish that package to npm. Bun's WebSockets are the same library.

peers_dir=${XDG_CACHE_HOME:-$HOME/.cache}/rookery/bench-peers

# The runtimes come from npm too: one version for everybody, whatever the machine has.
peer_node=node-linux-$(uname -m | sed 's/x86_64/x64/; s/aarch64/arm64/')
peer_rapier=$(sed -n 's|.*"\(@dimforge/rapier2d\)": "\(.*\)".*|\1@\2|p' wasm-sdk/typescript/templates/physics/package.json)
declare -A peer_packages=(
    [node]="$peer_node@26 ws@8 express@5 @colyseus/core@0.18 @colyseus/ws-transport@0.18 esbuild@0.28 $peer_rapier"
    # Colyseus' transport for Bun is of the release before.
    [bun]='bun@1 @colyseus/core@0.17 @colyseus/bun-websockets@0.17'
)

# install_peers RUNTIME...: once for each list of packages. No package's own scripts run.
install_peers() {
    local runtime dir
    command -v npm >/dev/null || die "peers come from npm, which is missing"
    for runtime in "$@"; do
        dir=$peers_dir/$runtime
        if [[ $(cat "$dir/installed" 2>/dev/null) != "${peer_packages[$runtime]}" ]]; then
            say "installing ${peer_packages[$runtime]} into $dir"
            rm -rf "$dir"
            mkdir -p "$dir"
            echo '{ "private": true, "type": "module" }' >"$dir/package.json"
            # Unquoted: a word a package.
            # shellcheck disable=SC2086
            npm install --prefix "$dir" --ignore-scripts --no-audit --no-fund --loglevel error ${peer_packages[$runtime]} >&2 ||
                die "the peers for $runtime cannot be installed"
            echo "${peer_packages[$runtime]}" >"$dir/installed"
        fi
        # Beside the packages, where the runtimes look for them.
        cp scripts/peers/*.ts tests/guests/movers/movers.ts "$dir/"
    done
}

# runtime_of WHO: which of the two it runs on.
runtime_of() { case $1 in bun | *-bun) echo bun ;; *) echo node ;; esac; }

# start_peer WHO [SCRIPT [RUNTIME_WHOSE_PACKAGES_IT_USES]]
start_peer() {
    local runtime dir program
    runtime=$(runtime_of "$1")
    dir=$peers_dir/$runtime
    if [[ $runtime == bun ]]; then
        program=$(compgen -G "$dir/node_modules/@oven/bun-linux-*/bin/bun" | head -n 1)
    else
        program=$dir/node_modules/$peer_node/bin/node
    fi
    (cd "$peers_dir/${3:-$runtime}" && NODE_ENV=production exec taskset -c "$server_cores" "$program" "${2:-${1%-bun}.ts}") \
        >"$scratch/server.out" 2>"$scratch/server.err" &
    server=$!
    url=$(url_in "$(ready_line peer)" client)
    if [[ $1 == colyseus* ]]; then options=(--colyseus); else options=(--baseline); fi
}

# The versions that were measured. `peers_used` may hold a pattern for the paths of the packages.
peer_versions() {
    local runtime package text=''
    for runtime in node bun; do
        for package in "$peers_dir/$runtime"/node_modules/{"$peer_node",bun,ws,@colyseus/{core,schema,ws-transport,bun-websockets}}/package.json; do
            [[ -f $package && " ${runtimes[*]} " == *" $runtime "* && $package =~ ${peers_used:-.} ]] || continue
            text+="${text:+, }$(sed -n 's/^ *"name": *"\(.*\)",*$/\1/p' "$package" | head -n 1)"
            text+=" $(sed -n 's/^ *"version": *"\(.*\)",*$/\1/p' "$package" | head -n 1)"
        done
    done
    printf '\nVersions: %s.\n' "$text"
}
