# SPDX-License-Identifier: Apache-2.0
"""Runs the examples of the reference on the sample records, with `leat test`.

An example becomes a job with those of the DECLARED names that it uses. One that begins with a colon
follows the stream `orders`. If it is a single chain that ends in a stream or an aggregate, that is
published or stored so that it can be seen. The job gets a test for each place where results can
arrive. The test expects nothing there, so its report is the list of what came out.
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
MODULE = "return { gross = function(net) return net * 1.25 end }"  # lib/money.lua


def at(clock: str) -> str:
    return f"2026-01-01T{clock}:00Z"


def order(number: int, customer: str, kind: str, amount: int, clock: str, **items: int) -> Json:
    return {"id": number, "customer": customer, "type": kind, "amount": amount, "at": at(clock),
            "items": [{"sku": sku, "qty": n, "at": at(clock)} for sku, n in items.items()]}


# Topic, key and value, in the order of sending. `shop` is an outbox, whose rows carry their keys.
SAMPLES: list[tuple[str, str | None, Json]] = [
    ("customers", "ann", {"id": "ann", "name": "Ann"}),
    ("customers", "bob", {"id": "bob", "name": "Bob"}),
    ("orders", "ann", order(1, "ann", "Placed", 30, "10:00", tea=2)),
    ("payments", "ann", {"order": 1, "at": at("10:05")}),
    ("orders", "bob", order(2, "bob", "Placed", 80, "10:20", pot=1, cup=4)),
    ("orders", "ann", order(3, "ann", "Paid", 10, "11:10")),
    ("shop", None, {"id": "e1", "aggregatetype": "order", "aggregateid": "1", "type": "Placed",
                    "payload": '{"amount":30}'}),
]
HEADERS = {"site": "web"}
AFTERWARDS = "3h"  # how far the clock moves after the last sample


class ExampleError(Exception):
    """An example does not load, parks a record, or fails its own test."""


def lua(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{name} = {lua(v)}" for name, v in value.items()) + " }"
    if isinstance(value, list):
        return "array { " + ", ".join(map(lua, value)) + " }"
    return json.dumps(value)


def statements(example: str) -> str:
    """The example as statements that lead somewhere."""
    code = "orders" + example if example.startswith(":") else example
    if re.search(r":(to|into|match)\b", code):
        return code
    if re.match(r"(job|query|view)\b", code):
        return code + "\norders:into(totals)"
    # An aggregate refuses :to.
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


def looks(job: str) -> dict[str, str]:
    """For each place where results can arrive, the statement of a test that shows them."""
    found = {}
    for name in re.findall(r'(?:\btable|\bview|:into) "(\w+)"', job):
        found[f"table {name}"] = f't:rows("select * from {name} order by 1", {{}})'
    for name in re.findall(r':to[ (]+"(\w+)"', job):
        found[f"topic {name}"] = f't:expect("{name}", {{}})'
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
    return job + "".join(f'test("> {place}", function(t)\n{sends(job)}\n{look}\nend)\n'
                         for place, look in looks(job).items())


def came_out(example: str, test: Json) -> list[str]:
    """The records or rows in the report of one test, as JSON."""
    if test["passed"]:
        return []
    listed = re.match(r'\S+ (rows|records of "\w+"|query "\w+"): expected 0, ', test["message"])
    if not listed or not test["test"].startswith("> "):
        raise ExampleError(f"{example}\n{test['message']}")
    more = [f"and {n} more" for n in re.findall(r"and (\d+) more differences", test["message"])]
    return re.findall(r"(?m)^  \+ +got +(.*)", test["message"]) + more


def run(leat: str, examples: list[str]) -> dict[str, dict[str, list[str]]]:
    """For each example and each place that is not empty afterwards, what is there."""
    files = {f"{i}.lua": example for i, example in enumerate(dict.fromkeys(examples))}
    with tempfile.TemporaryDirectory(prefix="leat-examples-") as folder:
        Path(folder, "lib").mkdir()
        Path(folder, "lib/money.lua").write_text(MODULE)
        Path(folder, "schemas").mkdir()
        Path(folder, "schemas/orders-key.avsc").write_text('"string"')
        Path(folder, "next.lua").write_text(job_of('from "orders" :into(totals)'))
        for name, example in files.items():
            Path(folder, name).write_text(file_of(example), encoding="utf-8")
        done = subprocess.run([leat, "test", "--json", *files], cwd=folder, check=False,
                              capture_output=True, encoding="utf-8")
    results: dict[str, dict[str, list[str]]] = {}
    for test in map(json.loads, done.stdout.splitlines()):
        example = files[test["file"]]
        places = results.setdefault(example, {})
        if lines := came_out(example, test):
            places[test["test"].removeprefix("> ")] = lines
    missing = [f"{name}: {example}" for name, example in files.items() if example not in results]
    if missing or done.returncode not in (0, 1) or "Sanitizer" in done.stderr:
        raise ExampleError("\n".join([*missing, done.stderr]))
    return results
