-- A saga in a job of its own. It sends an invoice for each order, and later charges a fee for a
-- bank transfer, or sends a statement for a payment on credit. Nothing cancels these deadlines, and
-- the commands have no idempotency keys, so each step that is lost or repeated shows.
job "billing" { version = 1, edition = 4 }

local function bill(ctx, item)
  return { command = "bill", id = ctx.state.account, params = { order = ctx.key, item = item } }
end

from "orders.events" :where "type == 'Placed'" :by "id" :process {
  on = function(e, ctx)
    ctx.state.account = e.data.account
    ctx:emit(bill(ctx, "invoice"))
    if e.data.by_transfer then
      ctx:deadline("fee", ctx.time + dur "300ms")
    else
      ctx:deadline("statement", ctx.time + dur "55d")
    end
  end,
  timer = function(name, ctx) return bill(ctx, name == "fee" and "fee" or "statement") end,
} :name "bills" :to "orders.commands"
