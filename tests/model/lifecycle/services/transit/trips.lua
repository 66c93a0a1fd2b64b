-- Trips on single tickets, for the simulated year. No ticket returns, so only expiry keeps the
-- tables and the state from growing.
job "trips" { version = 1, edition = 4 }

local taps = from "taps" { time = "at", idle = false }

taps:select { "ticket", "line", "cents", "at" }
  :into(table "trips" [[ ticket integer primary key, line text, cents integer, at time ]]
    { ttl = "3d after at", index = { "line" } })

table "fares" [[ line text primary key, cents integer, ticket integer ]] { history = "3d" }
table "zones" [[ line text primary key, zone integer, open integer ]] { history = "3d" }
taps:map(function(t, ctx)
  ctx.db.fares:put { line = t.line, cents = t.cents }
  ctx.db.fares:patch(t.line, { ticket = t.ticket })
  ctx.db.zones:put { line = t.line, zone = 1, open = 1 }  -- these two change nothing
  ctx.db.zones:patch(t.line, { open = 1 })
end)

taps:dedupe { by = "ticket", within = "3d" }
  :by "ticket" :aggregate({ cents = sum "cents" }, { ttl = "3d" }) :into "tickets"

taps:by "ticket" :window { gap = "1m" } :aggregate { n = count() } :final()
  :by "n" :aggregate { sessions = count() } :into "sessions"

taps:by "ticket" :process {
  ttl = "3d",
  on = function(t, ctx)
    ctx.state.line = t.line
    ctx:deadline("void", ctx.time + dur "1d")
  end,
  timer = function(_, ctx) return { line = ctx.state.line } end,
} :by "line" :aggregate { n = count() } :into "voided"

view "lines" [[ select line, count(*) as n, count(distinct cents) as prices, max(cents) as top
                from trips group by line ]] { materialized = true, key = "line" }

query "lines" { sql = "select line, n, prices, top from lines" }
query "fares" { sql = "select line, cents, ticket from fares" }
query "voided" { sql = "select line, n from voided" }
query "sessions" { sql = "select n, sessions from sessions" }
query "tickets" { sql = "select 'all' as id, sum(cents) as cents from tickets group by 1" }
