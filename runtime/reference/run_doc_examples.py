# SPDX-License-Identifier: Apache-2.0
"""Runs the examples of the reference on the sample records, with `leat test`.

Each example becomes a job, with the DECLARED names that it uses. An example that starts with a
colon is applied to the stream `orders`. A single chain that ends in a stream or an aggregate is
published or stored, so that its results are visible. The job gets one test for each output (table,
topic or query). The test expects no results, so its failure report lists the actual ones.
"""

import json
import re
import subprocess
import tempfile
from pathlib import Path
from typing import Any

Json = dict[str, Any]

DECLARED = {
    "order": 'local order = schema "order" { id = "integer", customer = "text", type = "text",\n'
             '  amount = "integer", at = "time", items = { { sku = "text", qty = "integer", '
             'at = "time" } } }',
    "customers": 'local customers = table "customers" [[ id text primary key, name text ]] '
                 '{ history = "30d" }\nfrom "customers" :into(customers)',
    "totals": 'local totals = table "totals" [[ customer text primary key, amount integer ]]',
    "payments": 'local payments = from "payments" { time = "at" }',
    "orders": 'local orders = from "orders" { time = "at" }',
}
MODULE = "return { gross = function(net) return net * 1.25 end }"  # the text of lib/money.lua
PROTO_FILES = {
    "order.proto": """message Order {
        int64 id = 1; string customer = 2; string type = 3; int64 amount = 4; string at = 5;
        message Item { string sku = 1; int32 qty = 2; string at = 3; }
        repeated Item items = 6; }""",
    "order_key.proto": "message OrderKey { string customer = 1; }",
}


def at(clock: str) -> str:
    return f"2026-01-01T{clock}:00Z"


def order(number: int, customer: str, kind: str, amount: int, clock: str, **items: int) -> Json:
    return {"id": number, "customer": customer, "type": kind, "amount": amount, "at": at(clock),
            "items": [{"sku": sku, "qty": n, "at": at(clock)} for sku, n in items.items()]}


# The sample records as (topic, key, value), in sending order. Outbox rows ("shop") have no key.
SAMPLES: list[tuple[str, str | None, Json]] = [
    ("customers", "ann", {"id": "ann", "name": "Ann"}),
    ("customers", "bob", {"id": "bob", "name": "Bob"}),
    ("orders", "ann", order(1, "ann", "Placed", 30, "10:00", tea=2)),
    ("payments", "ann", {"order": 1, "at": at("10:05")}),
    ("orders", "bob", order(2, "bob", "Placed", 80, "10:20", pot=1, cup=4)),
    ("orders", "ann", order(3, "ann", "Paid", 10, "11:10")),
    ("cdc", "1", {"op": "c", "after": {"id": 1, "amount": "B8Y="}}),
    ("shop", None, {"id": "e1", "aggregatetype": "order", "aggregateid": "1", "type": "Placed",
                    "payload": '{"amount":30}'}),
]
HEADERS = {"site": "web"}
AFTERWARDS = "3h"  # how far the clock advances after the last sample


class ExampleError(Exception):
    """Raised if an example does not load, dead-letters a record, or fails its own test."""


def lua(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{name} = {lua(v)}" for name, v in value.items()) + " }"
    if isinstance(value, list):
        return "array { " + ", ".join(map(lua, value)) + " }"
    return json.dumps(value)


def statements(example: str) -> str:
    """Completes a documentation example to Lua statements that write to a topic or table."""
    code = "orders" + example if example.startswith(":") else example
    if re.search(r":(to|into|http|postgres|match)\b", code):
        return code
    if re.match(r"(job|query|view)\b", code):
        return code + "\norders:into(totals)"
    # Try publishing with :to. That fails for an aggregate, which is stored in a table instead.
    return (f'local it = {code}\nlocal stream = pcall(it.to, it, "out")\n'
            'if not stream then it:into "result" end')


def job_of(example: str) -> str:
    code = statements(example)
    used = [text for name, text in DECLARED.items() if re.search(rf'(?<!")\b{name}\b', code)]
    return "\n".join([*([] if code.startswith("job") else ['job "example"']), *used, code, ""])


