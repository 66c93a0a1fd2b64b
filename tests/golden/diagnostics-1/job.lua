-- SPDX-License-Identifier: Apache-2.0
-- The job of the file `diagnostics` beside it. Nothing reads its second stream.
job "j" { version = 1, edition = 4 }
from "in" :to "out"
from "other"
