# SPDX-License-Identifier: Apache-2.0
"""Writes a differential test of materialized views as a job file for `leat test`.

Each record of the job's topic describes one write. After every commit the test compares each view
with its plain SQL, and with a table into which the job folds the view's `changes()`.
"""

import json
import sqlite3
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

Write = dict[str, Any]
Steps = list[list[Write]]


class View(NamedTuple):
    name: str
    sql: str
    key: tuple[str, ...] = ()
    full_scan: bool = False
    materialized: bool = True
    # The same query with an explicit order, if `sql` leaves one to the primary keys.
    ordered: str = ""
    # Columns that Lua sees in another form than the stored one. The fold leaves them out.
    converted: tuple[str, ...] = ()
    # If `sql` can fail on data: a query with one row per failing unit. `ordered` leaves those out.
    failing: str = ""
    # The job leaves the key to leat, so it can neither look up the view nor read its changes.
    keyless: bool = False


class Case(NamedTuple):
    name: str
    tables: Mapping[str, str]
    views: Sequence[View]
    steps: Steps
    # The number of steps that run before an upgrade adds the views.
    filled: int = 0
    # Tables whose changes are folded and compared like those of the views.
    followed: Sequence[View] = ()

    def size(self) -> int:
        return sum(len(view.sql) for view in self.views)

    def checked(self) -> list[View]:
        return [view for view in self.views if view.materialized]


WRITER = """
local problems = table "problems" [[ problem text primary key ]]
local function report(ctx, problem) ctx.db.problems:put { problem = problem } end

from "writes" :map(function(w, ctx)
  if w.first then ctx.db:sql(w.first) end
  if w.sql then ctx.db:sql(w.sql) end
  if w.put then ctx.db[w.put]:put(w.row) end
  if w.delete then ctx.db[w.delete]:delete(w.key) end
  if w.read then
    for _, name in ipairs(by_id) do
      local found = {}
      for id = 1, 6 do found[id] = ctx.db[name]:get(id) and 1 or 0 end
      for id = 1, 6 do
        local rows = ctx.db:sql("select id from " .. name .. "_plain where id = :id", { id = id })
        if found[id] ~= #rows then report(ctx, "stale get within a step: " .. name) end
      end
    end
    for _, sql in ipairs(differences) do
      if #ctx.db:sql(sql) > 0 then report(ctx, "stale read within a step: " .. sql) end
    end
  end
  if w.fail then error("rolled back on purpose") end
end)
"""

FOLD = """
local function text(key)
  return (string.gsub(tostring(key), "[^%w]", function(c) return "%" .. string.byte(c) .. ";" end))
end
local function fold(changes, name, columns, same, put)
  changes:map(function(row, ctx)
    local values = { key = text(ctx.key) }
    if row == nil then
      if not ctx.db[name]:get(values.key) then report(ctx, name .. ": tombstone without a row") end
      ctx.db[name]:delete(values.key)
      return
    end
    for i, column in ipairs(columns) do
      local v = row[column]
      if v == nil then v = null end
      values["c" .. i] = v
    end
    if same and #ctx.db:sql(same, values) > 0 then report(ctx, name .. ": empty update") end
    ctx.db[name]:delete(values.key)
    ctx.db:sql(put, values)
  end)
end
"""

# Writes may break constraints, and a change whose only key column is NULL is parked.
PROBLEMS = (
    "select problem from problems union all select class || ': ' || message from _leat_parked "
    "where class not in ('constraint', 'missing', 'key') and message not like '%on purpose%'"
)

RUN = """
local function run(t, first, last, checks)
  for i = first, last do
    t:batch(function() for _, w in ipairs(steps[i]) do t:send("writes", w) end end)
    for _, sql in ipairs(checks) do t:rows(sql, {}) end
  end
end
"""


def lua(value: Any) -> str:
    if value is None:
        return "null"
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{k} = {lua(v)}" for k, v in value.items()) + " }"
    if isinstance(value, list | tuple):
        return "{ " + ", ".join(map(lua, value)) + " }"
    return json.dumps(value)


