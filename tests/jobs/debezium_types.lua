-- Tests that Debezium's logical types become the values that from.table gives, in JSON with
-- Connect's schemas and without them.
job "debezium-types" { version = 1 }

from "typed" { format = "debezium" } :into(table "typed" [[ id integer primary key, v any ]])

local types = { born = "Date", price = "Decimal(2)", photo = "bytes", ms = "plain", secret = false }
from "plain" { format = "debezium", types = types }
  :set { renamed = "created" }
  :into(table "plain" [[ id integer primary key, born time, price decimal(10,2), photo blob,
                         ms time, secret text, renamed time, cost decimal(10,2), scan blob ]])

from "binary" { format = "debezium", types = { id = "bytes" } }
  :into(table "binary" [[ id blob primary key, n integer ]])

from "timed" { format = "debezium", time = "at", types = { at = "MicroTimestamp" } }
  :select { t = "iso($time)" } :to "times"

local function named(space)
  return function(name, parameters) return { name = space .. name, parameters = parameters } end
end
local time, data = named "io.debezium.time.", named "io.debezium.data."
local connect = named "org.apache.kafka.connect.data."
local function scale(n) return connect("Decimal", { scale = tostring(n) }) end

local INVALID = {}
local BOX = "AQMAAAABAAAABQAAAAAAAAAAAPA/AAAAAAAA8D8AAAAAAADwPw"
  .. "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA8D8AAAAAAADwPwAAAAAAAPA/"
local SEGMENT = "AQIAAAACAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAPg/AAAAAAAA8D8="
local POINT = "AQEAAAAAAAAAAAD4PwAAAAAAAADA"

-- A Connect schema, followed by pairs of what the connector sends and what the row has.
local cases = {
  { time "Date", -3653, "1960-01-01", 2932896, "9999-12-31", -735160, "0044-03-15 BC",
    6585322, "20000-01-01", 2146033979, "infinity", -2147472692, "infinity",
    -2147472691, "-infinity", "1960-01-01", INVALID },
  { connect "Date", 7305, "1990-01-01" },
  { time "Time", 30615120, "08:30:15.12", 86400000, "24:00:00" },
  { connect "Time", 0, "00:00:00" },
  { time "MicroTime", 86399999999, "23:59:59.999999", -3020399000000, "-838:59:59" },
  { time "NanoTime", 100, "00:00:00.0000001" },
  { time "Timestamp", -1, "1969-12-31T23:59:59.999", 9223372036825200000, "infinity" },
  { connect "Timestamp", 1000, "1970-01-01T00:00:01" },
  { time "MicroTimestamp", 1769932800123456, "2026-02-01T08:00:00.123456",
    -63517780800000000, "0044-03-15 12:00:00 BC", math.mininteger, "-infinity" },
  { time "NanoTimestamp", 1769932800123456700, "2026-02-01T08:00:00.1234567" },
  { time "ZonedTimestamp", "2026-02-01T08:00:00.120000Z", "2026-02-01T08:00:00.12Z",
    "2026-02-01T08:00:10.000000Z", "2026-02-01T08:00:10Z", "-infinity", "-infinity",
    "2026-02-01T08:00:00+05:30", "2026-02-01T08:00:00+05:30",
    "-0043-03-15T12:00:00.000000Z", "0044-03-15 12:00:00+00 BC", "soon", INVALID },
  { time "ZonedTime", "08:30:15.123456Z", "08:30:15.123456+00", "08:30+02:00", "08:30:00+02" },
  { time "IsoDate", "2026-02-01Z", "2026-02-01" },
  { time "IsoTime", "08:30:00.500Z", "08:30:00.5" },
  { time "IsoTimestamp", "2026-02-01T08:00:00Z", "2026-02-01T08:00:00" },
  { time "MicroDuration", 93600000000, "P1DT2H", 0, "PT0S", -500000, "PT-0.5S",
    math.maxinteger, INVALID },
  { time "NanoDuration", 60000000001, "PT1M0.000000001S" },
  { time "Interval", "P1Y2M0DT0H0M0S", "P1Y2M", "P0Y0M0DT0H0M0S", "PT0S",
    "P0Y-1M10DT-3H0M0.5S", "P-1M10DT-3H0.5S" },
  { time "Year", 2026, 2026 },
  { time "Fortnight", 3, INVALID },
  { scale(2), "B8Y=", "19.90", "AA==", "0.00", "/w==", "-0.01",
    "gAAAAAAAAAA=", "-92233720368547758.08", 19.5, "19.5", "?", INVALID },
  { scale(20), "AJ9PJyYXmiJFAddiQiyUZZDZD/////////8=", ("9"):rep(40) .. "." .. ("9"):rep(20) },
  { scale(-2), "Bw==", "700", "AA==", "0" },
  { data "VariableScaleDecimal", { scale = 3, value = "MDk=" }, "12.345",
    { scale = 0, value = "gA==" }, "-128" },
  { data "Json", '{"a":[1,null]}', '{"a":[1,null]}', '"12"', "12" },
  { data("Bits", { length = "10" }), "AQI=", "1000000001", "", "0000000000" },
  { data("Bits", { length = "2147483647" }), "BQ==", "101" },
  { data "Uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11" },
  { data "EnumSet", "a,b", "a,b" },
  { { type = "float" }, 0.10000000149011612, 0.1, "NaN", "NaN" },
  { { type = "array", items = time "Date" }, { 0, null }, '["1970-01-01",null]' },
  { { type = "array", items = { type = "string" } }, { "[Ljava.lang.String;@68ced678" }, INVALID },
  { data "geometry.Point", { x = 0.1, y = 1e300 }, "(0.1,1e+300)",
    { x = 1.5, y = -2, wkb = POINT, srid = 4326 },
    "0101000020E6100000000000000000F83F00000000000000C0" },
  { data "geometry.Line", { a = 1, b = -1, c = 0 }, "{1,-1,0}" },
  { data "geometry.Circle", { center = { x = 1, y = 2 }, radius = 3 }, "<(1,2),3>" },
  { data "geometry.Geometry", { wkb = BOX, extensions = { type = "box" } }, "(1,1),(0,0)",
    { wkb = SEGMENT, extensions = { type = "lseg" } }, "[(0,0),(1.5,1)]",
    { wkb = POINT }, "0101000000000000000000F83F00000000000000C0" },
}

