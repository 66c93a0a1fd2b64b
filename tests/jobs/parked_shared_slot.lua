-- Tests that a parked version of a changelog row is not outdated by the writes of other rows.
job "parked-shared-slot" { version = 1, edition = 4 }

from "zones" :into(table "zones" "id text primary key")
from "fares" { changelog = true, time = "at" }
  :into(table "fares" "line text primary key, zone text references zones(id)" { history = "30d" })

test("other rows pass", function(t)
  local function fare(line, zone, ms)
    t:send("fares", { line = line, zone = zone, at = 1767225600000 + ms }, { key = line })
  end
  fare("a", "north", 1)
  fare("a", "north", 2)
  for _, line in ipairs { "b", "c" } do
    fare(line, "north", 3)
    fare(line, nil, 4)
  end
  t:send("zones", { id = "north" })
  t:advance "1h"
  t:parked {}
  t:rows("select zone from fares where line = 'a'", { { zone = "north" } })
end)
