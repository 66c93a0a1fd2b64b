-- SPDX-License-Identifier: Apache-2.0
--
-- A schema reads an integer as text, and a column takes one only after text().
job "integer_as_text" { edition = 5 }

local rows = table "rows" [[ id text primary key ]]
from "plain" :into(rows)
from "typed" { schema = schema "s" { id = "text" } } :into(rows)
from "converted" :select { id = "text(id)" } :into(rows)

test("only the unconverted integer is parked", function(t)
  t:send("typed", { id = 1 })
  t:send("converted", { id = 2 })
  t:send("plain", { id = 3 })
  t:rows("select id from rows order by id", { { id = "1" }, { id = "2" } })
  t:parked { { class = "type" } }
end)