local function send(t, id, column, op, value, before)
  column.field = "v"
  local function struct(field, ...) return { type = "struct", field = field, fields = { ... } } end
  local key = { type = "int32", field = "id" }
  local event = { op = op, after = { id = id, v = value }, before = before, source = { lsn = 1 } }
  t:send("typed", { schema = struct(nil, struct("after", key, column)), payload = event },
         { key = { schema = struct(nil, key), payload = { id = id } } })
end

test("each type", function(t)
  local rows, parked, id = {}, {}, 0
  t:batch(function()
    for _, case in ipairs(cases) do
      for i = 2, #case, 2 do
        id = id + 1
        send(t, id, copy(case[1]), "c", case[i])
        if case[i + 1] == INVALID then
          parked[#parked + 1] = { key = tostring(id), class = "schema" }
        else
          rows[#rows + 1] = { id = id, v = case[i + 1] }
        end
      end
    end
  end)
  t:parked(parked)
  t:rows("select id, v from typed order by id", rows)
end)

test("the placeholders of arrays of dates and of UUIDs", function(t)
  local dates = { type = "array", items = time "Date" }
  local uuids = { type = "array", items = data "Uuid" }
  send(t, 1, dates, "c", { 0 })
  send(t, 1, dates, "u", { ("__debezium_unavailable_value"):byte(1, -1) })
  send(t, 2, uuids, "c", { "u" })
  send(t, 2, uuids, "u", { "b68a35a7-17ad-35b3-af2a-ae46edb4545a" })
  t:rows("select v from typed order by id", { { v = '["1970-01-01"]' }, { v = '["u"]' } })
end)

test("a null that may stand for an unchanged value is parked", function(t)
  local large, column = {}, { type = "array", items = { type = "boolean" }, field = "v" }
  for i = 1, 500 do large[i] = true end
  local function update(id, value, before) send(t, id, column, "u", value, before) end
  update(1, { true })
  update(1, null)
  update(2, large)
  update(2, null)
  update(2, null)
  t:parked { { key = "2", offset = 4 } }
  t:rows("select id from typed where v is null", { { id = 1 } })
  update(2, null, { id = 2 }) -- with REPLICA IDENTITY FULL
  t:parked {}
  t:rows("select id from typed where v is null order by id", { { id = 1 }, { id = 2 } })
end)

local function plain(t, op, row)
  t:send("plain", { op = op, after = row }, { key = { id = row.id } })
end

test("`types` stands in for the schema", function(t)
  plain(t, "c", { id = 1, born = -3653, price = "B8Y=", photo = "AP8Q", ms = 1769932800123,
                  secret = "s", created = "2026-02-01T08:00:00Z" })
  plain(t, "u", { id = 1, born = -3653, price = "B8Y=", cost = { scale = 1, value = "AMc=" },
                  photo = "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==" })
  t:rows("select born, price, hex(photo) as photo, secret is null as hidden, cost from plain",
         { { born = -3653 * 86400000, price = "19.90", photo = "00FF10", hidden = 1,
             cost = "19.90" } })
end)

test("no unit, scale or encoding is guessed", function(t)
  plain(t, "c", { id = 1, created = 7305 })
  plain(t, "c", { id = 2, cost = "1234" })
  plain(t, "c", { id = 3, scan = "AP8Q" })
  plain(t, "c", { id = 4, cost = "12.34" })
  t:parked { { key = "1", class = "schema" }, { key = "2", class = "schema" },
             { key = "3", class = "schema" } }
  t:rows("select cost from plain", { { cost = "12.34" } })
end)

test("a binary key is deleted and truncated", function(t)
  for _, id in ipairs { "AP8Q", "AAAA" } do
    t:send("binary", { op = "c", after = { id = id, n = 1 } }, { key = { id = id } })
  end
  t:send("binary", { op = "d" }, { key = { id = "AAAA" } })
  t:rows("select hex(id) as id from binary", { { id = "00FF10" } })
  t:send("binary", { op = "t" })
  t:rows("select * from binary", {})
end)

test("the event time can be a column", function(t)
  t:send("timed", { op = "c", after = { id = 1, at = 1801468800123456 } }, { key = 1 })
  t:expect("times", { { t = "2027-02-01T08:00:00.123Z" } })
end)
