-- SPDX-License-Identifier: Apache-2.0
--
-- The types of a command's parameters hold in its events, in the state, and in a rebuild.
job "shop" { version = 1, edition = 4 }

local cart = entity "cart" { state = { total = 0 }, evolve = function(s, e)
  for _, line in ipairs(e.data.lines or {}) do s.total = s.total + (line.price or 0) end
  s.at, s.seal = e.data.at or s.at, e.data.seal or s.seal
end }
cart:command "fill" { create = true,
  params = { lines = { { price = "decimal(9,2)?" } }, at = "time?", exact = "time(6)?" },
  decide = function(c, s, ctx) ctx:event("Filled", with(c, { seal = unbase64 "/wA=" })) end }
cart:command "show" { decide = function(c, s, ctx)
  ctx:event("Shown", { total = s.total, next_day = s.at + dur "1d", size = #s.seal })
end }

local filled = cart:events() :where "type == 'Filled'"
filled:to "copies"
filled:select { "id", at = "data.at + 1", exact = "data.exact + 1", "data.seal" }
  :into(table "seen" [[ id text primary key, at integer, exact real, seal blob ]])
filled:by "type" :aggregate { most = max "data.lines[1].price" } :into "most"

local first = { id = "a", at = "2026-01-01T01:00:00+01:00", exact = "2026-01-01T00:00:00.000500Z",
  lines = { { price = 9.5 }, { price = 0.1 }, { price = null }, { price = 0.2 }, { price = 0.2 } } }

test("decimals, times and bytes are not strings", function(t)
  t:command("fill", first)
  t:command("fill", { id = "b", lines = { { price = 100 } } })
  t:rows("select most from most", { { most = "100.00" } })
  t:rows("select at, exact, hex(seal) as seal from seen where id = 'a'",
      { { at = 1767225600001, exact = 1767225600001.5, seal = "FF00" } })
  t:restart()
  t:command("show", { id = "a" },
      { events = { { data = { total = "10.00", next_day = 1767312000000, size = 2 } } } })
  t:rebuild()
end)

test("the published event keeps its form", function(t)
  t:command("fill", first)
  t:expect("copies", { { data = { at = first.at, exact = first.exact, seal = "/wA=" } } })
end)

test("a given event keeps the types of its values", function(t)
  t:given("cart", "a", { { type = "Filled", data = { lines = { { price = dec "9.50" } } } } })
  t:command("fill", { id = "b", lines = { { price = 100 } } })
  t:rows("select most from most", { { most = "100.00" } })
end)
