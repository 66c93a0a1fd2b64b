job "changelog_upgrade" { version = 1, edition = 4 }
local users = table "users" [[ id integer primary key, mail text ]]
from "users" { changelog = true } :into(users)
users:changes():to "mails"
view "people" [[ select id, mail from users ]] { materialized = true, key = "id" }
  :changelog():to("by_mail", { key = "mail" })
