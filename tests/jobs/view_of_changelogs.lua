-- SPDX-License-Identifier: Apache-2.0
--
-- Tests table-table joins of changelog topics: the result follows both sides, in any order.
job "staff" { version = 1 }

local teams = table "teams" [[ id text primary key, name text ]]
local people = table "people" [[ id text primary key, team text ]]
from "teams" { changelog = true } :into(teams)
from "people" { changelog = true } :into(people)
view "roster" [[
  select people.id, teams.name as team from people join teams on teams.id = people.team
]]
  { materialized = true, key = "id" }

local authors = table "authors" [[ id text primary key, name text ]]
local books = table "books" [[ id text primary key, title text, author text ]]
from "authors" { changelog = true } :into(authors)
from "books" { changelog = true } :into(books)
view "books_authors" [[
  select books.id, books.title, authors.name as author
  from books join authors on authors.id = books.author
]] { materialized = true, key = "id" } :changes():to "catalogue"

test("the team comes second", function(t)
  t:send("people", { id = "p1", team = "t1" }, { key = "p1" })
  t:send("teams", { id = "t1", name = "Docks" }, { key = "t1" })
  t:rows("select id, team from roster", { { id = "p1", team = "Docks" } })
end)

test("the team is renamed", function(t)
  t:send("teams", { id = "t1", name = "Docks" }, { key = "t1" })
  t:send("people", { id = "p1", team = "t1" }, { key = "p1" })
  t:send("teams", { id = "t1", name = "Harbour" }, { key = "t1" })
  t:rows("select id, team from roster", { { id = "p1", team = "Harbour" } })
end)

test("a renamed author's books are published again", function(t)
  t:send("authors", { name = "Berg" }, { key = "a1" })
  t:send("books", { title = "Tides", author = "a1" }, { key = "b1" })
  t:send("authors", { name = "Berg-Lund" }, { key = "a1" })
  t:expect("catalogue",
    { { ["$key"] = "b1", author = "Berg" }, { ["$key"] = "b1", author = "Berg-Lund" } })
end)
