-- Tells the carrier of each outbound parcel, and adds up the weight for each dock.
job "carriers" { version = 1 }

local parcels = from "depot.outbound" { key = "parcel" }

parcels:select { "parcel", "n" } :http("partner", { path = "/parcels" })
parcels:by "parcel"
  :aggregate { n = count(), grams = sum "grams" }  -- leat: allow state-without-ttl
  :into "weights"

query "weights" { sql = "select parcel, n, grams from weights", merge = "select * from rows" }
