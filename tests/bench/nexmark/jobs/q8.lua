-- New users: the persons who registered and opened an auction in the same window of 10 s.
job "q8" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where     "kind == 'person' or kind == 'auction'"
  :select    { "name", "kind", person = "coalesce(seller, id)" }
  :by        "person"
  :window    { size = "10s" }
  :aggregate { name = max "name", auctions = count "kind == 'auction'" }
  :final()
  :where     "name ~= nil and auctions > 0"
  :select    { "person", "name", "window_start" }
  :to        "results"
