-- SPDX-License-Identifier: Apache-2.0
-- A foreign-key join of two changelog topics, published as a changelog.
job "roster" { version = 1 }

local people = table "people" [[ id text primary key, name text, team text ]]
local teams = table "teams" [[ id text primary key, name text ]]

from "people" { changelog = true } :into(people)
from "teams" { changelog = true } :into(teams)

local roster = view "roster" [[
  select p.id, p.name, t.name as team from people p left join teams t on t.id = p.team
]] { materialized = true, key = "id" }

roster:changes():to "roster"
