-- SPDX-License-Identifier: Apache-2.0
--
-- A job that is open to end users. Processes below feature level 3 know neither option.
job "j" { version = 1, edition = 4 }
from "events" :into(table "t" [[ i integer primary key, owner text ]])
query "total" { allow = "users", params = { me = "text" }, claims = { me = "sub" },
  sql = "select count(*) as n from t where owner = :me" }
