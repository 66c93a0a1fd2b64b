-- SPDX-License-Identifier: Apache-2.0
--
-- A job with shards. Processes below feature level 3 refuse its `by`, and also its view.
job "s" { version = 1, edition = 4 }
from "keyed" :by("owner", "$partition") :aggregate({ n = count() }, { ttl = "1d" }) :into "parts"
view "counts" [[ select owner, sum(n) as n from parts group by owner ]] { materialized = true }
query "total" { sql = "select n from counts", merge = "select sum(n) as n from rows" }
