-- SPDX-License-Identifier: Apache-2.0
-- The version of ../carried_windows.lua without a grace.
job "carried" { version = 2, edition = 4, rebuild = { carry = true } }

local input = from "in" :by "k"
input :sort() :to "sorted"
input :window { size = "10s" } :aggregate { n = count() } :final() :to "counts"
