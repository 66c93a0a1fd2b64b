-- SPDX-License-Identifier: Apache-2.0
--
-- A job whose views need leat's functions. Below feature level 3, its database must have them.
job "j" { version = 1, edition = 4 }
from "events" :into(table "t" [[ i integer primary key, at time default 0,
                                 w decimal(30,2) default 1.5 ]])
view "days" [[ select i, date(at) as day from t ]]
view "doubled" [[ select i, w * 2 as w from t ]]
query "total" { sql = "select count(*) as n from days join doubled using (i) where w = 3" }
