-- Tests decimals of over 18 digits in tables, state and schemas, and exact JSON number parsing.
job "wide-decimals" { version = 1, errors = { park = "record" } }

local BIG = "12345678901234567890.123456789012345678"
local NEXT = "12345678901234567890.123456789012345679"
local MOST = "99999999999999999999.999999999999999999"
local move = schema "move" { k = "text", amount = "decimal(38,18)" }

local accounts = table "accounts" [[
  id text primary key, balance decimal(38,18) not null default 0.5 check (balance >= -10)
]] { history = "1d", index = { "balance desc where balance > 0" } }
from "moves" { schema = move } :match "'Move'" { Move = accounts:add("k", { balance = "amount" }) }
accounts:changes() :select { "balance", was = "$old.balance" } :to "balances"

local names = table "names" [[ amount decimal(38,18) primary key, k text ]]
from "names" :into(names)
from "lookups" :by "dec(amount)" :join(names, { as = "found" })
  :select { k = "found.k" } :to "found"

local amounts = from "amounts" { schema = move }
amounts :by "k" :aggregate { total = sum "amount", most = max "amount", kinds = distinct "amount",
                             middle = quantile(0.5, "amount") } :into "totals"
amounts :by "amount" :aggregate { n = count() } :into "counts"
amounts :by "amount" :process {
  state = { total = dec "0" },
  on = function(v, ctx)
    ctx.state.total = ctx.state.total + v.amount
    return { total = ctx.state.total }
  end,
} :to "by_amount"

from "to_avro" :to("avro", { schema = "wide-value" })
from "avro" { schema = "wide-value" } :select { "amount", twice = "amount * 2" } :to "from_avro"

local book = table "book" [[ id text primary key, short decimal(18,2), long decimal(38,0) ]]
from "numbers" :into(book)
from "numbers.verb" :match "'Add'" { Add = names:patch("x", { k = "'again'" }) }
from "numbers.keys" :match "'Add'" {
  Add = function(v, ctx) ctx.db.names:patch(v.x, { k = "patched" }) end,
}
from "numbers.typed" { schema = schema "number" { x = "number" } } :select { x = "dec(x)" }
  :to "digits"
from "numbers.expression" :select { x = "dec(coalesce(y, x) or 0)" } :to "digits"
from "numbers.lua" :map(function(v) return { x = dec(v.x) } end) :to "digits"
from "twins" :map(function(v)
  if not v.early then return { x = dec(v.a) - dec(v.b) } end
  local a, b = v.a, v.b
  return { x = dec(a) - dec(b) }
end) :to "digits"

