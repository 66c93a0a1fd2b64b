-- Channel ids: a fixed id for the four hot channels, and otherwise the id in the bid's URL.
job "q21" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where  "kind == 'bid'"
  :select {
    "auction", "bidder", "price", "channel",
    channel_id = [[lower(channel) == 'apple' and '0' or lower(channel) == 'google' and '1'
                   or lower(channel) == 'facebook' and '2' or lower(channel) == 'baidu' and '3'
                   or regexp_extract(url, '(&|^)channel_id=([^&]*)', 2)]],
  }
  :where  "channel_id ~= nil"
  :to     "results"
