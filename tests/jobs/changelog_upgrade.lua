-- Tests a changelog() that is added to a job that has rows.
job "changelog_upgrade" { version = 1, edition = 4 }
local users = table "users" [[ id integer primary key, mail text ]]
from "users" { changelog = true } :into(users)
users:changes():to "mails"

test("a topic that has rows needs a new version to retract them", function(t)
  t:send("users", { mail = "a" }, { key = "1" })
  t:upgrade("upgrade/changelog_same_topic.lua", { refused = "could not retract the rows of users" })
end)

test("the changelog of a new view begins with the existing rows", function(t)
  t:send("users", { mail = "a" }, { key = "1" })
  t:upgrade "upgrade/changelog_of_view.lua"
  t:expect("by_mail", { { ["$key"] = "a", id = 1 } })
  t:send("users", null, { key = "1" })
  t:expect("by_mail", { null })
end)
