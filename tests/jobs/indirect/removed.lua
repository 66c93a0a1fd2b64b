-- SPDX-License-Identifier: Apache-2.0
job "indirect" { version = 1, edition = 4 }
require "indirect_job" { is_removed = true }
