-- SPDX-License-Identifier: Apache-2.0
job "regions" { version = 2, edition = 4 }

from "orders" :where "amount >= 100" :to("large.*", { route = "region" })
