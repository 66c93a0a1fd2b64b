-- Tests that in edition 3 a key is a string beside a column that is binary, and is not damaged.
-- This file must not contain the words of binary_legacy_has_words.
job "keys_as_strings" { edition = 3 }

local seals = table "seals" [[ id text primary key, mark Blob ]]

from "marks" :select { "id", mark = "unhex(mark)" } :into(seals)
from "in"
  :map(function(_, ctx)
    return { whole = ctx.key, part = ctx.key:sub(1, 4), mark = ctx.db.seals:get("a").mark }
  end)
  :to "out"

test("a part of the key is text, and the whole key stays as it is", function(t)
  t:send("marks", { id = "a", mark = "6f6b" })
  t:send("in", {}, { key = unhex("61636d65c3") })
  t:expect("out", { { whole = "YWNtZcM=", part = "acme", mark = "b2s=" } })
end)
