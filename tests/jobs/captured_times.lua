-- SPDX-License-Identifier: Apache-2.0
-- A timestamp column of a captured table computes as a time, and its copies keep their form.
job "captured_times" { version = 1, edition = 5 }

local rows = from.table { postgres = "env:APP", table = "t", time = "at" }
local notes = table "notes" "at text primary key, id integer"
from.table { postgres = "env:APP", table = "n" } :into(notes)
rows :to "copy"
rows :join(notes, { on = "at", as = "note" }) :select { id = "note.id" } :to "joined"
rows :select { later = "iso(at + dur'1h')", hour = "hour(at)", ms = "$time" } :to "computed"
rows :select {
  after = "at > '2026-01-01T10:00:00Z'", since = "'2026-01-01' <= at",
  same = "at == '2026-01-01 11:00+01:00'", listed = "at in ('2026-01-01T10:00:00.000001Z')",
  typed = "at > time'2026-01-01T10:00:00Z'",
} :to "compared"
rows :map(function(r) return r and { at = r.at, after = r.at > time "2026-01-01T10:00:00Z" } end)
  :to "mapped"
rows :by "k" :aggregate { first = min "at", last = max "at" } :into "ends"
rows :by "at" :aggregate { n = count() } :into(table "groups" "at text primary key, n integer")
rows :by "k" :aggregate { best = top(1, "at", { "id" }), id = max_by("id", "at") } :into "best"
rows :into(table "kept" "id integer primary key, at any")
rows :into(table "times" "id integer primary key, at time(6)")
rows :select { "at" } :to("as_text", { schema = schema "as_text" { at = "text" } })
rows :select { text = "at" } :to("plain", { format = "text" })

local periods = from.table { postgres = "env:APP", table = "periods" }
periods :where "at > time'2027-01-01'" :to "open"
periods :by "k" :aggregate { first = min "at", last = max "at" } :into "spans"

local whole, finer = "2026-01-01T10:00:00Z", "2026-01-01T10:00:00.000001Z"
local headers = { ["leat.binary"] = '[{"times":["at"]}]' }

test("timestamps are times", function(t)
  t:send("n", { id = 1, at = whole }, { key = whole, headers = headers })
  t:send("n", { id = 2, at = finer }, { key = finer, headers = headers })
  t:send("t", { id = 1, k = 1, at = whole }, { key = 1, headers = headers })
  t:send("t", { id = 2, k = 1, at = finer }, { key = 2, headers = headers })
  for _, topic in ipairs { "copy", "as_text" } do
    t:expect(topic, { { at = whole }, { at = finer } })
  end
  t:expect("plain", { { ["$value"] = whole }, { ["$value"] = finer } })
  t:expect("joined", { { id = 1 }, { id = 2 } })
  t:expect("computed",
    { { later = "2026-01-01T11:00:00.000Z", hour = 10 }, { ms = 1767261600000 } })
  t:expect("compared", {
    { after = false, since = true, same = true, listed = false, typed = false },
    { after = true, since = true, same = false, listed = true, typed = true },
  })
  t:expect("mapped", { { at = whole, after = false }, { at = finer, after = true } })
  t:rows("select first, last from ends",
    { { first = "2026-01-01T10:00:00.000000Z", last = finer } })
  t:rows("select at from notes order by id", { { at = whole }, { at = finer } })
  t:rows("select at from groups order by at desc", { { at = whole }, { at = finer } })
  t:rows("select id, best ->> '$[0].id' as top from best", { { id = 2, top = 2 } })
  t:rows("select id from kept order by at desc", { { id = 2 }, { id = 1 } })
  t:rows("select id from times order by at desc", { { id = 2 }, { id = 1 } })

  t:send("t", nil, { key = 2, headers = headers })
  t:rows("select last from ends", { { last = "2026-01-01T10:00:00.000000Z" } })
end)

test("the infinities are above and below all times", function(t)
  for id, at in ipairs { "infinity", whole, "-infinity" } do
    t:send("periods", { id = id, k = 1, at = at }, { key = id, headers = headers })
  end
  t:expect("open", { { id = 1 } })
  t:rows("select first, last from spans", { { first = "-infinity", last = "infinity" } })
end)
