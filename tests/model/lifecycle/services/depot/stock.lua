-- A warehouse whose application runs on PostgreSQL: its tables are captured, and its outbox is
-- relayed. The suppliers come from another database, through Debezium.
job "stock" { version = 1 }

local bins = table "bins" [[ id integer primary key, item text, supplier integer, units integer ]]
local bin = schema "bin" { id = "integer", item = "text", supplier = "integer", units = "integer" }
local captured = from.table { postgres = "env:APP", table = "bins", schema = bin }
captured:into(bins)

captured
  :by        "item"
  :aggregate { bins = count(), units = sum "units" }
  :into      "items"
  :postgres  ("bi", { table = "items" })

from "erp.suppliers" { format = "debezium" }
  :into(table "suppliers" [[ id integer primary key, name text ]])

view "labels" [[ select bins.id, item, name from bins join suppliers on suppliers.id = supplier ]]
  { materialized = true, key = "id" }

view "low" [[ select id, units from bins where units < 30 ]]
  :postgres("bi", { table = "low", key = "id", every = "200ms" })

query "bins" { sql = "select id, item, supplier, units from bins" }
query "items" { sql = "select * from items" }
query "labels" { sql = "select id, item, name from labels" }
