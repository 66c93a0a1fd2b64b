-- SPDX-License-Identifier: Apache-2.0
-- A version of ../switch_parked_ambiguous.lua with another interval between ticks.
job "ambiguous" { version = 2, edition = 4 }

from "first" :to "published"

every "2h" :map(function() return { n = 0 } end):to "ticks"
