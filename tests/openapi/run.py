"""Starts two nodes, fills them, and runs schemathesis against the first. scripts/checks/openapi provides the Python for it."""

import argparse
import contextlib
import json
import os
import secrets
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
COMPONENT = HERE / "../../examples/echo/echo.wasm"
TOKEN = secrets.token_hex(16)
# Neither the caller's configuration nor a proxy may lead a node or a request anywhere else.
ENVIRONMENT = {
    name: value for name, value in os.environ.items() if not name.startswith("ROOKERY_") and not name.lower().endswith("_proxy")
}
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def ask(method: str, url: str, body: Any = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
    with HTTP.open(urllib.request.Request(url, data, headers, method=method), timeout=60) as answer:
        return json.load(answer)


def spawn(stack: contextlib.ExitStack, command: list[str], **options: Any) -> subprocess.Popen[str]:
    process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True, **options))
    stack.callback(process.kill)
    return process


def start_node(stack: contextlib.ExitStack, binary: str, directory: Path, name: str, seed: str = "") -> dict[str, str]:
    """Returns the addresses of a node that is ready."""
    settings = {
        "NODE__NAME": name,
        "NODE__DATA_DIR": str(directory / name),
        "STORE__URL": os.environ.get("ROOKERY_TEST_POSTGRES", f"sqlite://{directory}/rookery.db"),
        "CLUSTER__SECRET": TOKEN * 2,
        "CLUSTER__SEEDS": seed,
        "OPS__TOKEN": TOKEN,
        "OPS__FAULTS": "true",
        "MATCHES__EMPTY_AFTER": "1h",
        **{f"LISTEN__{listener}": "127.0.0.1:0" for listener in ("CLIENT", "PEER", "OPS")},
    }
    environment = ENVIRONMENT | {f"ROOKERY_{key}": value for key, value in settings.items()}
    log = stack.enter_context(open(directory / "nodes.log", "a", encoding="utf-8"))
    ready = spawn(stack, [binary, "node"], env=environment, stderr=log).stdout.readline()
    if not ready:
        sys.exit(f"checks/openapi: the node has not started:\n{(directory / 'nodes.log').read_text()}")
    return dict(word.split("=") for word in ready.split()[2:])


def publish(binary: str, node: dict[str, str], file: Path) -> str:
    """Returns the module's digest."""
    command = [binary, "module", "publish", str(file), "--ops", node["ops"]]
    return subprocess.check_output(command, env=ENVIRONMENT | {"ROOKERY_OPS_TOKEN": TOKEN}, text=True).split()[-1]


def fill(stack: contextlib.ExitStack, binary: str, node: dict[str, str], name: str, board: str) -> dict[str, Any]:
    """Makes one of each thing. Returns them by the names of the parameters, or of the routes, that take them."""
    api = f"http://{node['ops']}/v1"
    guest = ask("POST", f"http://{node['client']}/v1/auth/guest", {"name": name})
    player, match = guest["player"], ask("POST", f"{api}/matches", {"module": "sample"})["match"]
    steps = [f"match.join match={match}", "channel.join channel=room:hall", "channel.send channel=room:hall text=hello"]
    command = [binary, "call", "--url", f"ws://{node['client']}", "--token", guest["access_token"], "--within", "60s", "--listen", "1h"]
    if not any("channel.sent" in line for line in spawn(stack, command + steps, env=ENVIRONMENT).stdout):
        sys.exit("checks/openapi: the player has not joined")
    ops = [
        {"op": "relate", "kind": "member", "player": player, "name": name},
        {"op": "add", "owner": player, "name": "gold", "amount": 5},
        {"op": "put", "owner": player, "collection": "items", "key": name, "value": {"damage": 3}},
        {"op": "submit", "board": board, "owner": player, "score": 7},
        {"op": "notify", "player": player, "kind": "gift"},
        {"op": "job", "function": "tidy", "after_ms": 3_600_000},
    ]
    group = ask("POST", f"{api}/commits/sample", {"ops": ops})["results"][0]["group"]
    ask("PUT", f"{api}/content/items/{name}", {"damage": 3})
    ask("POST", f"{api}/operators", {"name": name, "classes": ["view"]})
    timeline = ask("GET", f"{api}/timelines/{match}")
    return {
        **dict.fromkeys(("module", "namespace", "reference"), "sample"),
        **dict.fromkeys(("players", "player", "owner"), player),
        **dict.fromkeys(("key", "operators"), name),
        "target": match,
        "event": timeline["last"],
        "recording": timeline["recording"],
        "function": "echo",
        "collection": "items",
        "board": board,
        "groups": group,
        "jobs": ask("GET", f"{api}/jobs")["jobs"][-1]["id"],
    }


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/checks/openapi")
    parser.add_argument("--binary", default=HERE / "../../target/debug/rookery", type=Path)
    parser.add_argument("--examples", default=25, type=int)
    parser.add_argument("--seconds", default=900, type=int)
    parser.add_argument("more", nargs="*")
    options = parser.parse_args()
    if not options.binary.is_file():
        parser.error(f"{options.binary} is missing: run `cargo build`, or name another by --binary")
    binary = str(options.binary.resolve())

    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="rookery-openapi.")))
        node = start_node(stack, binary, directory, "first")
        # Without a second node no match can move.
        start_node(stack, binary, directory, "second", node["peer"])
        # Two versions, so that there is one to roll back to.
        (directory / "earlier.ts").write_text((HERE / "match.ts").read_text().replace('"joined"', '"came"'))
        digests = [publish(binary, node, file) for file in (directory / "earlier.ts", HERE / "match.ts", COMPONENT)]
        data = {"kept": fill(stack, binary, node, "kept", "laps"), "spare": fill(stack, binary, node, "spare", "spare")}
        data["spare"]["reference"] = f"echo@{digests[-1]}"
        url, succeeded = f"http://{node['ops']}/v1/openapi.json", directory / "succeeded"
        paths = ask("GET", url)["paths"]
        succeeded.touch()

        command = [str(Path(sys.executable).with_name("schemathesis")), "--config-file", str(HERE / "schemathesis.toml"), "run", url]
        command += ["--header", f"Authorization: Bearer {TOKEN}", "--max-examples", str(options.examples), *options.more]
        environment = ENVIRONMENT | {
            "SCHEMATHESIS_HOOKS": str(HERE / "hooks.py"),
            "OPENAPI_DATA": json.dumps({**data, "component": str(COMPONENT)}),
            "OPENAPI_SUCCEEDED": str(succeeded),
        }
        began = time.monotonic()
        try:
            status = subprocess.run(command, env=environment, cwd=directory, timeout=options.seconds, check=False).returncode
        except subprocess.TimeoutExpired:
            sys.exit(f"checks/openapi: not done after {options.seconds} s; raise --seconds or lower --examples")

        labels = {f"{method.upper()} {path}" for path, methods in paths.items() for method in methods}
        never = sorted(labels - {"GET /v1/openapi.json", *succeeded.read_text().splitlines()})
        print(f"{len(labels) - len(never)} of {len(labels)} operations succeeded at least once in {time.monotonic() - began:.0f} s.")
        print("".join(f"  not so: {label}\n" for label in never), end="")
        faults = [line for line in (directory / "nodes.log").read_text().splitlines() if " ERROR " in line or "panicked" in line]
        print("".join(f"  a node logged: {line}\n" for line in faults[:20]), end="")
        return status or int(bool(faults))


if __name__ == "__main__":
    sys.exit(main())
