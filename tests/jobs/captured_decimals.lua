-- SPDX-License-Identifier: Apache-2.0
-- A numeric column of a captured table computes as a decimal, and its copies keep their form.
job "captured_decimals" { version = 1, edition = 4 }

local rows = from.table { postgres = "env:APP", table = "t" }
rows :to "copy"
rows :select { twice = "n * 2", is_large = "n > 10" } :to "computed"
rows :map(function(r) return r and { n = r.n, next = r.n + 1 } end) :to "mapped"
rows :by "k" :aggregate { total = sum "n", least = min "n" } :into "totals"
rows :into(table "texts" "id integer primary key, n text")
rows :into(table "amounts" "id integer primary key, n decimal(9,3)")
rows :select { "n" } :to("as_text", { schema = schema "as_text" { n = "text" } })
rows :select { "n" } :to("as_decimal", { schema = schema "as_decimal" { n = "decimal(9,3)" } })
rows :select { text = "n" } :to("plain", { format = "text" })

test("numerics are decimals", function(t)
  local headers = { ["leat.binary"] = '[["n"]]' }
  t:send("t", { id = 1, k = 1, n = "7.50" }, { key = 1, headers = headers })
  t:send("t", { id = 2, k = 1, n = "19.90" }, { key = 2, headers = headers })
  for _, topic in ipairs { "copy", "as_text" } do
    t:expect(topic, { { n = "7.50" }, { n = "19.90" } })
  end
  t:expect("as_decimal", { { n = "7.500" }, { n = "19.900" } })
  t:expect("computed", { { twice = "15.00", is_large = false }, { is_large = true } })
  t:expect("mapped", { { n = "7.50", next = "8.50" }, { next = "20.90" } })
  t:rows("select total, least from totals", { { total = "27.40", least = "7.50" } })
  t:rows("select n from texts", { { n = "7.50" }, { n = "19.90" } })
  t:rows("select n from amounts", { { n = "7.500" }, { n = "19.900" } })
end)
