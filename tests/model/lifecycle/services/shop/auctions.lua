-- Auctions of rare plants. The highest bid leads, and its bidder owes it until somebody bids more.
job "auctions" { version = 1, edition = 4, errors = { limit = 2 } }

local lot = entity "lot" { keep_results = param("keep_results", "24h"),
  evolve = function(s, e) s.best = e.data.amount end }

local offer = { bidder = "text", amount = "decimal(8,2)" }
lot:command "open" { create = true, params = offer,
  decide = function(c, s, ctx) ctx:event("Led", c) end }
lot:command "bid" { params = offer, decide = function(c, s, ctx)
  if c.amount <= s.best then ctx:reject "outbid" end
  ctx:event("Led", c)
end }

local lots = table "lots" [[ id text primary key, bidder text, amount decimal(8,2) ]]
lot:events() :select { "id", bidder = "data.bidder", amount = "data.amount" } :into(lots)

lots:changelog() :by "bidder" :aggregate { lots = count(), owed = sum "amount" } :into "debts"

-- Bidders choose a name. `join` has a defect: it fails if the name is left out.
local member = entity "member" { keep_results = param("keep_results", "24h"),
  evolve = function() end }
member:command "join" { create = true, params = { name = "text?" },
  decide = function(c, s, ctx) ctx:event("Joined", { name = string.lower(c.name) }) end }
member:events() :select { "id", name = "data.name" }
  :into(table "members" [[ id text primary key, name text unique ]])

query "members" { sql = "select name, id from members" }
query "lots" { sql = "select id, bidder, amount from lots", page = "id desc" }
query "debts" { sql = "select bidder, lots, owed from debts", rows = "all" }
query "leads" { params = { me = "text" },   -- leat: allow query-full-scan
  sql = "select id, amount from lots where bidder = :me order by id" }
