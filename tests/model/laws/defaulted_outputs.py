#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A property test: a null reaches an output field with a default as null, or `leat check` warns.

A seed chooses a computation that gives nil for a null, the operator that evaluates it, the
operators that carry the result on, and the schemas. Every computation gives 3 for the input 3.
"""

import argparse
import json
import random
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import leat

# `@` is the operand, and `v.` is left out in an expression. The field `id` is 9, and never null.
CALLS = ("abs(@)", "least(v.id, @)", "coalesce(@, v.o)", "coalesce(v.o, @)", "coalesce(@, nil)",
         "(v.o and @)", "(v.o or @)", "(v.id and @)")
IN_EXPRESSIONS = ("(@ + 0)", "(v.id ~= nil and @)", "(v.id == nil or @)")
IN_LUA = ("coalesce(@, null)", "(@ or null)", "math.tointeger(@)")
TOP = ':by "id" :aggregate({ x = %s }, { ttl = "1d" }) :changes() :select { "id", "x" }'
# A record's shape is the place of the result: `r`, `x.r` or `x[1].r`.
SHAPES = {"flat": "r = %s", "object": "x = { r = %s }", "list": "x = { { r = %s } }"}
EVALUATORS = ((':set { r = %s } :select { "id", "r" }', "flat"),
              (':select { "id", r = %s }', "flat"),
              (TOP % 'top(1, "id", { r = %s })', "list"))
BODIES = (*((f"return {{ id = v.id, {text} }}", shape) for shape, text in SHAPES.items()),
          ("local n = v.o or 0 return { id = v.id + 0 * n, x = { r = %s } }", "object"),
          ("ctx:emit { id = v.id, r = %s }", "flat"),
          ("local c = { id = v.id } c[lower 'R'] = %s return c", "flat"),
          ("local x = {} x[#x + 1] = { r = %s } return { id = v.id, x = x }", "list"))
# The operators that take each shape, and the shapes that they give.
CARRIERS = {
    "flat": ((':select { "id", q = "r" } :select { "id", r = "q" }', "flat"),
             ("s:into(rows) s = s", "flat"),
             (":map(function(v) return copy(v) end)", "flat"),
             (':by "id" :window { last = "1m" } :aggregate { n = count() } :select { "id", "r" }',
              "flat"),
             (':select { "r" } :select { id = "9", x = "$value" }', "object"),
             (':select { "r" } :map(function(v) return { id = 9, x = v } end)', "object"),
             (TOP % 'top(1, "id", { "r" })', "list")),
    "object": ((':select { "id", "x.r" }', "flat"),
               (':set { x = "x or nil" }', "object"),
               (TOP % 'last "x"', "object"),
               (":map(function(v) return { id = v.id, x = { v.x } } end)", "list")),
    "list": ((':select { "id", r = "x[1].r" }', "flat"),
             (':explode("x", "x")', "object"),
             (':flatmap(function(v) return v.x end) :set { id = "9" }', "flat")),
}
JOB = """job "j" { edition = 4 }
local rows = table "rows" [[ id integer primary key, r integer ]]
local s = from "in" %s
  :to("out", { schema = "out-value" })
"""
TEST = """test("o is %s", function(t)
  t:send("in", { id = 9, o = %s })
  t:expect("out", { { id = 9, %s } })
end)
"""


def computation(r, forms):
    text = "v.o"
    for _ in range(r.randint(0, 3)):
        text = r.choice(CALLS + forms * 2).replace("@", text)
    return text


def chain(r):
    """Returns the operators, and the shape of their output."""
    lua = computation(r, IN_LUA) + r.choice(("", "", " or null"))
    if r.random() < 0.5:
        body, shape = r.choice(BODIES)
        steps = [f":map(function(v, ctx) {body % lua} end)"]
    else:
        text, shape = r.choice(EVALUATORS)
        expression = json.dumps(computation(r, IN_EXPRESSIONS).replace("v.", ""))
        steps = [text % r.choice((expression, f"function(v) return {lua} end"))]
    for _ in range(r.randint(0, 2)):
        # An aggregate does not take the changes of another one.
        is_changes = any(":changes" in step for step in steps)
        text, shape = r.choice([c for c in CARRIERS[shape]
                                if not (is_changes and ":aggregate" in c[0])])
        steps.append(text)
    return steps, shape


def avro(shape):
    field = {"name": "r", "type": ["long", "null"], "default": -1}
    if shape != "flat":
        x = {"type": "record", "name": "X", "fields": [field]}
        field = {"name": "x", "type": x if shape == "object" else {"type": "array", "items": x}}
    return {"type": "record", "name": "R", "fields": [{"name": "id", "type": "long"}, field]}


def json_schema(shape, r):
    def holding(fields):
        return {"type": "object", "properties": fields, "required": list(fields)}

    fields = {"r": {"default": -1} | r.choice(({}, {"type": ["integer", "null"]}))}
    if shape != "flat":
        x = holding(fields)
        fields = {"x": x if shape == "object" else {"type": "array", "items": x}}
    return holding({"id": {"type": "integer"}} | fields)


def check(seed, folder):
    """Returns "right", "warned" or "wrong". A job with a warning must still be right for 3."""
    r = random.Random(seed)
    steps, shape = chain(r)
    source = r.choice(("", '{ schema = schema "s" { id = "integer", o = "integer?" } }'))
    suffix, schema = r.choice((("avsc", avro(shape)), ("json", json_schema(shape, r))))
    job = JOB % "\n  ".join([source, *steps])
    (folder / "schemas").mkdir()
    (folder / f"schemas/out-value.{suffix}").write_text(json.dumps(schema))
    (folder / "j.lua").write_text(job)
    checked = json.loads(leat("check", "j.lua", "--json", cwd=folder, code=None).out or "{}")
    is_warned = any(d["code"] == "null-becomes-default" for d in checked.get("diagnostics", []))
    tests = [TEST % (o, o, SHAPES[shape] % o) for o in ([3] if is_warned else [3, "null"])]
    (folder / "j.lua").write_text(job + "".join(tests))
    result = leat("test", "j.lua", cwd=folder, code=None)
    if result.code != 0:
        print(f"seed {seed}:\n{job}{json.dumps(schema)}\n{result.out}{result.err}")
        return "wrong"
    return "warned" if is_warned else "right"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=150)
    args = parser.parse_args()
    counts = {"right": 0, "warned": 0, "wrong": 0}
    for seed in range(args.seed, args.seed + args.jobs):
        with tempfile.TemporaryDirectory() as folder:
            counts[check(seed, Path(folder))] += 1
    print(", ".join(f"{n} {outcome}" for outcome, n in counts.items()))
    return counts["wrong"] > 0


if __name__ == "__main__":
    sys.exit(main())