class Model:
    """The case's tables and plain views in Python's SQLite. It names the views' columns, and tells
    whether the writes change their rows."""

    def __init__(self, case: Case):
        self.case = case
        self.db = sqlite3.connect(":memory:", isolation_level=None)
        self.db.execute("pragma foreign_keys = on")
        for name, columns in case.tables.items():
            # As in leat. It decides which of two violated constraints an upsert acts on.
            storage = "" if "integer primary key" in columns else " without rowid"
            self.db.execute(f"create table {name} ({columns}){storage}")
        for view in case.views:
            self.db.execute(f"create view {view.name} as {view.ordered or view.sql}")

    def columns(self, view: View) -> list[str]:
        return [row[1] for row in self.db.execute(f"pragma table_info({view.name})")]

    def apply(self, write: Write) -> bool:
        """Returns whether the write has succeeded."""
        if write.get("fail"):
            return False
        self.db.execute("begin")
        try:
            if "first" in write:
                self.db.execute(write["first"])
            if "sql" in write:
                self.db.execute(write["sql"])
            elif "put" in write:
                row = write["row"]
                updates = ", ".join(f"{c} = excluded.{c}" for c in row)
                self.db.execute(
                    f"insert into {write['put']} ({', '.join(row)}) "
                    f"values ({', '.join('?' * len(row))}) on conflict do update set {updates}",
                    list(row.values()),
                )
            elif "delete" in write:
                self.db.execute(f"delete from {write['delete']} where id = ?", [write["key"]])
            self.db.commit()
        except sqlite3.IntegrityError:
            self.db.rollback()
            return False
        return True

    def changing_steps(self) -> int:
        """Applies all writes, and counts the steps after which the last view has other rows."""
        sql = f"select * from {self.case.views[-1].name}"
        count, before = 0, set(self.db.execute(sql))
        for step in self.case.steps:
            for write in step:
                self.apply(write)
            after = set(self.db.execute(sql))
            count, before = count + (after != before), after
        return count


def difference(left: str, right: str, columns: Sequence[str], labels: tuple[str, str]) -> str:
    """Returns SQL for the rows that occur more often in one relation than in the other."""
    names = ", ".join(f'"{c}"' for c in columns)
    exact = ", ".join(f'+"{c}" collate binary as "{c}"' for c in columns)
    return (
        f"select iif(sum(_side) > 0, '{labels[0]}', '{labels[1]}') as _only_in, {names} from "
        f"(select 1 as _side, {exact} from {left} union all select -1, {exact} from {right}) "
        f"group by {names} having sum(_side) <> 0"
    )


def plain_difference(view: View, columns: Sequence[str]) -> str:
    return difference(view.name, f"{view.name}_plain", columns, (view.name, "the plain view"))


def fold_difference(view: View, columns: Sequence[str]) -> str:
    folded = [c for c in columns if c not in view.converted]
    named = ", ".join(f'c{i + 1} as "{c}"' for i, c in enumerate(folded))
    keyed = f' where "{view.key[0]}" is not null' if len(view.key) == 1 else ""
    return difference(
        f"(select * from {view.name}{keyed})",
        f"(select {named} from {view.name}_folded)",
        folded,
        (view.name, "its folded changes"),
    )


def _fold(view: View, columns: Sequence[str]) -> str:
    folded = [c for c in columns if c not in view.converted]
    cells = [f"c{i + 1}" for i in range(len(folded))]
    name = f"{view.name}_folded"
    same = f"select 1 as n from {name} where key = :key and " + " and ".join(
        f"{c} is :{c}" for c in cells
    )
    put = f"insert into {name} values (:key, {', '.join(':' + c for c in cells)})"
    return (
        f'table "{name}" [[ key text primary key, {", ".join(c + " any" for c in cells)} ]]\n'
        f'fold({view.name}:changes(), "{name}", {lua(folded)},\n'
        f"  {lua(not view.converted and same)},\n  {lua(put)})\n"
    )


