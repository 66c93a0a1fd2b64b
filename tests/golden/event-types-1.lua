-- SPDX-License-Identifier: Apache-2.0
--
-- An event with the first version of the header leat.types.
job "j" { edition = 4 }
entity "thing" { evolve = function() end } :events()
  :select { sum = "data.list[2].x + data.list[3].x", t = "data.t + 1", u = "data.u + 1", "data.b" }
  :into(table "t" [[ t integer primary key, u real, sum decimal(9,2), b blob ]])

test("its types are read", function(t)
  t:send("j.events", [[{"entity":"thing","id":"a","version":1,"type":"Made","data":{"n":1,
    "list":[{},{"x":"0.10"},{"x":"0.20"}],"t":"2026-01-01","u":"2026-01-01T00:00:00.000500Z",
    "b":"/wA="}}]], { raw = true, headers = { ["leat.sequence"] = "j:0", ["leat.types"] =
    [[{"list":[null,{"x":"decimal"}],"t":"time","u":"time(6)","b":"bytes"}]] } })
  t:rows("select t, u, sum, hex(b) as b from t",
      { { t = 1767225600001, u = 1767225600001.5, sum = "0.30", b = "FF00" } })
end)
