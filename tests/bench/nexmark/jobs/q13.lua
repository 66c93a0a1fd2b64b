-- Side input join: every bid with a label from a table that does not change.
job "q13" { version = 1, edition = 4 }

local labels = table "labels" [[ code integer primary key, label text ]]
from "labels" :into(labels)

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where  "kind == 'bid'"
  :select { "auction", "bidder", "price", "dateTime" }
  :join   (labels, { as = "side", on = "auction % 10000" })  -- leat: allow law 2
  :select { "auction", "bidder", "price", "dateTime", "side.label" }
  :to     "results"
