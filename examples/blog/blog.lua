-- The back end of a blogging site.
job "blog" { edition = 5 }

-- `allow = "users"` opens a command or a query to signed-in users. Their token's claim `sub` then fills the
-- parameter `me`, so nobody can act as another. A back end with a token of leat's own passes `me` itself.
local as_me = { me = "sub" }

local users = table "users" [[ id text primary key, name text not null collate nocase unique, bio text ]]
local follows = table "follows" [[
  reader text references users,
  author text references users,
  primary key (reader, author)
]] { index = { "author" } }
local articles = table "articles" [[
  slug      text primary key,
  author    text not null references users,
  title     text not null,
  body      text not null,
  published time not null,
  edited    time
]] { index = { "published desc, slug", "author" }, search = { "title", "body" } }
local tags = table "tags" [[
  slug text references articles on delete cascade,
  tag  text,
  primary key (slug, tag)
]] { index = { "tag" } }
local likes = table "likes" [[
  slug   text references articles on delete cascade,
  reader text references users,
  primary key (slug, reader)
]]
local comments = table "comments" [[
  slug    text references articles on delete cascade,
  number  integer,
  author  text not null references users,
  body    text not null,
  written time not null,
  primary key (slug, number)
]]

local function require_user(c, ctx)
  if not ctx.db.users:get(c.me) then ctx:reject "unknown_user" end
end

-- Users. The `unique` column refuses a name that is taken.
local user = entity "user" {}

user:command "register" { path = "/users", create = true, params = { name = "text", bio = "text?" },
  allow = "users", claims = { id = "sub" },
  decide = function(c, s, ctx) ctx:event("Registered", c) end }
user:command "rename" { path = "/users/:id/rename", params = { me = "text", name = "text" },
  allow = "users", claims = as_me,
  decide = function(c, s, ctx)
    if c.me ~= ctx.key then ctx:reject "not_yours" end
    ctx:event("Renamed", { name = c.name })
  end }
user:command "follow" { path = "/users/:id/follow", params = { me = "text", on = "bool = true" },
  allow = "users", claims = as_me,
  decide = function(c, s, ctx)
    require_user(c, ctx)
    if c.me == ctx.key then ctx:reject "yourself" end
    ctx:event(c.on and "Followed" or "Unfollowed", { reader = c.me })
  end }

user:events() :match "type" {
  Registered = users:insert { id = "id", name = "data.name", bio = "data.bio" },
  Renamed    = users:patch("id", { name = "data.name" }),
  Followed   = follows:put { reader = "data.reader", author = "id" },
  Unfollowed = follows:delete { reader = "data.reader", author = "id" },
}

-- Articles. An article's id is its slug, which is never used again.
local article = entity "article" { state = { comments = 0, tags = {} }, evolve = function(s, e)
  if e.type == "Published" then s.author = e.data.author end
  if e.type == "Commented" then s.comments = e.data.number end
  if e.type == "Deleted" then s.deleted = true end
  if e.type == "Tagged" then s.tags[e.data.tag] = true end
  if e.type == "Untagged" then s.tags[e.data.tag] = nil end
end }

-- Records the differences between the article's tags and those of the command.
local function set_tags(c, s, ctx)
  if #c.tags > 10 then ctx:reject "too_many_tags" end
  local wanted = {}
  for _, tag in ipairs(c.tags) do wanted[tag] = true end
  for tag in pairs(s.tags) do if not wanted[tag] then ctx:event("Untagged", { tag = tag }) end end
  for tag in pairs(wanted) do if not s.tags[tag] then ctx:event("Tagged", { tag = tag }) end end
end

article:command "publish" { path = "/articles", create = true,
  params = { me = "text", title = "text", body = "text", tags = { "text" } },
  allow = "users", claims = as_me,
  decide = function(c, s, ctx)
    require_user(c, ctx)
    if ctx.key == "feed" or not ctx.key:match "^[%l%d-]+$" then ctx:reject "bad_slug" end
    ctx:event("Published", { author = c.me, title = c.title, body = c.body })
    set_tags(c, s, ctx)
  end }

-- Declares a command that a user sends to an existing article.
local function action(name, params, decide)
  params.me = "text"
  article:command(name, { path = "/articles/:id/" .. name, params = params,
    allow = "users", claims = as_me,
    decide = function(c, s, ctx)
      require_user(c, ctx)
      if s.deleted then ctx:reject "deleted" end
      decide(c, s, ctx)
    end })
