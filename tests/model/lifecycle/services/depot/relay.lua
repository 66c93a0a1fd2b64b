-- Publishes the application's outbox, with a topic for each type of aggregate.
job "relay" { version = 1 }

local events = from.outbox { name = "app", postgres = "env:APP", table = "outbox" }
  :select { "aggregatetype", parcel = "aggregateid", n = "payload.n", grams = "payload.grams" }

events:to("depot.*", { route = "aggregatetype", key = "parcel" })
events:postgres("bi", { table = "dispatch_log", columns = "n integer, parcel text" })
