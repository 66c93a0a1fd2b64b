-- SPDX-License-Identifier: Apache-2.0
--
-- A job of edition 5, which a process at feature level 2 may not know. Its page size needs only level 2.
job "j" { version = 1, edition = 5, page_size = "4KiB" }
local events = from "events"
events :into(table "t" [[ i integer primary key ]])
events :to "copies"
view "v" [[ select i % 7 as k, count(*) as n from t group by 1 ]] { materialized = true, key = "k" }
query "total" { sql = "select coalesce(sum(n), 0) as n from v" }
