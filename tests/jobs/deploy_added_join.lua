-- SPDX-License-Identifier: Apache-2.0
-- The records that wait in an added temporal join have been published, so nothing is asked.
job "orders" { edition = 5 }

local users = table "users" [[ id text primary key, name text ]] { history = "30d" }
from "users" { changelog = true } :into(users)
from "items" { changelog = true } :into(table "stock" [[ id text primary key ]])
from "orders" :join(users, { on = "user", as = "u", at = "$time", wait = "1s" }) :to "out"

local TABLES = [=[job "orders" { edition = 5 }
local users = table "users" [[ id text primary key, name text ]] { history = "30d" }
from "users" { changelog = true } :into(users)
local items = table "items" [[ id text primary key, title text ]] { history = "30d" }
local changes = from "items" { changelog = true }
changes:into(table "stock" [[ id text primary key ]])
changes:into(items)
from "orders" ]=]
local USERS = ':join(users, { on = "user", as = "u", at = "$time", wait = "1s" })'
local ITEMS = ':join(items, { on = "item", as = "i", at = "$time", wait = "10m" })'

local function order(t, n)
  t:send("orders", { n = n, user = "u", item = "i" }, { key = "u" })
end

-- The first order is published, and the second still waits for its user.
local function start(t)
  t:send("users", { id = "u", name = "Ann" }, { key = "u" })
  t:send("items", { id = "i", title = "Ink" }, { key = "i" })
  t:advance "1s"
  order(t, 1)
  t:advance "5s"
  order(t, 2)
  t:expect("out", { { n = 1 } })
end

test("a join after the last one", function(t)
  start(t)
  t:deploy(TABLES .. USERS .. ITEMS .. ':to "out"')
  order(t, 3)
  t:advance "30m"
  t:expect("out", { { n = 2, i = { title = "Ink" } }, { n = 3, i = { title = "Ink" } } })
end)

test("a join before another is a reason to ask", function(t)
  start(t)
  t:deploy(TABLES .. ITEMS .. USERS .. ':to "out"', { asks = "pending buffered record" })
end)
