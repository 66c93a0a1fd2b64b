-- SPDX-License-Identifier: Apache-2.0
-- t:deploy and t:rollback, for a job with automatic versions.
job "sales" { edition = 5 }

local sales = from("sales", { key = "shop" })
sales :by "shop" :aggregate { total = sum "amount" } :into "totals"
sales :where "amount > 100" :to "large"

local HEAD = 'job "sales" { edition = 5 }\nlocal sales = from("sales", { key = "shop" })\n'
local TOTALS = 'sales :by "shop" :aggregate { total = sum "amount" } :into "totals"\n'
local LARGE = 'sales :where "amount > 100" :to "large"\n'
local COUNTS = 'sales :by "shop" :aggregate { n = count() } :into "counts"\n'
-- No version gets past ticks, so what counts them has lost its input.
local TICKS = 'every "1m" :set { k = "1" } :by "k" :aggregate { n = count() } :into "ticks"\n'

local function edited(code, old, new) return (string.gsub(code, old, new)) end
local function sell(t, ...)
  for _, n in ipairs { ... } do t:send("sales", { shop = "a", amount = n }, { key = "a" }) end
end

test("code that feeds only an output changes in place", function(t)
  sell(t, 50, 300)
  local done = t:deploy(HEAD .. TOTALS .. edited(LARGE, "100", "10"))
  assert(done.method == "in-place" and #done.questions == 0, done.method)
  assert(done.effects[2] == "topic large follows the new code from now on", done.effects[2])
  sell(t, 20)
  t:expect("large", { { amount = 300 }, { amount = 20 } })
  t:rows("select total from totals", { { total = 370 } })
end)

test("a changed table is recomputed, and a rollback brings its rows back", function(t)
  sell(t, 50, 300)
  local done = t:deploy(HEAD .. edited(TOTALS, "sum", "max") .. LARGE)
  assert(done.method == "carry" and done.effects[1] == "table totals is recomputed")
  sell(t, 200)
  t:rows("select total from totals", { { total = 300 } })
  assert(t:rollback().method == "back")
  t:rows("select total from totals", { { total = 550 } })
  t:expect("large", { { amount = 300 }, { amount = 200 } })
end)

test("each rollback undoes one deployment", function(t)
  sell(t, 50, 300)
  t:deploy(HEAD .. edited(TOTALS, "sum", "max") .. LARGE)
  t:deploy(HEAD .. edited(TOTALS, "sum", "min") .. LARGE)
  t:deploy(HEAD .. edited(TOTALS, "sum", "min") .. edited(LARGE, "100", "10"))
  assert(t:rollback().method == "in-place")
  assert(t:rollback().method == "back")
  t:rows("select total from totals", { { total = 300 } })
  assert(t:rollback().method == "carry") -- only one earlier database is kept
  sell(t, 20)
  t:rows("select total from totals", { { total = 370 } })
  t:expect("large", { { amount = 300 } })
end)

test("a branch above the others leaves their tables alone", function(t)
  sell(t, 50, 300)
  local done = t:deploy(HEAD .. COUNTS .. LARGE .. TOTALS)
  assert(string.find(done.effects[1], "1 table is kept"), done.effects[1])
  assert(t:deploy(HEAD .. TOTALS .. COUNTS .. LARGE).method == "in-place")
  sell(t, 1)
  t:rows("select n, total from counts join totals using (shop)", { { n = 3, total = 351 } })
end)

test("from_now keeps the old rows, and recompute replaces them", function(t)
  local doubled = HEAD .. edited(TOTALS, ":by", ':set { amount = "2 * amount" } :by') .. LARGE
  sell(t, 50)
  assert(t:deploy(doubled, { from_now = true }).method == "from-now")
  sell(t, 1)
  t:rows("select total from totals", { { total = 52 } })
  assert(t:deploy(doubled, { recompute = true }).method == "recompute")
  t:rows("select total from totals", { { total = 102 } })
end)

test("a question about lost input leaves the old code running", function(t)
  local without = HEAD .. TOTALS .. edited(LARGE, "100", "10")
  t:deploy(HEAD .. TOTALS .. LARGE .. TICKS)
  t:advance "3m"
  local asked = t:deploy(without, { asks = "no longer has table ticks" })
  assert(#asked.questions == 1 and asked.questions[1].code == "deploy-removes-data")
  sell(t, 20)
  t:expect("large", {})
  assert(#t:deploy(without, { accept = true }).questions == 1)
  sell(t, 30)
  t:expect("large", { { amount = 30 } })
end)

test("a question of the handover leaves the old code running", function(t)
  local strict = edited(TOTALS, ":by", ":map(function(v) assert(v.amount < 99) return v end) :by")
  sell(t, 50, 300)
  t:deploy(HEAD .. strict .. LARGE, { asks = "failed" })
  t:rows("select total from totals", { { total = 350 } })
end)

test("a change in place retries the failed records", function(t)
  local strict = edited(LARGE, ":to", ":map(function(v) assert(v.amount < 999) return v end) :to")
  t:deploy(HEAD .. TOTALS .. strict)
  sell(t, 1000)
  t:expect("large", {})
  assert(t:deploy(HEAD .. TOTALS .. LARGE).method == "in-place")
  t:parked {}
  t:expect("large", { { amount = 1000 } })
end)

local SESSIONS = 'sales :by "shop" :window { gap = "1h" } :aggregate { n = count() } :final()'

for sink, expect in pairs { [':to "visits"'] = "expect", [':http "visits"'] = "requests" } do
  test("windows that close during the recomputation are sent once by " .. sink, function(t)
    t:deploy(HEAD .. SESSIONS .. ' :set { seen = "n" } ' .. sink)
    for _ = 1, 60 do -- so many firings are pruned on the way
      sell(t, 1)
      t:advance "2h"
    end
    sell(t, 1, 1)
    t:advance "30m"
    sell(t, 1)
    local done = t:deploy(HEAD .. edited(SESSIONS, "1h", "10m") .. ' :set { seen = "n" } ' .. sink)
    assert(done.method == "carry", done.method)
    t:advance "2h"
    local all = {}
    for i = 1, 62 do
      local body = { seen = i == 61 and 2 or 1 }
      all[i] = expect == "requests" and { body = body } or body
    end
    t[expect](t, "visits", all)
  end)
end

test("a new sort releases what the old watermark has passed", function(t)
  local code = 'job "sales" { edition = 5 }\nfrom("visits", { time = "t", idle = false }) %s '
    .. ':window { gap = "10s" } :aggregate { n = count() } :into "sessions"'
  t:deploy(string.format(code, ""))
  t:send("visits", { t = "2026-01-01T00:00:00Z" }, { key = "a" })
  t:advance "5m"
  t:send("visits", { t = "2026-01-01T00:05:00Z" }, { key = "a" })
  t:send("visits", { t = "2026-01-01T00:05:00Z" }, { key = "b", partition = 2 }) -- 1 stays empty
  assert(t:deploy(string.format(code, ":sort()")).method == "carry")
  t:advance "5m"
  for i = 0, 2 do t:send("visits", { t = "2026-01-01T00:10:00Z" }, { key = "c", partition = i }) end
  t:rows("select key, n from sessions where key <> 'c' order by key",
    { { key = "a", n = 1 }, { key = "a", n = 1 }, { key = "b", n = 1 } })
end)

test("a topic that remembers the rows of a changelog is corrected", function(t)
  local code = 'job "sales" { edition = 5 }\nfrom("prices", { changelog = true }) '
    .. ':map(function(v) return { price = v.price * %d } end) :to "gross"'
  t:deploy(string.format(code, 2))
  t:send("prices", { price = 5 }, { key = "tea" })
  t:deploy(string.format(code, 3))
  t:expect("gross", { { price = 10 }, { price = 15 } })
end)

test("a temporal join keeps its waiting records when its `wait` changes", function(t)
  local code = HEAD .. [=[
    local known = table "known" [[ shop text primary key, city text ]] { history = "90d" }
    from("shops", { idle = false }) :into(known)
    sales :by "shop" :join(known, { as = "s", kind = "left", at = "$time", wait = "%s" })
      :to "placed"
  ]=]
  t:deploy(string.format(code, "1h"))
  t:send("shops", { shop = "a", city = "Oslo" })
  sell(t, 5)
  t:expect("placed", {})
  assert(t:deploy(string.format(code, "2h") .. COUNTS).method == "carry")
  t:advance "3h"
  t:expect("placed", { { amount = 5 } })
end)

test("the lost input of another branch is no question", function(t)
  local code = HEAD .. [=[
    every "1m" :map(function() return { n = 1 } end) :to "beats"
    local last = table "last" [[ shop text primary key, amount integer ]]
    sales :into(last)
    last:changelog() :where "amount > %d" :to "high"
  ]=]
  t:deploy(string.format(code, 100))
  sell(t, 50)
  t:advance "3m"
  t:deploy(string.format(code, 10))
  t:expect("high", { { amount = 50 } })
end)

test("a longer retention is reported beside a recomputation", function(t)
  local code = HEAD .. [=[
    local recent = table "recent" [[ shop text primary key, at time ]] { ttl = "%s after at" }
    sales :set { at = "$time" } :into(recent)
  ]=]
  t:deploy(string.format(code, "1h"))
  sell(t, 5)
  local done = t:deploy(string.format(code, "2h") .. COUNTS)
  assert(done.effects[2] == "table recent: what has already expired stays missing", done.effects[2])
end)

local TYPED = [=[job "sales" { edition = 5 }
  local orders = from("orders", { schema = "orders-value", disorder = "1h" }) %s
  orders :by "site" :aggregate { n = count() } :into "sites"
]=]
local LAST_IDS = 'orders :by "site" :aggregate { id = max "id" } :into "ids"'
local function order(t)
  t:send("orders", { id = 7, customer = { name = "ann" }, state = "PAID", total = 1,
                     at = "2026-01-01T00:00:00Z" }, { key = "7" })
end

test("a branch that reads a further field of a subject leaves the others alone", function(t)
  t:deploy(string.format(TYPED, ""))
  order(t)
  local done = t:deploy(string.format(TYPED, "") .. LAST_IDS)
  assert(string.find(done.effects[1], "1 table is kept"), done.effects[1])
  t:rows("select n, id from sites join ids using (site)", { { n = 1, id = 7 } })
end)

test("sorted records get a field that the old code did not read", function(t)
  t:deploy(string.format(TYPED, ":sort()"))
  order(t)
  t:deploy(string.format(TYPED, ":sort()") .. LAST_IDS)
  t:advance "3h"
  t:rows("select n, id from sites join ids using (site)", { { n = 1, id = 7 } })
end)
