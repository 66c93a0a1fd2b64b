-- ../old_rows_added.lua with further columns, and with readers of the changes.
job "added-columns" { version = 1 }

local rows = table "rows" [[
  r real, half real as (r / 2), id text primary key,
  big integer default '9007199254740993', label text default 7, loose any default 2
]]
local counts = table "counts" [[ id text primary key, n integer, unit text default 'kg' ]]
from "in" :into(rows)
from "counted" :by "id" :aggregate({ n = count() }, { ttl = "1d" }) :into(counts)
rows:changes():select { big = "$old.big", label = "$old.label", loose = "$old.loose .. ''" }
  :to "rows.out"
view "units" [[ select unit, sum(n) as n from counts group by unit ]]
  { materialized = true, key = "unit" }
