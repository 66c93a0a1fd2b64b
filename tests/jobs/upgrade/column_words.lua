-- The job of upgrade_column_words.lua with three added columns.
job "orders" { version = 1, edition = 4 }

from "orders" :into(table "orders" [[ id text primary key,
  plan text default 'current_plan',
  note text default 'a,
b',
  n integer default -1 check (cast(n as text) is not null)
]])
