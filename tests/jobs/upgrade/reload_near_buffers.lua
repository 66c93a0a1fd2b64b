-- SPDX-License-Identifier: Apache-2.0
job "j" { version = 1, edition = 4 }
from "a" { time = "at" } :by "id" :where "at > 0" :sort() :to "x"
from "b" { time = "at" } :by "id" :sort() :to "y"
from "c" { time = "at" } :by "id" :aggregate { n = count() } :name "n" :into "n"
