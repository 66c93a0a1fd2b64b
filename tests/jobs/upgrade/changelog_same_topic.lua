job "changelog_upgrade" { version = 1, edition = 4 }
local users = table "users" [[ id integer primary key, mail text ]]
from "users" { changelog = true } :into(users)
users:changelog():where "id > 0" :to "mails"
