-- Smart meters: readings are summed by the minute, and matched with the grid operator's receipts.
-- Only records advance event time, so no outage makes one late.
job "usage" { version = 1, partitioner = "crc32" }

local readings = from "readings" {  -- leat: allow source-never-idle
  format = "avro", key = "meter", time = "at", idle = false }
local receipts = from "receipts" { proto = "receipt.proto", key = "meter", time = "at",
                                   idle = false }

local minutes = readings
  :by        "meter"
  :window    { size = "1m" }
  :aggregate { n = count(), wh = sum "wh", peak = max "wh" }

minutes:into "minutes"

local bills = minutes:final() :select { "meter", "n", "wh" }
bills:to("bills", { format = "avro", key = "meter",
                    schema = schema "bill" { meter = "text", n = "integer", wh = "integer" } })
bills:http("partner", { path = "/bills", key = "meter", reply = "bills.sent" })

local settled = readings:by "meter"
  :join   (receipts:by "meter", { as = "receipt", within = { "0s", "2s" } })
  :select { "meter", "seq", loss = "wh - receipt.wh" }
settled:to("losses", { format = "msgpack", key = "meter" })
settled:postgres("bi", { table = "losses", columns = "meter text, seq integer, loss integer" })

readings:where "wh > 70" :select { "meter", "wh" }
  :to("peaks", { proto = "receipt.proto", key = "meter" })

query "minutes" { merge = "select * from rows",
  sql = "select meter || '@' || cast(window_start as integer) as id, n, wh, peak from minutes" }
