-- windows.lua with windows of an hour, so that every device has an open group.
job "windows_1h" { version = 1 }

local fahrenheit = "temp * 1.8 + 32"

from "readings" { time = "ts" }
  :where "status ~= 'fault'"
  :by "device"
  :window { size = "1h" }
  :aggregate { n = count(), total = sum(fahrenheit), low = min(fahrenheit), high = max(fahrenheit) }
  :into "results"
