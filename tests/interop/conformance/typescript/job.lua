-- SPDX-License-Identifier: Apache-2.0
-- The queries and the command whose types client.ts asserts.
job "blog" { edition = 4 }

table "users" [[ name text primary key, bio text ]]
table "articles" [[ id text primary key, author text not null, at time not null,
  draft bool not null default 0, price decimal(8,2) ]]
table "tags" [[ article text, tag text, primary key (article, tag) ]]

local article = entity "article" { evolve = function() end }
article:command "publish" { create = true, path = "/articles",
  params = { author = "text", tag = "text", bio = "text?" },
  decide = function(c, s, ctx)
    ctx:event("Published", { author = c.author, tag = c.tag, bio = c.bio, at = ctx.time })
  end }
article:events() :map(function(e, ctx)
  ctx.db.users:put { name = e.data.author, bio = e.data.bio }
  ctx.db.articles:put { id = e.id, author = e.data.author, at = e.data.at }
  ctx.db.tags:put { article = e.id, tag = e.data.tag }
end)
from("visits", { schema = schema "row" { page = "text" } })
  :by "page" :aggregate { n = count() } :into "visits"

view "authors" [[ select author, count(*) as n, max(at) as latest, sum(price) as price
  from articles group by author ]] { materialized = true, key = "author" }
view "tagged" [[ select id, tag from articles left join tags on article = id ]]

query "article" { path = "/articles/:id", params = { id = "text" }, one = true,
  json = { "author", "tags" }, sql = [[
  select id, at, draft, json_object('name', name, 'bio', bio) as author,
    (select json_group_array(tag) from tags where article = id) as tags
  from articles join users on name = author where id = :id ]] }
query "feed" { path = "/articles/feed", page = "at desc, id", sql = "select id, at from articles" }
query "authors" { sql = "select * from authors" }
query "visits" { sql = "select * from visits" }
query "tagged" { sql = "select id, tag, coalesce(tag, '') as label from tagged" }
query "total" { sql = "select count(*) + 1 as n, max(at) as latest from articles" }
query "merged" { sql = "select tag, count(*) as n from tags group by tag",
  merge = "select tag, sum(n) as n from rows group by tag" }
query "names" { params = { n = "integer" }, sql = [[
  select bio as name, :n as n from users where bio is not null union select tag, null from tags ]] }
query "levels" { sql = [[ with recursive c(id, depth) as (
  select id, 0 from articles union all select id, depth + 1 from c where depth < 3)
  select * from c ]] }
query "nested" { json = { "articles", "first" }, sql = [[
  select json_group_array(json_object('at', at, 'draft', draft, 'price', price))
      filter (where id is not null) as articles,
    case when id is null then null else json_object('at', at) end as first
  from users left join articles on author = name group by name ]] }
