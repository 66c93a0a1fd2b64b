-- SPDX-License-Identifier: Apache-2.0
job "split_sorted" { version = 2, edition = 4 }

local sorted, direct = from "in" :split "n > 0"
sorted:sort():to "sorted"
direct:to "direct"
