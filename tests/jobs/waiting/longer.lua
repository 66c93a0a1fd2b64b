-- SPDX-License-Identifier: Apache-2.0
job "waiting" { version = 2, edition = 4 }
require "waiting_job" { grace = "1m", within = "1m", wait = "1m", sorts = true,
                        pings = "at ~= 20000" }
