-- Local item suggestion: the auctions of category 10 whose sellers live in one of three states.
job "q3" { version = 1, edition = 4 }

local persons = table "persons" [[ id integer primary key, name text, city text, state text ]]
local auctions = table "auctions" [[ id integer primary key, seller integer ]]

local events = from "nexmark" { time = "dateTime", disorder = "4s" }
events :where "kind == 'person' and oneof(state, 'OR', 'ID', 'CA')" :into(persons)
events :where "kind == 'auction' and category == 10" :into(auctions)

view "results" [[
  select name, city, state, a.id from auctions a join persons p on p.id = a.seller
]] { materialized = true }
