-- SPDX-License-Identifier: Apache-2.0
job "indirect" { version = 2, edition = 4 }
require "indirect_job" { grace = "1m", is_fixed = true }
