-- SPDX-License-Identifier: Apache-2.0
job "club" { version = 2, edition = 4 }

local members = table "members" [[ id text primary key, mail text, points integer ]]
local visits = from "visits"
from "members" { changelog = true } :into(members)

visits :by "user" :aggregate { n = count() } :changes { latest = true } :to "counts"
members:changes() :to("plain", { headers = { kind = "'member'" } })
members:changes() :to("routed.*", { route = "mail" })
members:changes() :http("crm", { method = "PUT", path = "/members/:id" })
members:changes() :where "$old.points ~= points" :to "events"
members:changelog() :where "points > 10" :to "good"
members:changelog() :to("by_mail", { key = "mail" })
view "gold" [[ select id from members where points > 10 ]] { materialized = true, key = "id" }
  :changes() :to "gold"
members:changes() :join(members, { on = "id", as = "same" }) :to "joined" -- leat: allow law 4
from "prices" { changelog = true } :select { "id", "price" } :to "mirror"
