-- SPDX-License-Identifier: Apache-2.0
--
-- A request has the key of its group, unless `key` adds the window, which a deletion then has too.
job "windows" { edition = 4 }

local changes = from "in" { time = "at", disorder = "1h" } :by "id" :window { gap = "1m" }
  :aggregate { n = count() } :changes()
changes:http("groups", { reply = "groups" })
changes:http("rows", { reply = "rows", key = "text(id) .. '/' .. iso(window_start)" })

test("a session that begins earlier is deleted under its old start", function(t)
  t:send("in", { id = "a", at = "2026-01-01T00:00:30Z" })
  t:send("in", { id = "a", at = "2026-01-01T00:00:00Z" })
  t:expect("groups", { { ["$key"] = "a" }, { ["$key"] = "a" }, { ["$key"] = "a" } })
  t:expect("rows", { { ["$key"] = "a/2026-01-01T00:00:30.000Z", request = { n = 1 } },
    { ["$key"] = "a/2026-01-01T00:00:30.000Z", request = null },
    { ["$key"] = "a/2026-01-01T00:00:00.000Z", request = { n = 2 } } })
end)
