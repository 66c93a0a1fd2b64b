# SPDX-License-Identifier: Apache-2.0
"""A family of jobs: one record changes several rows of a table or view, whose total is published.

Each total has the rows of one source key, so it must be that of a version of that key, or else
`leat check` must warn.
"""

import generate_random_input
from random_job_builder import Output, Stream, function
from random_record_value_forms import Lua

CARELESS_SHARE = 0.2  # of the jobs: those that publish every change of an aggregate
REPLACE = ("for _, g in ipairs { 'a', 'b' } do ctx.db.TABLE:delete { k = ctx.key, g = g } end "
           "if v then ctx.db.TABLE:put { k = v.k, g = v.g, n = v.n } end")


def _table(job, key):
    name = job.name("t")
    job.lines.append(
        f'local {name} = table "{name}" [[ k text, g text, n integer, primary key ({key}) ]]')
    return name


def _view(job, sql, key):
    name = job.name("view")
    job.lines.append(
        f'local {name} = view "{name}" [[ {sql} ]] {{ materialized = true, key = {key} }}')
    return name


def _rows(job, s, kind):
    """Stores the source, and returns the name of the table or view."""
    table = _table(job, "k" if kind in ("copy", "view") else "k, g")
    if kind == "function":
        job.call(s, "map", function(REPLACE.replace("TABLE", table)), kind="End")
        return table
    if kind == "explode":
        s = job.call(job.call(s, "explode", "l", "n"), "set", {"g": "text(n)"})
    s = job.call(s, "by", "k", "g") if kind in ("by", "explode") else s
    job.call(s, "into", Lua(table), kind="End")
    if kind != "view":
        return table
    return _view(job, f"select k, g, sum(n) as n from {table} group by k, g", '{ "k", "g" }')


def totals(job, r):
    """Writes the whole job. Most jobs follow the advice of the warning."""
    job.use("changelog")
    source = generate_random_input.source(job, r, True)
    kind = r.choice(("copy", "view", "view", "function", "by", "explode"))

    def total(v):
        if v is None or kind == "explode" and not v["l"]:
            return None
        return {"k": v["k"], "total": sum(set(v["l"])) if kind == "explode" else v["n"]}

    rows, is_careless = _rows(job, source, kind), r.random() < CARELESS_SHARE or kind == "copy"
    if not is_careless and (kind == "view" or r.random() < 0.3):
        view = _view(job, f"select k, sum(n) as total from {rows} group by k", '"k"')
        s = job.call(source.but(var=view), "changes")
    else:
        s = job.call(job.call(source.but(var=rows), "changelog"), "by", "k")
        s = job.call(s, "aggregate", {"total": Lua('sum "n"')}, kind="Aggregated")
        s = job.call(s, "changes", options={"latest": not is_careless or None})
    topic = job.name("out")
    final = [x._replace(value=total(x.value)) for x in source.records if total(x.value)]
    possible = [(x.key[0].encode(), total(x.value)) for x in source.versions]
    job.outputs.append(Output(topic, "json", final, {"k": "key", "total": "int"}, by_key=True,
                              text_key=True, possible=possible))
    job.call(s, "to", topic, options={"format": "json"})
    return Stream("", "to", {}, [], kind="End")
