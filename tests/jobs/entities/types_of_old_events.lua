-- SPDX-License-Identifier: Apache-2.0
--
-- Events without types are never mixed with typed ones: all are strings, or all are as declared.
job "bank" { version = 1, edition = 4 }

local seen = table "seen" [[ entity text, version integer, is_text bool,
                             primary key (entity, version) ]]
for _, name in ipairs { "plain", "declared" } do
  local events = name == "declared" and { Booked = { amount = "decimal(9,2)" } } or nil
  local kind = entity(name) { events = events, evolve = function() end }
  kind:command(name, { params = { amount = "decimal(12,2)" },
    decide = function(c, s, ctx) ctx:event("Booked", c) end })
  kind:events() :map(function(e)
    return { entity = e.entity, version = e.version, is_text = type(e.data.amount) == "string" }
  end) :into(seen)
end

local function import(t, name)
  t:send("bank.events",
      { entity = name, id = "a", version = 1, type = "Booked", data = { amount = "9.50" } },
      { headers = { ["leat.types"] = '{"amount":"decimal"}' } }) -- copied from another job
end

test("new events are like the old ones", function(t)
  import(t, "plain")
  import(t, "declared")
  t:command("plain", { id = "a", amount = 1 })
  t:command("declared", { id = "a", amount = 1 })
  t:restart()
  t:command("plain", { id = "a", amount = 2 })
  t:rows("select entity, is_text, count(*) as n from seen group by 1, 2 order by 1",
      { { entity = "declared", is_text = false, n = 2 },
        { entity = "plain", is_text = true, n = 3 } })
  t:rebuild()
end)

test("an event that does not fit its declaration fails its command", function(t)
  import(t, "declared")
  t:command("declared", { id = "a", amount = 1234567890 }, { status = 500, code = "schema" })
end)
