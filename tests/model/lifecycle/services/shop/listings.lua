-- Sends one seller's offers to that seller, who must not learn of the others.
job "listings" { version = 1, edition = 4, commit = { delay = "500ms" } }

from "offers" { changelog = true } :where "seller == 'ann'"
  :http("partner", { path = "/offers/:$key" })