from "sql" :map(function(v, ctx) return { rows = #ctx.db:sql(v.sql, { BIG }) } end) :to "rows"

view "total" [[ select sum(amount) as s from names ]]
view "large" [[ select * from names where amount > 10 ]]

test("add starts at the default, and changes and history have all digits", function(t)
  t:send("moves", { k = "a", amount = BIG })
  t:restart()
  t:send("moves", { k = "a", amount = "-0.499999999999999999" })
  t:expect("balances", { { balance = "12345678901234567890.623456789012345678" },
                         { balance = NEXT, was = "12345678901234567890.623456789012345678" } })
  t:rows("select balance from accounts__history order by balance limit 1", { { balance = NEXT } })
end)

test("a check compares the value, and an overflow is parked", function(t)
  t:send("moves", { k = "a", amount = "-10.5" })
  t:send("moves", { k = "a", amount = "-0.000000000000000001" }, { key = "check" })
  t:send("moves", { k = "b", amount = MOST }, { key = "large" })
  t:parked { { key = "check", class = "constraint" }, { key = "large", class = "constraint" } }
  t:rows("select id, balance from accounts", { { id = "a", balance = "-10" } })
end)

test("keys are equal by value and differ in their last digit", function(t)
  t:send("names", { amount = BIG, k = "big" })
  t:send("names", { amount = NEXT, k = "next" })
  t:send("names", { amount = "-2.50", k = "old" })
  t:send("names", { amount = "-2.5", k = "new" })
  t:send("lookups", { amount = NEXT })
  t:send("lookups", { amount = "-2.500" })
  t:expect("found", { { k = "next" }, { k = "new" } })
  t:rows("select k from names order by amount", { { k = "new" }, { k = "big" }, { k = "next" } })
end)

test("aggregates and keyed state survive a restart", function(t)
  local apart = tostring(dec(BIG) + dec "18.446744073709551616") -- the same lower 64 bits
  t:send("amounts", { k = "a", amount = BIG })
  t:send("amounts", { k = "a", amount = apart })
  t:restart()
  t:send("amounts", { k = "a", amount = BIG })
  t:rows("select total, most, kinds from totals",
         { { total = dec(BIG) * 2 + dec(apart), most = apart, kinds = 2 } })
  t:rows("select amount, n from counts order by amount",
         { { amount = BIG, n = 2 }, { amount = apart, n = 1 } })
  t:expect("by_amount", { { total = BIG }, { total = apart }, { total = tostring(dec(BIG) * 2) } })
end)

test("a sum beyond 38 digits is parked", function(t)
  t:send("amounts", { k = "a", amount = MOST })
  t:send("amounts", { k = "a", amount = "1" })
  t:parked { { class = "type", message = "total: the sum has more than 38 digits" } }
end)

test("Avro has all digits in both directions", function(t)
  t:send("to_avro", { amount = "-" .. BIG })
  t:expect("from_avro", { { amount = "-" .. BIG, twice = tostring(dec(BIG) * -2) } })
  t:send("to_avro", { amount = "1" .. MOST })
  t:parked { { class = "schema", message = "subject wide-value: amount must be a decimal of at "
                 .. 'most 38 digits, but is text "1' .. MOST .. '"' } }
end)

test("a JSON number is read by its digits", function(t)
  t:send("numbers", '{"id":"a","short":99999999999999.99,"long":123456789012345678901234567890}',
         { raw = true })
  t:rows("select short, long from book",
         { { short = "99999999999999.99", long = "123456789012345678901234567890" } })
  for _, topic in ipairs { "numbers.expression", "numbers.lua" } do
    for _, x in ipairs { "99999999999999.99", BIG, "123456789012345678901234567890" } do
      t:send(topic, '{"x":' .. x .. '}', { raw = true })
      t:expect("digits", { { x = x } })
    end
    t:send(topic, '{"x":0.' .. ("3"):rep(39) .. '}', { raw = true })
  end
  t:parked { { class = "number" }, { class = "number" } }
end)

test("a key, and a field of type number, are read by their digits", function(t)
  t:send("names", { amount = BIG, k = "big" })
  t:send("numbers.keys", '{"x":' .. BIG .. '}', { raw = true })
  t:rows("select k from names", { { k = "patched" } })
  t:send("numbers.verb", '{"x":' .. BIG .. '}', { raw = true })
  t:rows("select k from names", { { k = "again" } })
  t:send("numbers.typed", '{"x":' .. BIG .. '}', { raw = true })
  t:expect("digits", { { x = BIG } })
end)

-- If two fields differ only beyond the precision of a float, and a function has read both before it
-- calls dec, the record is parked. Declaring the fields in a schema avoids that.
test("numbers that round to the same float are distinguished, or rejected", function(t)
  t:send("twins", '{"a":99999999999999.99,"b":99999999999999.98}', { raw = true })
  t:expect("digits", { { x = "0.01" } })
  t:send("twins", '{"a":99999999999999.99,"b":99999999999999.98,"early":true}', { raw = true })
  t:parked { { class = "number" } }
end)

test("a job's own SQL compares wide columns and refuses to compute with them", function(t)
  t:send("names", { amount = BIG, k = "big" })
  t:send("names", { amount = "9", k = "small" })
  for sql, n in pairs {
    ["select k from names where amount > 10"] = 1,
    ["select k from large where amount < 1e30"] = 1,
    ["select k from names n where ? <= n.amount"] = 1,
    ["select k from names where amount between -1 and 9.0 or amount in (1, 2)"] = 1,
  } do
    t:send("sql", { sql = sql })
    t:expect("rows", { { rows = n } })
  end
  t:send("sql", { sql = "select sum(amount) from names" })
  t:send("sql", { sql = "select k from names where amount + 1 > 2" })
  t:send("sql", { sql = "select * from total" })
  t:parked { { class = "lua" }, { class = "lua" }, { class = "lua" } }
end)
