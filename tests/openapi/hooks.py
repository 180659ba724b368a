"""Points generated requests at the data that run.py has made, and keeps them from stopping a node."""

import json
import os
import random
from pathlib import Path
from typing import Any

import schemathesis

DATA: dict[str, Any] = json.loads(os.environ["OPENAPI_DATA"])
CHANCE = random.Random(1)


def existing(method: str, path: str) -> dict[str, Any]:
    """Returns values for the parameters of a path. A request that destroys gets spare ones."""
    made = DATA["spare" if method == "DELETE" or path.endswith("/end") else "kept"]
    subject = path.split("/")[2] if path.startswith("/v1/") else ""
    return {**made, "id": made.get(subject), "name": made.get(subject)}


@schemathesis.hook
def before_call(_context: Any, case: schemathesis.Case, _kwargs: Any) -> None:
    method, path = case.operation.method.upper(), case.operation.path
    assert path != "/v1/cluster/join", "schemathesis.toml must exclude this operation"
    # A header with U+0000 is not HTTP, and is refused before it reaches a route.
    if any("\0" in str(value) for value in (case.headers or {}).values()):
        case.headers = {name: str(value).replace("\0", "%00") for name, value in case.headers.items()}
    if path == "/v1/nodes/{name}/drain":
        case.path_parameters = {"name": "absent"}
        return
    if path.endswith("/profile") and str((case.query or {}).get("seconds", 5)) in map(str, range(2, 61)):
        case.query = {**(case.query or {}), "seconds": 1}
    # A step of a scenario has its values from the step before.
    if case.meta.phase.name == "stateful" or CHANCE.random() < 0.3:
        return
    known = existing(method, path)
    # A value that is wrong on purpose stays.
    fitting = {name for name, value in (case.path_parameters or {}).items() if isinstance(value, str) and value and known.get(name)}
    if "{event}" in path and str(case.path_parameters.get("event")).isdigit():
        fitting.add("event")
        case.query = {**(case.query or {}), "recording": known["recording"]}
    if fitting:
        case.path_parameters = {**case.path_parameters, **{name: known[name] for name in fitting}}
    if (method, path) == ("PUT", "/v1/modules") and case.media_type:
        case.body = Path(DATA["component"]).read_bytes()
    if isinstance(case.body, dict):
        named = {name: known[name] for name in ("player", "module") if isinstance(case.body.get(name), str)}
        case.body = {**case.body, **named}


@schemathesis.hook
def after_call(_context: Any, case: schemathesis.Case, response: schemathesis.Response) -> None:
    if response.status_code == 200:
        with open(os.environ["OPENAPI_SUCCEEDED"], "a", encoding="utf-8") as succeeded:
            print(case.operation.label, file=succeeded)
