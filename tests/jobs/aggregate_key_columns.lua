-- SPDX-License-Identifier: Apache-2.0
--
-- Keys that a column stores as one value are one group, and other keys have rows of their own.
job "columns" { edition = 4 }

local function counted(name, type, key)
  from(name) :by(key or "k") :aggregate({ n = count() }, { ttl = "1d" })
    :into(table(name)(("%s %s primary key, n integer"):format(key and "key" or "k", type)))
end
counted("loose", "any")
counted("decimals", "decimal(10,2)")
counted("times", "time")
counted("reals", "real", "exact and dec(k) or k")
counted("blobs", "blob", "hex and unhex(k) or k")

local minutes = from "minutes" :by "k" :window { size = "1m" } :aggregate { n = sum "n or 1" }
minutes:into(table "minutes" [[
  window_start time, window_end time, k decimal(10,2), n integer, primary key (window_start, k) ]])
minutes:final() :to "closed"

local function case(name, a, b, rows, title)
  for _, restarts in ipairs { false, true } do
    test((title or name) .. (restarts and ", with a restart" or ""), function(t)
      t:send(name, a)
      t:send(name, a)
      if restarts then t:restart() end
      t:send(name, b)
      t:send(name, a)
      t:rows("select n from " .. name .. " order by n", rows or { { n = 4 } })
    end)
  end
end
case("loose", { k = 7 }, { k = "7" }, { { n = 1 }, { n = 3 } })
case("decimals", { k = 7 }, { k = "7.00" })
case("times", { k = "2026-01-01T00:00:00Z" }, { k = 1767225600000 })
case("times", { k = "2026-03-05" }, { k = 20260305 }, nil, "days")
case("reals", { k = 7.5, exact = true }, { k = 7.5 })
case("blobs", { k = "ff" }, { k = "6666", hex = true })

test("a window has one result, with the key of its first record", function(t)
  t:send("minutes", { k = "7.5" })
  t:send("minutes", { k = "7.50" })
  t:restart()
  t:send("minutes", { k = 7.5 })
  t:send("minutes", { k = "7.5" })
  t:advance "2m"
  t:expect("closed", { { k = "7.5", n = 4 } })
end)

test("a parked record keeps the window of its key open", function(t)
  t:send("minutes", { k = "7.50" })
  t:send("minutes", { k = "7.50", n = "bad" })
  t:send("minutes", { k = "8" })
  t:advance "2m"
  t:expect("closed", { { k = "8", n = 1 } })
  t:retry { value = { k = "7.50", n = 2 } }
  t:expect("closed", { { k = "7.50", n = 3 } })
end)

for _, spelling in ipairs { "7.5", 7.5, "07.500" } do
  test("a parked record keeps the window open as " .. type(spelling) .. " " .. spelling, function(t)
    t:send("minutes", { k = "007.50" })
    t:send("minutes", { k = spelling, n = "bad" })
    t:send("minutes", { k = "8" })
    t:restart()
    t:advance "2m"
    t:expect("closed", { { k = "8", n = 1 } })
    t:retry { value = { k = spelling, n = 2 } }
    t:expect("closed", { { k = "007.50", n = 3 } })
  end)
end

test("two parked spellings both keep the window open", function(t)
  t:send("minutes", { k = "07.5", n = "bad" })
  t:send("minutes", { k = "007.5", n = "bad" })
  t:advance "2m"
  t:retry { offset = 0, value = { k = "07.5", n = 1 } }
  t:expect("closed", {})
  t:retry { value = { k = "007.5", n = 2 } }
  t:expect("closed", { { k = "07.5", n = 3 } })
end)
