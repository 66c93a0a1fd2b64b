-- Every record is published as it came.
job "copy" { version = 1 }

from "bench.readings" { format = "bytes" } :to "bench.readings.out"
