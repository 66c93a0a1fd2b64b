-- Tests that the clock does not advance a new version's watermark while its source is busy.
job "rebuild-more-disorder" { version = 1, edition = 4 }

from "readings" { time = "at", idle = "30s" } :by "'x'" :window { size = "10s", grace = "1h" }
  :aggregate { n = count() } :final() :select { "n" }
  :into(table "closed" [[ n integer primary key ]])

test("only older records arrive for five minutes", function(t)
  local at = 1767225600000
  t:send("readings", { at = at })
  for _ = 1, 30 do
    t:advance "10s"
    t:send("readings", { at = at - 59 * 60000 })
  end
  t:rows("select n from closed", {})
  t:rebuild "changed/more_disorder.lua"
end)
