-- Every reading is published with its temperature in Fahrenheit.
job "convert" { version = 1 }

from "bench.readings" :set { temp = "temp * 1.8 + 32" } :to "bench.readings.out"
