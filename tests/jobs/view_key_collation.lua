-- SPDX-License-Identifier: Apache-2.0
-- The proof of a view's key uses each column's own collation, wherever a nocase column is declared.
job "collations" { version = 1 }

table "tags" [[ label text collate nocase, code text primary key ]]
view "labels" [[ select code, label from tags ]] { materialized = true, key = "code" }

from "in" :into "tags"

test("a key after a nocase column is unique, and case-sensitive", function(t)
  t:send("in", { code = "a", label = "x" })
  t:send("in", { code = "A", label = "y" })
  t:rows("select code, label from labels order by code",
         { { code = "A", label = "y" }, { code = "a", label = "x" } })
end)
