-- Tests that an edit of a parked message keeps the fields that the job's schema lacks.
job "protobuf_edits" {}

local function checked(v)
  assert(v.id ~= "bad", "a bad id")
  return copy(v)
end

local OLD, NEW = { proto = "old_parcels-value.proto" }, { proto = "parcels-value.proto" }

from("plain", OLD) :map(checked) :to("out", NEW)
from("framed", { schema = "old_parcels-value" }) :map(checked) :to("out", NEW)
from("late", OLD) :by "id" :window { size = "1m" } :aggregate { seal = last "seal" } :final()
  :select { "id", "seal" } :map(checked) :to("out", NEW)

-- { id = "bad", seal = "s", label = { code = "c" }, van = "v" }
local MESSAGE = "\x0a\x03bad\x12\x01s\x1a\x03\x0a\x01c\x32\x01v"
-- earlier = { { code = "1", note = "a" }, { code = "2", note = "b" } }
local EARLIER = "\x3a\x06\x0a\x011\x12\x01a\x3a\x06\x0a\x012\x12\x01b"

test("unknown fields survive an edit, at any depth", function(t)
  for topic, prefix in pairs { plain = "", framed = "\0\0\0\0\0\0" } do
    t:send(topic, prefix .. MESSAGE, { raw = true })
    t:retry { value = { id = "good", seal = "abcd", label = { note = "n" } } }
    t:expect("out", { { id = "good", seal = "abcd", label = { code = "c" }, van = "v" } })
  end
end)

test("elements of a list keep theirs when they are changed, moved or removed", function(t)
  for _, case in ipairs {
    { { { note = "x" }, { note = "b" } }, { { code = "1", note = "x" }, { code = "2" } } },
    { { { note = "b" }, { note = "a" } }, { { code = "2" }, { code = "1" } } },
    { { { note = "b" } }, { { code = "2" } } },
  } do
    t:send("plain", MESSAGE .. EARLIER, { raw = true })
    t:retry { value = { id = "good", earlier = case[1] } }
    t:expect("out", { { earlier = case[2] } })
  end
end)

test("bytes stay bytes in an edit of a window's result", function(t)
  t:send("late", MESSAGE, { raw = true })
  t:advance "1h"
  t:retry { value = { id = "good", seal = "YWJjZA==" } }
  t:expect("out", { { id = "good", seal = "abcd" } })
end)
