-- SPDX-License-Identifier: Apache-2.0
-- A pair of a window's change and another record has the plain key, whichever arrives first.
job "window-changes-joined" { version = 1, edition = 4 }

from "a" :window { size = "10s" } :aggregate { n = count() } :changes()
  :join(from "b", { as = "b", within = { "-5s", "5s" } }) :to "pairs"

for _, order in ipairs { { "a", "b" }, { "b", "a" } } do
  test(order[1] .. " arrives first", function(t)
    for _, topic in ipairs(order) do t:send(topic, { id = 1 }, { key = "k" }) end
    t:expect("pairs", { { ["$key"] = "k", n = 1 } })
  end)
end
