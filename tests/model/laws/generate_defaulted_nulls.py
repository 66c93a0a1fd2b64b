# SPDX-License-Identifier: Apache-2.0
"""A family of jobs: a field that may be null is computed into an output field with a default.

The output field is nullable, so a null must stay null, or else `leat check` must warn.
"""

import json

import generate_random_input
import random_job_avro_encoding
from generate_stateless_operators import mapped
from random_job_builder import Output, Stream, function
from random_record_value_forms import Lua

VALUES = (None, None, 3, -4)
# Each of these computes `r` from `o`, and gives nil for a null.
EXPRESSIONS = ("abs(o)", "abs(o + 0)", "o and abs(o)", "coalesce(abs(o), abs(-o))",
               function("return abs(v.o)"), function("return v.o and math.abs(v.o)"))
RESULTS = ("abs(v.o)", "v.o and math.abs(v.o)")
BODIES = ("return { id = v.id, r = %s }", "ctx:emit { id = v.id, r = %s }",
          "local c = copy(v) c.r = %s return c", "return with(v, { r = %s })")


def defaults(job, r):
    """Writes the whole job. Half of the functions follow the advice of the warning."""
    s = generate_random_input.source(job, r, False, field=("json", VALUES))
    records = mapped(s, lambda v: {"id": v["id"], "result": v["o"] and abs(v["o"])})
    if r.random() < 0.4:
        s = job.call(s, r.choice(("set", "select")), {"id": "id", "r": r.choice(EXPRESSIONS)})
    else:
        result = r.choice(RESULTS) + r.choice(("", " or null"))
        s = job.call(s, "map", function(r.choice(BODIES) % result))
    s = job.call(s, "select", Lua('{ "id", result = "r" }'))
    topic, schema = job.name("out"), None
    form = r.choice(("avro", "json-schema"))
    if form == "avro":
        schema = random_job_avro_encoding.schema({"id": "int"}, topic, False)
        schema["fields"].append({"name": "result", "type": ["long", "null"], "default": -1})
        job.files[f"{topic}-value.avsc"] = json.dumps(schema)
    else:
        members = {"id": {"type": "integer"},
                   "result": {"type": ["integer", "null"], "default": -1}}
        text = {"type": "object", "properties": members, "required": list(members)}
        job.files[f"{topic}-value.json"] = json.dumps(text)
    job.entails[1] = 4  # the default is a value that the model lacks
    job.outputs.append(Output(topic, form, records, {"id": "int", "result": "int?"}, schema))
    job.call(s, "to", topic, options={"schema": f"{topic}-value", "format": form})
    return Stream("", "to", {}, [], kind="End")
