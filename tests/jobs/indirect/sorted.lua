-- SPDX-License-Identifier: Apache-2.0
job "indirect" { version = 2, edition = 4 }
require "indirect_job" { is_sorted = true }
