-- A help desk: nine commands, three queries, a timeout and a webhook.
job "helpdesk" { edition = 5 }
local stage = { Logged = "Pending", Resolved = "Resolved", Acknowledged = "Acknowledged", Closed = "Closed" }

local incident = entity "incident" { evolve = function(s, e)
  s.stage = stage[e.type] or s.stage
  if e.type == "Asked" then s.open_question = true elseif e.type == "Answered" then s.open_question = nil end
end }
incident:command "log" { path = "/incidents", create = true, params = { customer = "text", description = "text" },
  decide = function(c, s, ctx) ctx:event("Logged", c) end }

-- Declares a command that records one event. `needs` is the stage that the incident must be in.
local function action(name, event, params, needs)
  incident:command(name, { path = "/incidents/:id/" .. name, params = params, decide = function(c, s, ctx)
    if s.stage == "Closed" then ctx:reject "closed" end
    if needs and s.stage ~= needs then ctx:reject("not_" .. needs:lower(), "the incident is " .. s.stage) end
    if s.open_question and (event == "Resolved" or event == "Closed") then ctx:reject "unanswered" end
    ctx:event(event, c)
  end })
end
action("categorise", "Categorised", { category = "text" })
action("prioritise", "Prioritised", { priority = "text" })
action("assign", "Assigned", { agent = "text" })
action("ask", "Asked", { by = "text", content = "text" })
action("answer", "Answered", { by = "text", content = "text", visible = "bool" })
action("resolve", "Resolved", {}, "Pending")
action("ack", "Acknowledged", { by = "text?" }, "Resolved")
action("close", "Closed", {}, "Acknowledged")

local events = incident:events()
local incidents = table "incidents" [[ id text primary key, version integer, status text, customer text,
  description text, category text, priority text, agent text ]] { index = { "customer" } }
local log = table "log" [[ id text, version integer, type text, at time, data json, primary key (id, version) ]]
events:map(function(e) return with(e.data, { id = e.id, version = e.version, status = stage[e.type] }) end) :into(incidents)
events:set { at = "$time" } :into(log)

query "details" { path = "/incidents/:id", params = { id = "text" }, one = true, etag = "version", json = { "notes" },
  sql = [[ select *, (select json_group_array(json_set(data, '$.type', type)) from log
    where log.id = :id and type in ('Asked', 'Answered')) as notes from incidents where id = :id ]] }
query "history" { path = "/incidents/:id/history", params = { id = "text" },
  sql = "select version, type, at from log where id = :id order by version" }
query "summary" { path = "/customers/:customer/summary", params = { customer = "text" },
  sql = "select status, count(*) as n from incidents where customer = :customer group by status" }

-- A resolution that the customer ignores for three days is acknowledged for them, and they are notified.
events:process { on = function(e, ctx)
    if e.type == "Resolved" then ctx:deadline("ack", ctx.time + dur "3d")
    elseif e.type == "Acknowledged" then ctx:cancel "ack" end
  end, timer = function() return { command = "ack", params = { by = "timeout" } } end } :to "helpdesk.commands"
events:where "type == 'Acknowledged' and data.by == 'timeout'" :join(incidents, { as = "incident" }) :http "notify"
