-- Tests that a lookup of a materialized view obeys the holds and the ttl of the rows behind it.
job "view_lookup_rows" { version = 1, edition = 4 }

local stock = table "stock" [[ shop text, sku text, n integer, primary key (shop, sku) ]]
local offers = table "offers" [[ sku text primary key, off integer, at time ]]
  { ttl = "10m after at" }
view "shelves" [[ select sku as item, shop, n from stock ]]
  { materialized = true, key = { "item", "shop" } }
local deals = view "deals" [[
  select s.shop, s.item, s.n, o.off from shelves s join offers o on o.sku = s.item
]] { materialized = true, key = { "shop", "item" } }

local events = from "events" { disorder = "5m" }
events:where "type == 'stock'" :into(stock)
events:where "type == 'offer'" :set { at = "$time" } :into(offers)
events:where "type == 'join'" :join(deals, { on = { shop = "shop", item = "sku" }, as = "d" })
  :select { "d.n", "d.off" } :to "out"
events:where "type == 'get'" :map(function(e, ctx)
  local d = ctx.db.deals:get { shop = e.shop, item = e.sku }
  return d and { n = d.n, off = d.off }
end):to "out"

local function send(t, key, time, e)
  e.shop, e.sku = e.shop or "north", "tea"
  t:send("events", e, { key = key, time = time })
end

for _, way in ipairs { "join", "get" } do
  test(way .. " waits for a parked write to its own row only", function(t)
    send(t, "a", "10:00:00", { type = "offer", off = 5 })
    send(t, "a", "10:00:00", { type = "stock", n = 1 })
    send(t, "a", "10:00:00", { type = "stock", shop = "south", n = 7 })
    send(t, "a", "10:00:01", { type = "stock", n = "two" })
    send(t, "b", "10:00:02", { type = way })
    send(t, "c", "10:00:03", { type = way, shop = "south" })
    t:expect("out", { { n = 7 } })
    t:retry { value = { type = "stock", shop = "north", sku = "tea", n = 2 } }
    t:expect("out", { { n = 2 } })
  end)

  test(way .. " does not find a row that has expired", function(t)
    send(t, "a", "10:00:00", { type = "offer", off = 5 })
    send(t, "a", "10:00:00", { type = "stock", n = 1 })
    send(t, "a", "10:09:00", { type = way })
    send(t, "a", "10:12:00", { type = way })
    t:expect("out", { { off = 5 } })
  end)
end
