-- SPDX-License-Identifier: Apache-2.0
job "idle" { version = 2, edition = 4 }
from "in" { idle = "5s" } :by "id" :window { size = "10s" } :aggregate { n = count() } :final()
  :into(table "closed" "id text primary key, n integer")
