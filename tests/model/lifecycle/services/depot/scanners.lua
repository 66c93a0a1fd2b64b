-- Reads the outbox of the scanners' application, an SQLite file on the server's machine.
job "scanners" { version = 1 }

local scans = from.outbox { name = "scanner", sqlite = param "scans", table = "outbox" }
  :select { gate = "aggregateid", n = "payload.n" }

scans:by "gate" :aggregate { scans = count() } :into "gates"   -- leat: allow state-without-ttl
scans:map(function(scan) return tostring(scan.n) end) :to("scans", { format = "bytes" })

query "gates" { sql = "select gate, scans from gates" }
