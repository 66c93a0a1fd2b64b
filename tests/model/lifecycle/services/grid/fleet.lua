-- The fleet of meters: each generation reports its faults in another format.
job "fleet" { version = 1 }

local sites = table "sites" [[ meter text primary key, site text not null ]]
from "sites" { changelog = true } :into(sites)

local function parse(line)
  local id, meter, code = line:match "^(%d+) (%w+) (%d+)$"
  if not id then error "not a fault report" end
  return { id = tonumber(id), meter = meter, code = tonumber(code) }
end

local function unpack(bytes)
  local id, meter, code = string.unpack(">I4BB", bytes)
  return { id = id, meter = "m" .. meter, code = code }
end

local function fields(stream) return stream:select { "id", "meter", "code" } end

local faults = fields(from "faults.msgpack" { format = "msgpack" })
  :merge(fields(from "faults.json-schema" { format = "json-schema" }),
         fields(from "faults.protobuf" { format = "protobuf" }),
         from "faults.text" { format = "text" } :map(function(v) return parse(v.text) end),
         from "faults.bytes" { format = "bytes" } :map(function(v) return unpack(v.bytes) end))
  :dedupe { by = "id", within = "30d" }   -- leat: allow depends-on-arrival

local fault_rows = table "faults" [[ id integer primary key, meter text, code integer ]]
faults:into(fault_rows)  -- leat: allow table-write-race

local fault = schema "fault" { id = "integer", meter = "text", code = "integer" }
faults:to("tickets", { format = "json-schema", schema = fault, key = "text(id)" })
faults:by "text(id)" :map(function(f) return f.meter .. " " .. f.code end)
  :to("pager", { format = "text" })

local by_site = view "by_site" [[
  select site, count(*) as n from faults join sites using (meter) group by site
]] { materialized = true, key = "site" }
by_site:postgres("bi", { table = "faults_by_site" })
by_site:changes() :to "faults.by-site"
by_site:changes() :http("partner", { path = "/sites/:$key" })

every "500ms" :select { id = 1, at = "$time" }
  :into(table "heartbeat" [[ id integer primary key, at time ]])

query "faults" { sql = "select id, meter, code from faults" }
query "by_site" { sql = "select * from by_site" }
query "heartbeat" { sql = "select id, at is not null as beats from heartbeat" }