def sends(job: str) -> str:
    lines = []
    for topic, key, value in SAMPLES:
        if re.search(rf'(from|name =) "{topic}"', job):
            options = {"key": key, "headers": HEADERS, "time": value.get("at", at("09:00"))}
            lines.append(f't:send("{topic}", {lua(value)}, {lua(options if key else {})})')
    return "\n".join([*lines, f't:advance "{AFTERWARDS}"', "t:parked {}"])


def assertions(job: str) -> dict[str, str]:
    """Returns, for each table, topic and query of the job, a test assertion that prints it."""
    found = {}
    for name in re.findall(r'(?:\btable|\bview|:into) "(\w+)"', job):
        found[f"table {name}"] = f't:rows("select * from {name} order by 1", {{}})'
    for name in re.findall(r':to[ (]+"(\w+)"', job):
        found[f"topic {name}"] = f't:expect("{name}", {{}})'
    for prefix in re.findall(r':to\("([\w.]+)\*"', job):  # the examples route by an order's type
        for name in (prefix + "Placed", prefix + "Paid"):
            found[f"topic {name}"] = f't:expect("{name}", {{}})'
    for sink, name in re.findall(r':postgres\("(\w+)", \{ table = "([\w.]+)"', job):
        found[f"PostgreSQL table {name}"] = f't:written("{sink}", "{name}", {{}})'
    for name in re.findall(r':http[ (]+"(\w+)"', job):
        found[f"sink {name}"] = f't:requests("{name}", {{}})'
    for name in re.findall(r'\bquery "(\w+)"', job):
        found[f"query {name}"] = f't:query("{name}", {{}}, {{}})'
    found.pop("table customers", None)
    if "table result" in found:
        found["it"] = f'if stream then t:expect("out", {{}}) else {found.pop("table result")} end'
    return found


def file_of(example: str) -> str:
    job = job_of(example)
    if re.search(r"(?m)^test\(", job):
        return job
    return job + "".join(f'test("> {place}", function(t)\n{sends(job)}\n{assertion}\nend)\n'
                         for place, assertion in assertions(job).items())


def output_of(example: str, test: Json) -> list[str]:
    """Extracts the records or rows from the report of one test, as JSON."""
    if test["passed"]:
        return []
    listed = re.match(r'\S+ (rows|(records of|requests to|rows of \S+ in|query) "[\w.]+"): '
                      "expected 0, ", test["message"])
    if not listed or not test["test"].startswith("> "):
        raise ExampleError(f"{example}\n{test['message']}")
    more = [f"and {n} more" for n in re.findall(r"and (\d+) more differences", test["message"])]
    return re.findall(r"(?m)^  \+ +got +(.*)", test["message"]) + more


def run(leat: str, examples: list[str]) -> dict[str, dict[str, list[str]]]:
    """Runs the examples, and returns the contents of each one's non-empty outputs."""
    files = {f"{i}.lua": example for i, example in enumerate(dict.fromkeys(examples))}
    with tempfile.TemporaryDirectory(prefix="leat-examples-") as tmp:
        Path(tmp, "lib").mkdir()
        Path(tmp, "lib/money.lua").write_text(MODULE)
        Path(tmp, "schemas").mkdir()
        Path(tmp, "schemas/orders-key.avsc").write_text('"string"')
        for name, text in PROTO_FILES.items():
            Path(tmp, name).write_text(f'syntax = "proto3"; package shop; {text}')
        upgraded = job_of('from "orders" :into(totals)')
        Path(tmp, "next.lua").write_text(upgraded)
        Path(tmp, "v2.lua").write_text(upgraded.replace("\n", " { version = 2 }\n", 1))
        for name, example in files.items():
            Path(tmp, name).write_text(file_of(example), encoding="utf-8")
        done = subprocess.run([leat, "test", "--json", *files], cwd=tmp, check=False,
                              capture_output=True, encoding="utf-8")
    results: dict[str, dict[str, list[str]]] = {}
    for test in map(json.loads, done.stdout.splitlines()):
        example = files[test["file"]]
        places = results.setdefault(example, {})
        if lines := output_of(example, test):
            places[test["test"].removeprefix("> ")] = lines
    missing = [f"{name}: {example}" for name, example in files.items() if example not in results]
    if missing or done.returncode not in (0, 1) or "Sanitizer" in done.stderr:
        raise ExampleError("\n".join([*missing, done.stderr]))
    return results