def _declaration(view: View) -> str:
    if not view.materialized:
        return f'view "{view.name}" [[ {view.sql} ]]\n'
    options: dict[str, Any] = {"materialized": True}
    options |= {"key": view.key} if view.key and not view.keyless else {}
    options |= {"full_scan": True} if view.full_scan else {}
    return (
        f'local {view.name} = view "{view.name}" [[\n  {view.sql}\n]] {lua(options)}\n'
        f'view "{view.name}_plain" [[ {view.ordered or view.sql} ]]\n'
    )


class JobText:
    """The Lua source of a case. Without `folds`, the job does not read the views' changes, and
    without `reads` it does not read the views within a step."""

    def __init__(self, case: Case, folds: bool = True, reads: bool = True):
        self.case, self.folds, self.reads = case, folds, reads
        model = Model(case)
        # An upgrade publishes the existing rows of a new view, but not those of a table.
        self.folded = [*case.checked(), *(() if case.filled else case.followed)]
        self.columns = {view.name: model.columns(view) for view in self.folded}
        self.folded = [view for view in self.folded if not view.keyless]

    def differences(self) -> list[str]:
        return [plain_difference(v, self.columns[v.name]) for v in self.case.checked()]

    def checks(self) -> list[str]:
        """Returns the queries that must have no rows after a commit."""
        folded = self.folded if self.folds else []
        folds = [fold_difference(view, self.columns[view.name]) for view in folded]
        errors = [
            f"select count(*) as errors from _leat_view_errors where view = '{view.name}' "
            f"having count(*) <> (select count(*) from ({view.failing}))"
            for view in self.case.checked()
            if view.failing
        ]
        return [*errors, *self.differences(), *folds, PROBLEMS]

    def job(self, views: bool = True, settings: str = "version = 1") -> str:
        text = f'job "views" {{ {settings}, errors = {{ park = "record", retry = {{}} }} }}\n'
        text += "".join(f'local {t} = table "{t}" [[ {c} ]]\n' for t, c in self.case.tables.items())
        reads = self.differences() if views and self.reads else []
        by_id = [
            v.name for v in self.case.checked() if reads and v.key == ("id",) and not v.keyless
        ]
        text += f"local by_id = {lua(by_id)}\n"
        text += f"local differences = {lua(reads)}\n" + WRITER
        # New locals above the writer would change its bytecode, and so its fingerprint.
        text += "".join(map(_declaration, self.case.views)) if views else ""
        if views and self.folds:
            text += FOLD + "".join(_fold(v, self.columns[v.name]) for v in self.folded)
        return text

    def test(self, ending: str = "") -> str:
        case = self.case
        steps = "".join(
            "  {\n" + "".join(f"    {lua(write)},\n" for write in step) + "  },\n"
            for step in case.steps
        )
        checks = "".join(f"  {lua(sql)},\n" for sql in self.checks())
        text = f"\nlocal steps = {{\n{steps}}}\nlocal checks = {{\n{checks}}}\n{RUN}"
        text += f'test("{case.name}", function(t)\n'
        if case.filled:
            text += f"  run(t, 1, {case.filled}, {{}})\n"
            text += '  t:upgrade("with_views.lua", { from_now = true })\n'
            text += "  for _, sql in ipairs(checks) do t:rows(sql, {}) end\n"
        return text + f"  run(t, {case.filled + 1}, #steps, checks)\n{ending}end)\n"

    def write(self, directory: Path, ending: str = "") -> Path:
        """Writes the job and its test, and returns the file to run."""
        directory.mkdir(parents=True, exist_ok=True)
        if self.case.filled:
            (directory / "with_views.lua").write_text(self.job())
        (directory / "job.lua").write_text(self.job(not self.case.filled) + self.test(ending))
        return directory / "job.lua"
