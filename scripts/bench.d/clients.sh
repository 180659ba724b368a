# shellcheck shell=bash disable=SC2034,SC2154
# What a frame of synced state costs the C# client, beside the TypeScript client in Node.js. No node takes part.

bench_clients() {
    local round who order tests=target/csharp/bin/Rookery.Tests/release
    : "${rounds:=6}" "${seconds:=0.5}" "${warmup:=1}" "${write:=yes}"
    # shellcheck source=/dev/null
    . scripts/test.d/dotnet.sh
    install_dotnet || die "clients needs the .NET SDK"
    compare rookery node
    heading+=([rookery]='C# on .NET' [node]='TypeScript on Node.js' [mono]='C# on Mono')
    if install_mono; then columns+=(mono); else say "bench: Mono is left out"; fi
    scratch=$(mktemp -d)
    trap 'rm -rf "$scratch"' EXIT

    dotnet build --verbosity quiet --configuration Release clients/csharp/Tests/Rookery.Tests.csproj >&2
    [[ -d clients/typescript/node_modules ]] || npm --prefix clients/typescript ci >&2
    clients/typescript/node_modules/.bin/tsc -p clients/typescript/tsconfig.json --outDir "$scratch/build" >&2
    echo '{"type": "module"}' >"$scratch/package.json"
    export ROOKERY_BENCH_FRAMES=$scratch/frames.json
    node scripts/bench.d/clients.mjs "$scratch/build" "$ROOKERY_BENCH_FRAMES" "$seconds" "$warmup"

    order=("${columns[@]}")
    for ((round = 1; round <= rounds; round++)); do
        say "round $round"
        for who in "${order[@]}"; do
            case $who in
                rookery) dotnet "${tests}_net8.0/Rookery.Tests.dll" StateBench.Run ;;
                mono) mono "${tests}_netstandard2.1/Rookery.Tests.dll" StateBench.Run ;;
                node) node scripts/bench.d/clients.mjs "$scratch/build" "$ROOKERY_BENCH_FRAMES" ;;
            esac >"$scratch/$who.movers.$round" || complaints=$((complaints + 1))
        done
        order=("${order[@]:1}" "${order[0]}")
    done
    {
        head_of_rows 'CPU time, 60 movers'
        row 'applying a frame' movers apply_us µs node:2
        row 'applying a frame and interpolating once' movers draw_us µs
        echo
        others_max='' machine | grep '^Machine'
        echo "Run: $(date -u +%F), $rounds rounds of $seconds s after $warmup s of warm-up; .NET SDK $(dotnet --version), Node.js $(node --version)."
    } >"$scratch/table"
    publish clients <"$scratch/table"
}
