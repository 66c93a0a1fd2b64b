-- SPDX-License-Identifier: Apache-2.0
job "waiting" { version = 2, edition = 4 }
require "waiting_job" { size = "1m" }
