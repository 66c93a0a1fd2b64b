-- Sends one seller's offers to that seller, who must not learn of the others.
job "listings" { version = 1, edition = 4 }

from "offers" { changelog = true } :where "seller == 'ann'"
  :http("partner", { path = "/offers/:$key" })
