-- SPDX-License-Identifier: Apache-2.0
job "waiting" { version = 1, edition = 4 }
require "waiting_job" { is_unsorted = true }
