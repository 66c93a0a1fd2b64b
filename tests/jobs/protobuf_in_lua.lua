-- Tests that binary fields stay binary in Lua if only a .proto file says that the job has any.
job "protobuf_in_lua" {}

local PARCEL = { proto = "parcels-value.proto" }

from("parcels", PARCEL)
  :map(function(v) return { seal = v.seal, scans = { v.seal:sub(1, 4) } } end)
  :to("copies", PARCEL)

test("binary data that looks like base64 is not decoded", function(t)
  t:send("parcels", { seal = "abcdefgh" })
  t:expect("copies", { { seal = "abcdefgh", scans = { "abcd" } } })
end)