end
action("edit", { title = "text", body = "text", tags = { "text" } }, function(c, s, ctx)
  if c.me ~= s.author then ctx:reject "not_yours" end
  ctx:event("Edited", { title = c.title, body = c.body })
  set_tags(c, s, ctx)
end)
action("delete", {}, function(c, s, ctx)
  if c.me ~= s.author then ctx:reject "not_yours" end
  ctx:event "Deleted"
end)
action("like", { on = "bool = true" }, function(c, s, ctx)
  ctx:event(c.on and "Liked" or "Unliked", { reader = c.me })
end)
action("comment", { body = "text" }, function(c, s, ctx)
  ctx:event("Commented", { number = s.comments + 1, author = c.me, body = c.body })
end)
action("retract", { number = "integer" }, function(c, s, ctx)
  local comment = ctx.db.comments:get { slug = ctx.key, number = c.number } or ctx:reject "unknown_comment"
  if c.me ~= comment.author then ctx:reject "not_yours" end
  ctx:event("Retracted", { number = c.number })
end)

article:events() :match "type" {
  Published = articles:insert { slug = "id", author = "data.author", title = "data.title", body = "data.body",
                                published = "$time" },
  Edited    = articles:patch("id", { title = "data.title", body = "data.body", edited = "$time" }),
  Deleted   = articles:delete "id",
  Liked     = likes:put { slug = "id", reader = "data.reader" },
  Unliked   = likes:delete { slug = "id", reader = "data.reader" },
  Commented = comments:insert { slug = "id", number = "data.number", author = "data.author", body = "data.body",
                                written = "$time" },
  Retracted = comments:delete { slug = "id", number = "data.number" },
  Tagged    = tags:insert { slug = "id", tag = "data.tag" },
  Untagged  = tags:delete { slug = "id", tag = "data.tag" },
}

-- Read models.
view "tag_counts" [[ select tag, count(*) as articles from tags group by tag ]] { materialized = true }

view "cards" [[
  select a.slug, a.title, a.published, json_object('id', u.id, 'name', u.name) as author,
         (select json_group_array(tag) from tags t where t.slug = a.slug) as tags,
         (select count(*) from likes l where l.slug = a.slug) as likes
  from articles a join users u on u.id = a.author
]]

query "profile" { path = "/users/:name", params = { name = "text", me = "text?" }, one = true,
  allow = "users", claims = as_me, sql = [[
  select id, name, bio, (select count(*) from follows where author = users.id) as followers,
         exists (select 1 from follows where author = users.id and reader = :me) as followed
  from users where name = :name ]] }

query "latest" { path = "/articles", params = { tag = "text?" }, page = "published desc, slug",
  allow = "users", sql = [[
  select * from cards where :tag is null or slug in (select slug from tags where tag = :tag) ]] }

query "feed" { path = "/articles/feed", params = { me = "text" }, page = "published desc, slug",
  allow = "users", claims = as_me, sql = [[
  select c.* from cards c join articles a using (slug) join follows f on f.author = a.author
  where f.reader = :me ]] }

query "article" { path = "/articles/:slug", params = { slug = "text", me = "text?" }, one = true,
  allow = "users", claims = as_me, sql = [[
  select c.*, a.body, a.edited, exists (select 1 from likes where slug = :slug and reader = :me) as liked
  from cards c join articles a using (slug) where slug = :slug ]] }

query "comments" { path = "/articles/:slug/comments", params = { slug = "text" }, page = "number",
  allow = "users", sql = [[
  select c.number, c.body, c.written, json_object('id', u.id, 'name', u.name) as author
  from comments c join users u on u.id = c.author where c.slug = :slug ]] }

query "popular_tags" { path = "/tags",
  allow = "users", sql = "select * from tag_counts order by articles desc, tag limit 10" }

query "find" { path = "/search", params = { q = "text" },
  allow = "users", sql = "select slug, title, excerpt from search('articles', :q) order by rank, slug limit 10" }

-- Without `allow`, the export is closed to end users.
query "archive" { rows = "all", sql = [[
  select a.slug, u.name as author, a.title, a.published, (select count(*) from likes l where l.slug = a.slug) as likes
  from articles a join users u on u.id = a.author order by a.slug ]] }
