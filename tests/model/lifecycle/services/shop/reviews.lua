-- Product reviews, which are checked against the catalogue and published.
job "reviews" { version = 1, edition = 4 }

local products = table "products" [[ id text primary key, name text ]]
from "products" { changelog = true } :into(products)

local reviews = from "reviews" { key = "product" }
  :join(products, { on = "product", as = "known", kind = "left" })  -- leat: allow law 2
  :map(function(r)
    if not r.known then error("no product '" .. r.product .. "'") end
    if r.stars > 5 then error("too many stars: " .. r.stars) end
    return { id = r.id, product = r.product, stars = r.stars }
  end)

local ratings = reviews:by "$key"
  :aggregate { n = count(), stars = sum "stars" }  -- leat: allow state-without-ttl
ratings:into "ratings"
ratings:changes() :to "ratings"
reviews:to "reviews.published"
reviews:http("partner", { path = "/reviews" })

query "ratings" { sql = "select * from ratings", merge = "select * from rows" }
query "products" { sql = "select id, substr(name, 1, 100) as name from products" }
