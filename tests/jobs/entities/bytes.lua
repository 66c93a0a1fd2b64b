-- SPDX-License-Identifier: Apache-2.0
--
-- Declared bytes hold in parameters, in events without types, in the state and in a rebuild.
job "seals" { version = 1, edition = 3 }

local doc = entity "doc" { events = { Signed = { sig = "bytes", more = { "bytes?" } } },
  evolve = function(s, e) s.sig = e.data.sig or s.sig end }
doc:command "sign" { create = true, params = { sig = "bytes", note = "bytes?" },
  decide = function(c, s, ctx)
    ctx:event("Signed", { sig = c.sig, more = { c.sig }, size = #c.sig })
  end }
doc:command "verify" { params = { sig = "bytes" }, decide = function(c, s, ctx)
  if c.sig ~= s.sig then ctx:reject "forged" end
end }
doc:command "spoil" { decide = function(c, s, ctx)
  ctx:event("Signed", { sig = "not base64!", more = { "" } })
end }

doc:events() :select { "id", "data.sig", first = "data.more[1]" }
  :into(table "seen" [[ id text primary key, sig blob, first blob ]])

local SEEN = "select id, hex(sig) as sig, hex(first) as first from seen order by id"

test("a parameter is base64 or bytes", function(t)
  t:command("sign", { id = "a", sig = "/wA=" },
            { events = { { data = { sig = "/wA=", size = 2 } } } })
  t:command("sign", { id = "b", sig = bytes "abcd", note = null }, { status = 200 })
  t:rows(SEEN, { { id = "a", sig = "FF00", first = "FF00" },
                 { id = "b", sig = "61626364", first = "61626364" } })
  t:restart()
  t:command("verify", { id = "a", sig = "/wA=" }, { status = 200 })
  t:command("verify", { id = "b", sig = "YWJjZA==" }, { status = 200 })
  t:command("verify", { id = "b", sig = "/wA=" }, { status = 409, code = "forged" })
  t:rebuild()
end)

test("past events get the declared type", function(t)
  t:given("doc", "a", { { type = "Signed", data = { sig = "/wA=", more = { bytes "a" } } } })
  t:rows(SEEN, { { id = "a", sig = "FF00", first = "61" } })
  t:command("verify", { id = "a", sig = "/wA=" }, { status = 200 })
end)

test("anything else is refused", function(t)
  t:command("sign", { id = "a", sig = "not base64!" }, { status = 400 })
  t:command("sign", { id = "a", sig = 1234 }, { status = 400 })
  t:command("sign", { id = "a", sig = "" }, { status = 200 })
  t:command("spoil", { id = "a" }, { status = 500 })
  t:parked { { class = "schema" } }
end)
