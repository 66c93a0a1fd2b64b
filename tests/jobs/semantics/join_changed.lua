-- Tests an interval join whose watermark moves back, because the changed job reads a new topic.
job "join-changed" { version = 1 }

local timed = { time = "t", idle = false }
from("left", timed) :by "k"
  :join(from("right", timed) :by "k", { as = "r", within = { "0s", "1s" }, kind = "left" })
  :to "out"

local t0 = 1767225000000
local function send(t, topic, k, s) t:send(topic, { k = k, t = t0 + s * 1000 }) end

local function expire_two_and_upgrade(t)
  send(t, "left", "a", 0)
  send(t, "left", "b", 5)
  send(t, "left", "waiting", 20)
  send(t, "right", "x", 4)
  t:expect("out", { { k = "a" } })
  send(t, "right", "x", 10)
  t:expect("out", { { k = "b" } })
  t:upgrade("changed/join.lua", { from_now = true, drop = true })
end

test("an expired record is not emitted again", function(t)
  expire_two_and_upgrade(t)
  send(t, "other", "x", 1)
  t:restart()
  send(t, "left", "x", 40)
  send(t, "other", "x", 30)
  t:expect("out", { { k = "waiting" } })
end)

test("an expired record matches nothing, and an older one that arrives now is kept", function(t)
  expire_two_and_upgrade(t)
  send(t, "other", "b", 5)
  t:expect("out", {})
  send(t, "left", "older", 6)
  t:restart()
  send(t, "other", "older", 6)
  t:expect("out", { { k = "older", r = { k = "older" } } })
end)
