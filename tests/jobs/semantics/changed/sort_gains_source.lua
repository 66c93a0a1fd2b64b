-- The next version of semantics/sort_gains_source.lua.
job "sort-gains-source" { version = 1, edition = 4 }

local t = table "t" [[ id integer primary key ]]
from "a" { time = "at", disorder = "1m", idle = false } :into(t)
t:changes() :sort() :select { "id" } :to "out"
from "b" { idle = false } :map(function(v) return v end) :to "other"
