-- Tests that in edition 3 a key stays a string in a field and in state, beside a binary column.
-- This file must not contain the words of binary_legacy_has_words.
job "keys_in_fields" { edition = 3 }

local seals = table "seals" [[ id text primary key, mark Blob ]]
from "marks" :select { "id", mark = "unhex(mark)" } :into(seals)

local keyed = from "in" :set { k = "$key" } :select { sender = "k" }
keyed:map(function(v) return { kind = type(v.sender), part = v.sender:sub(2) .. "!" } end)
  :to "plain"
keyed:map(function(v, ctx)
  return { part = v.sender:sub(2), mark = ctx.db.seals:get("a").mark }
end):to "mixed"
keyed:process { on = function(_, ctx)
  local before = ctx.state.last
  ctx.state.last = ctx.key
  return before and { part = before:sub(2), mark = ctx.db.seals:get("a").mark }
end }:to "stored"

test("a part of the key is text, and the column is binary", function(t)
  t:send("marks", { id = "a", mark = "6f6b" })
  t:send("in", {}, { key = "\xffab" })
  t:send("in", {}, { key = "\xffab" })
  t:expect("plain", { { kind = "string", part = "ab!" }, { kind = "string", part = "ab!" } })
  t:expect("mixed", { { part = "ab", mark = "b2s=" }, { part = "ab", mark = "b2s=" } })
  t:expect("stored", { { part = "ab", mark = "b2s=" } })
end)
