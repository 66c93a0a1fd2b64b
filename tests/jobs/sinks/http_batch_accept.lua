-- A status in `accept` completes a record only if that record was sent alone.
job "contacts" { edition = 4 }
from "people" :http("crm", { batch = 4, accept = { 409 } })

test("the new records of a batch with a duplicate arrive", function(t)
  t:respond("crm", { 409, 200, 409, 409 })
  t:batch(function()
    for n = 1, 4 do t:send("people", { n = n }, { key = "ann" }) end
  end)
  t:requests("crm", { { status = 200 }, { status = 200 }, { status = 409 }, { status = 200 } })
end)
