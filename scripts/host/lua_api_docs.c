// SPDX-License-Identifier: Apache-2.0
#include "scripts/reference_entries.h"

#include <stddef.h>

#include "runtime/base/assert.h"

// An example with an entity, whose one command has this body in `decide`, and a test of it.
#define ACCOUNT(decide, test)                                                                      \
    "local account = entity \"account\" { evolve = function(s, e) s.last = e.type end }\n"         \
    "account:command \"open\" { create = true, decide = function(c, s, ctx)\n  " decide " end }\n" \
    "account:events() :into(table \"latest\" [[ id text primary key, type text ]])\n"              \
    "test(\"opening\", function(t)\n  " test "\nend)"
#define OPENS "ctx:event \"Opened\""

// The documentation of `ctx`, the second argument of a job's Lua functions (context.c).
static const struct reference_entry context_terms[] = {
    {"ctx.key", "any", .about = "The record's key.",
     .example = ":map(function(v, ctx) return { key = ctx.key } end)"},
    {"ctx.time", "integer", .about = "The record's event time, in milliseconds.",
     .example = ":map(function(v, ctx) return { at = iso(ctx.time) } end)"},
    {"ctx.now", "integer", .about = "The wall-clock time of the commit, in milliseconds.",
     .example = ":map(function(v, ctx) return { age = ctx.now - ctx.time } end)"},
    {"ctx.topic", "string",
     .about = "The topic that the record was read from; nil for a derived record.",
     .example = ":map(function(v, ctx) return { topic = ctx.topic } end)"},
    {"ctx.partition", "integer", .about = "The partition that the record was read from.",
     .example = ":map(function(v, ctx) return { partition = ctx.partition } end)"},
    {"ctx.offset", "integer", .about = "The record's offset in its partition.",
     .example = ":map(function(v, ctx) return { offset = ctx.offset } end)"},
    {"ctx.headers", "table<string, string>", .about = "The record's headers, by name.",
     .example = ":map(function(v, ctx) return { site = ctx.headers.site } end)"},
    {"ctx:emit", "fun(v: any, options?: { key?: any })",
     .about = "Emits an additional record, with a different key if `key` is given.",
     .example = ":map(function(v, ctx)\n"
                "  for _, item in ipairs(v.items) do ctx:emit({ qty = item.qty }, { key = item.sku "
                "}) end\n"
                "end)"},
    {"ctx:retry", "fun(why?: string)",
     .about = "Fails the record with class `missing`, so that it is retried later.",
     .example = ":map(function(v, ctx)\n"
                "  return ctx.db.customers:get(v.customer) or ctx:retry \"no such customer yet\"\n"
                "end)"},
    {"ctx.state", "any",
     .about = "In `:process`: the state of the current key. Setting it to nil deletes it. Its "
              "tables may have strings and integers as keys. In a large state, a record costs "
              "only the fields that it reads or changes. However, `pairs`, sorting, copying or "
              "returning a table traverses all of it, as does any use of a table with a null "
              "field. Each commit writes a changed state in full.",
     .example = ":process { state = { sum = 0 }, on = function(v, ctx)\n"
                "  ctx.state.sum = ctx.state.sum + v.amount\n"
                "  return { sum = ctx.state.sum }\n"
                "end }"},
    {"ctx:timer", "fun(name: string, at: integer)",
     .about = "In `:process`: schedules a call of `timer` at that event time. It replaces the "
              "key's existing timer of that name.",
     .example = ":process {\n"
                "  on = function(v, ctx) ctx:timer(\"quiet\", ctx.time + dur \"2h\") end,\n"
                "  timer = function(name, ctx) return { at = iso(ctx.time) } end }"},
    {"ctx:deadline", "fun(name: string, at: integer)",
     .about = "In `:process`: schedules a call of `timer` for when the server's clock reaches that "
              "time. It replaces the key's existing timer or deadline of that name. Write the "
              "call literally as `ctx:deadline(...)`, because leat looks for it when it loads the "
              "job.",
     .example = ":process {\n"
                "  on = function(v, ctx) ctx:deadline(\"due\", ctx.time + dur \"2h\") end,\n"
                "  timer = function(name, ctx) return { at = iso(ctx.time) } end }"},
    {"ctx:cancel", "fun(name: string)",
     .about = "In `:process`: removes the key's timer or deadline of that name.",
     .example = ":process {\n"
                "  on = function(v, ctx)\n"
                "    if v.type == \"Paid\" then ctx:cancel \"due\" else ctx:timer(\"due\", "
                "ctx.time + dur \"2h\") end\n"
                "  end,\n"
                "  timer = function(name, ctx) return { unpaid = ctx.key } end }"},
    {"ctx:event", "fun(type: string, data?: table)",
     .about = "In `decide`: adds an event of the command's entity, whose id is `ctx.key`.",
     .example = ACCOUNT("ctx:event(\"Opened\", { at = ctx.time })",
                        "t:command(\"open\", {}, { events = { { type = \"Opened\" } } })")},
    {"ctx:reject", "fun(code: string, detail?: string)",
     .about = "In `decide`: ends the function, discards its events, and refuses the command.",
     .example = ACCOUNT("ctx:reject(\"closed\", \"we open at nine\")",
                        "t:command(\"open\", {}, { status = 409, code = \"closed\" })")},
    {"ctx:erase", "fun()",
     .about =
         "In `decide`: erases the entity's `personal` fields in all its events, up to the last "
         "one of this command. `leat purge` then removes the values.",
     .example = "local user = entity \"user\" { personal = { \"email\" } }\n"
                "user:command \"join\" { create = true, params = { email = \"text\" },\n"
                "  decide = function(c, s, ctx) ctx:event(\"Joined\", c) end }\n"
                "user:command \"forget\" {\n"
                "  decide = function(c, s, ctx) ctx:event \"Forgotten\"; ctx:erase() end }\n"
                "user:events() :into(table \"latest\" [[ id text primary key, type text ]])\n"
                "test(\"forgets\", function(t)\n"
                "  t:command(\"join\", { id = \"u1\", email = \"ann@example.com\" })\n"
                "  t:command(\"forget\", { id = \"u1\" }, { version = 2 })\n"
                "  t:rebuild()\n"
                "end)"},
    {"ctx.user", "string?",
     .about = "In `decide`: the caller who sent the command, if known. "
              "An end user is `Jwt:` and the claim `sub`.",
     .example = ACCOUNT("if ctx.user ~= \"ann\" then ctx:reject \"forbidden\" end",
                        "t:command(\"open\", {}, { status = 200 }, { user = \"ann\" })")},
    {"ctx.version", "integer", .about = "In `decide`: the number of events that the entity has.",
     .example = ACCOUNT("ctx:event(\"Opened\", { after = ctx.version })",
                        "t:command(\"open\", {}, { events = { { data = { after = 0 } } } })")},
    {"ctx.db", "leat.Db", .about = "The job's tables, by name.",
     .example = ":map(function(v, ctx) return ctx.db.customers:get(ctx.key) end)"},
    {"ctx.db:sql", "fun(sql: string, values?: table): table[]",
     .about = "Runs a statement on the job's tables and returns its rows.",
     .example = ":map(function(v, ctx)\n"
                "  return ctx.db:sql(\"select name from customers where id = :id\", { id = "
                "v.customer })[1]\n"
                "end)"},
    {"ctx.db.TABLE:get", "fun(key: any): table?", .about = "The row with this primary key, or nil.",
     .example =
         ":map(function(v, ctx) return { name = ctx.db.customers:get(v.customer).name } end)"},
    {"ctx.db.TABLE:insert", "fun(row: table)",
     .about = "Like the table action `insert`, with values instead of expressions.",
     .example = ":where \"type == 'Paid'\" :map(function(v, ctx)\n"
                "  ctx.db.totals:insert { customer = v.customer, amount = v.amount }\n"
                "end)"},
    {"ctx.db.TABLE:put", "fun(row: table)",
     .about = "Like the table action `put` (upsert), with values instead of expressions.",
     .example = ":map(function(v, ctx)\n"
                "  ctx.db.totals:put { customer = v.customer, amount = v.amount }\n"
                "end)"},
    {"ctx.db.TABLE:patch", "fun(key: any, columns: table)",
     .about = "Like the table action `patch`, with values instead of expressions.",
     .example = ":map(function(v, ctx)\n"
                "  ctx.db.totals:put { customer = v.customer }\n"
                "  ctx.db.totals:patch(v.customer, { amount = v.amount })\n"
                "end)"},
    {"ctx.db.TABLE:add", "fun(key: any, columns: table)",
     .about = "Like the table action `add`, with values instead of expressions.",
     .example = ":map(function(v, ctx) ctx.db.totals:add(v.customer, { amount = v.amount }) end)"},
    {"ctx.db.TABLE:delete", "fun(key: any)",
     .about = "Like the table action `delete`, with a value instead of an expression.",
     .example = ":map(function(v, ctx)\n"
                "  ctx.db.totals:put { customer = v.customer, amount = v.amount }\n"
                "  if v.type == \"Paid\" then ctx.db.totals:delete(v.customer) end\n"
                "end)"},
};

const struct reference_entry *script_context_term(int i)
{
    return (size_t)i < ARRAY_LEN(context_terms) ? &context_terms[i] : NULL;
}

// The documentation of the global helpers in a job's Lua code.
static const struct reference_entry helper_terms[] = {
    {"null", "any", .about = "JSON's null and SQL's NULL. A field that is null reads as nil.",
     .example = ":map(function(v, ctx) return { id = v.id, note = null } end)"},
    {"array", "fun(t: table): table", .about = "Marks a table as a list, even if it is empty.",
     .example = ":map(function(v, ctx) return { id = v.id, tags = array {} } end)"},
    {"with", "fun(v: any, fields: table): any",
     .about = "The record with these fields added or replaced.",
     .example = ":map(function(v, ctx) return with(v, { items = #v.items }) end)"},
    {"copy", "fun(v: any): table",
     .about = "A mutable copy of the record, as a table. A field that is null reads as nil, and "
              "stays null until it is assigned.",
     .example = ":map(function(v, ctx)\n"
                "  local t = copy(v)\n"
                "  t.items = nil\n"
                "  return t\n"
                "end)"},
    {"has", "fun(v: any, name: string): boolean",
     .about = "Whether the record has the field, even if it is null.",
     .example = ":map(function(v, ctx) return { noted = has(v, \"note\") } end)"},
    {"bytes", "fun(s: string): string",
     .about = "Marks a string as binary data. Binary fields and their parts are marked already. "
              "So are the results of `string.pack`, `unbase64` and `unhex`, and a key or header "
              "that is not UTF-8. Other strings are text, in which a truncated character becomes "
              "U+FFFD, unless they do not resemble text at all.",
     .example = ":map(function(v, ctx) return { raw = bytes(v.customer) } end)"},
    {"require", "fun(name: string): any",
     .about = "Returns the value of the module `lib/NAME.lua`. `lib` is in the job file's "
              "directory or next to that directory.",
     .example = "local money = require \"money\"\n"
                "orders:map(function(v) return { gross = money.gross(v.amount) } end) :to \"out\""},
};

const struct reference_entry *script_helper_term(int i)
{
    return (size_t)i < ARRAY_LEN(helper_terms) ? &helper_terms[i] : NULL;
}

// The documentation of the methods of `t` in a job's tests (trial_words.c, trial_expect.c).
static const struct reference_entry test_terms[] = {
    {"t:send",
     "fun(topic: string, value: any, options?: { key?: any, time?: string|integer, headers?: "
     "table, partition?: integer, raw?: boolean })",
     .about = "Sends one record and runs the job until it is done. The options are `key`, `time`, "
              "`headers`, `partition` and `raw`. With `raw = true` the value is a string that is "
              "sent byte for byte, such as JSON with exact digits or a malformed record. The clock "
              "moves forward to the record's time.",
     .example = "from \"orders\" :to \"out\"\n"
                "test(\"keeps the key\", function(t)\n"
                "  t:send(\"orders\", { id = 1 }, { key = \"ann\", time = \"12:00:10\" })\n"
                "  t:expect(\"out\", { { id = 1, [\"$key\"] = \"ann\" } })\n"
                "end)"},
    {"t:batch", "fun(f: fun())",
     .about = "Processes all records that the function sends as one batch.",
     .example = "from \"orders\" :to \"out\"\n"
                "test(\"two at once\", function(t)\n"
                "  t:batch(function() for id = 1, 2 do t:send(\"orders\", { id = id }) end end)\n"
                "  t:expect(\"out\", { { id = 1 }, { id = 2 } })\n"
                "end)"},
    {"t:advance", "fun(d: leat.Duration)",
     .about = "Advances the clock and runs whatever becomes due.",
     .example = "from \"orders\" :by \"customer\" :window { size = \"1h\" } :aggregate { n = "
                "count() } :final() :to \"out\"\n"
                "test(\"the hour closes\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:advance \"2h\"\n"
                "  t:expect(\"out\", { { n = 1 } })\n"
                "end)"},
    {"t:expect", "fun(topic: string, values: table[])",
     .about = "Compares everything published since the last call, in order. Fields that are not "
              "named are not compared. `null`, or `[\"$value\"] = null`, matches a tombstone.",
     .example = "from \"orders\" :where \"amount > 20\" :to \"out\"\n"
                "test(\"large ones pass\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:expect(\"out\", { { amount = 30 } })\n"
                "end)"},
    {"t:respond", "fun(sink: string, responses: any[])",
     .about = "Sets the next responses of an HTTP sink, after which it responds with 200. Each "
              "is a status, `\"timeout\"`, `\"refused\"`, or `{ status, body, headers, after "
              "}`. A timeout takes 15 s, and `after` delays a response.",
     .example = "from \"orders\" :http \"crm\"\n"
                "test(\"a rejected request is parked\", function(t)\n"
                "  t:respond(\"crm\", { 422 })\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:parked { { class = \"sink\" } }\n"
                "end)"},
    {"t:requests", "fun(sink: string, requests: table[])",
     .about = "Compares the deliveries that an HTTP sink has been sent since the last call, "
              "once for each id, by any of `method`, `path`, `key`, `body`, `headers`, "
              "`attempts`, `status`, `batch` and `id`. A body that is not JSON is a string, or "
              "`body_base64` if it is not UTF-8.",
     .example = "from \"orders\" :http(\"crm\", { path = \"/:customer\" })\n"
                "test(\"sends a request\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:requests(\"crm\", { { path = \"/ann\", body = { amount = 30 } } })\n"
                "end)"},
    {"t:written", "fun(sink: string, table: string, rows: table[])",
     .about = "Compares all rows of a table that the job writes with `:postgres`, by the named "
              "columns. Appended rows are in their order, and a mirror's in that of its key. "
              "The simulated server has no constraints, and copies a view at once. Its times "
              "and decimals are strings.",
     .example = "from \"orders\" :into(totals)\n"
                "totals:postgres \"bi\"\n"
                "test(\"mirrors the totals\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:written(\"bi\", \"totals\", { { customer = \"ann\", amount = 30 } })\n"
                "end)"},
    {"t:rows", "fun(sql: string, rows: table[])",
     .about = "Compares the rows of a statement, with all their columns.",
     .example = "from \"orders\" :into(totals)\n"
                "test(\"writes a row\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:rows(\"select amount from totals\", { { amount = 30 } })\n"
                "end)"},
    {"t:query",
     "fun(name: string, params: table, rows: table[], options?: { claims?: table }): string?",
     .about = "Compares the rows of a named query. Columns that are not named are not compared. "
              "With `page`, it takes `limit` and `after`, and returns the next cursor or nil. "
              "With `claims`, it runs as the end user whose token has them.",
     .example = "from \"orders\" :into(totals)\n"
                "query \"all\" { sql = \"select * from totals\" }\n"
                "test(\"lists the totals\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:query(\"all\", {}, { { customer = \"ann\" } })\n"
                "end)"},
    {"t:parked", "fun(records: table[])",
     .about = "Compares the parked records by any of `key`, `class`, `state`, `topic`, "
              "`partition`, `offset`, `tries` and `message`.",
     .example = "from \"orders\" :where \"amount > 20\" :to \"out\"\n"
                "test(\"a string is parked\", function(t)\n"
                "  t:send(\"orders\", { amount = \"many\" })\n"
                "  t:parked { { class = \"type\" } }\n"
                "end)"},
    {"t:view_errors", "fun(errors: table[])",
     .about = "Compares the errors of materialized views by any of `view`, `key` and `message`. A "
              "test fails if it ends with errors that it has not compared.",
     .example = "from \"orders\" :into(totals)\n"
                "view \"parsed\" [[ select customer, json(customer) as doc from totals ]]\n"
                "  { materialized = true, key = \"customer\" }\n"
                "test(\"a name is not JSON\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:view_errors { { view = \"parsed\" } }\n"
                "end)"},
    {"t:skipped", "fun(n: integer)",
     .about = "Compares the number of records that were skipped, such as those without a case in "
              "`:match`.",
     .example = "from \"orders\" :match \"type\" { Paid = totals:delete \"customer\" }\n"
                "test(\"other types\", function(t)\n"
                "  t:send(\"orders\", { type = \"Viewed\" })\n"
                "  t:skipped(1)\n"
                "end)"},
    {"t:late", "fun(name: string, records: table[])",
     .about = "Compares the late records of an operator. The name is its `:name`, or the topic or "
              "table that a window's `:late()` goes to. Before edition 5, it must be a window.",
     .example = "from \"orders\" :window { size = \"1h\" } :name \"hours\" :aggregate { n = "
                "count() } :into \"hourly\"\n"
                "test(\"too late\", function(t)\n"
                "  t:send(\"orders\", { id = 1 }, { key = \"ann\", time = \"12:00:00\" })\n"
                "  t:send(\"orders\", { id = 2 }, { key = \"ann\", time = \"10:00:00\" })\n"
                "  t:late(\"hours\", { { id = 2 } })\n"
                "end)"},
    {"t:stopped", "fun(pattern?: string)",
     .about = "Asserts that the job has stopped, with a reason that matches the Lua pattern.",
     .example = "job \"shop\" { errors = { park = \"stop\" } }\n"
                "from \"orders\" :where \"amount > 20\" :to \"out\"\n"
                "test(\"stops\", function(t)\n"
                "  t:send(\"orders\", { amount = \"many\" })\n"
                "  t:stopped \"amount\"\n"
                "end)"},
    {"t:restart", "fun()", .about = "Stops the job and restarts it from its stored state.",
     .example = "from \"orders\" :into(totals)\n"
                "test(\"rows stay\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:restart()\n"
                "  t:rows(\"select amount from totals\", { { amount = 30 } })\n"
                "end)"},
    {"t:retry",
     "fun(which?: { id?: integer, key?: any, class?: string, topic?: string, offset?: integer, "
     "value?: any, overwrite?: boolean, render?: boolean, behind?: boolean })",
     .about =
         "Retries the failed records that meet the conditions, as `leat dlq retry` does. `value` "
         "replaces their value first, and `overwrite` applies them even over later writes. "
         "`render` and `behind` are the options of that command for HTTP deliveries.",
     .example = "from \"orders\" :into(totals)\n"
                "test(\"an edited record runs\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = \"many\" })\n"
                "  t:retry { value = { customer = \"ann\", amount = 30 } }\n"
                "  t:rows(\"select amount from totals\", { { amount = 30 } })\n"
                "end)"},
    {"t:skip",
     "fun(which?: { id?: integer, key?: any, class?: string, topic?: string, offset?: integer })",
     .about = "Skips the failed records that meet the conditions, as `leat dlq skip` does.",
     .example = "from \"orders\" :into(totals)\n"
                "test(\"the next record of the row runs\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = \"many\" })\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:skip()\n"
                "  t:rows(\"select amount from totals\", { { amount = 30 } })\n"
                "end)"},
    {"t:given", "fun(entity: string, id: string, events: { type: string, data?: table }[])",
     .about = "Adds events to an entity's past, without a command.",
     .example = ACCOUNT(OPENS, "t:given(\"account\", \"a1\", { { type = \"Opened\" } })\n"
                               "  t:command(\"open\", { id = \"a1\" }, { status = 409 })")},
    {"t:command",
     "fun(name: string, params?: table, result?: table, options?: { version?: integer|string, "
     "key?: string, user?: string, claims?: table }): table",
     .about = "Sends a command, compares its result, and returns it. `params.id` is the entity's "
              "id. The result has `status`, which must be 200 unless it is given, and `code`, "
              "`detail`, `id`, `version` and `events`. The options are the expected version, the "
              "idempotency key, and the caller or the claims of an end user's token.",
     .example = ACCOUNT(OPENS, "t:command(\"open\", { id = \"a1\" }, { version = 1 })")},
    {"t:rebuild", "fun(file?: string)",
     .about = "Builds a new version of the job from what the test has sent, and compares the "
              "tables that both versions have. Entities are computed from their events, and after "
              "`ctx:erase()` also without the erased values. Without a "
              "file, the job's own is used. The test continues with the running version.",
     .example = ACCOUNT(OPENS, "t:command(\"open\", { id = \"a1\" })\n  t:rebuild()")},
    {"t:deploy",
     "fun(file: string, options?: { accept?: boolean, asks?: string, recompute?: boolean, "
     "from_now?: boolean }): table",
     .about =
         "Deploys an edit of a job without `version`, as `leat deploy` does, and continues the "
         "test with it. A `file` with a line break is the code itself. A question fails the test, "
         "unless `accept` is true. With `asks`, there must be a question that matches that "
         "pattern, and the old code keeps running. The result has the `method`, the lines of the "
         "`effects`, and the `questions`, each with a `code` and a `message`. Its `pending` and "
         "`stale_outputs` are those of `t:switch`. While a new version is built, the job's "
         "databases are in `$TMPDIR`. A test cannot build one for a job with shards.",
     .example =
         "from \"orders\" :into(totals)\n"
         "test(\"rows are recomputed\", function(t)\n"
         "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
         "  local done = t:deploy [=[job \"example\" { edition = 5 }\n"
         "    local totals = table \"totals\" [[ customer text primary key, amount integer ]]\n"
         "    from \"orders\" :set { amount = \"2 * amount\" } :into(totals)]=]\n"
         "  assert(done.method == \"carry\")\n"
         "  t:rows(\"select amount from totals\", { { amount = 60 } })\n"
         "end)"},
    {"t:upgrade",
     "fun(file: string, options?: { from_now?: boolean, drop?: boolean, refused?: string })",
     .about = "Applies another job file to the running job. `from_now` corresponds to `--from-now` "
              "and `drop` to `--yes`. With `refused`, the change must be refused with a reason "
              "that matches that pattern. The file is searched for in the test's directory, its "
              "parent, and the working directory.",
     .example = "from \"orders\" :into(totals)\n"
                "test(\"rows stay\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:upgrade \"next.lua\"\n"
                "  t:rows(\"select amount from totals\", { { amount = 30 } })\n"
                "end)"},
    {"t:switch",
     "fun(file: string, options?: { accept?: boolean, held?: string }): string?, string[], table",
     .about =
         "Deploys a job file with another `version`, as `leat switch` does, and continues the "
         "test with it. If the switch is held, the test fails, unless `accept` is true. With "
         "`held`, it must be held for a reason that matches that pattern, and the old version "
         "keeps running. Returns the objections as a string, or nil; a list of their codes; and "
         "their details. There, `pending` counts the `lost`, `suppressed` and `uncertain` "
         "items of each kind that has any, such as `timers`, and `stale_outputs` lists the "
         "topics and sinks that cannot be corrected.",
     .example = "from \"orders\" :into(totals)\n"
                "test(\"rows are rebuilt\", function(t)\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:switch \"v2.lua\"\n"
                "  t:rows(\"select amount from totals\", { { amount = 30 } })\n"
                "end)"},
    {"t:rollback",
     "fun(options?: { accept?: boolean, held?: string, asks?: string }): any, string[], table",
     .about =
         "Returns to the version that ran before `t:switch`, as `leat rollback` does. The "
         "options and the results are those of `t:switch`. In a job without `version`, it undoes "
         "the last `t:deploy`, and has the result and the options `accept` and `asks` of that.",
     .example = "from \"orders\" :into(totals)\n"
                "test(\"the old version catches up\", function(t)\n"
                "  t:switch \"v2.lua\"\n"
                "  t:send(\"orders\", { customer = \"ann\", amount = 30 })\n"
                "  t:rollback()\n"
                "  t:rows(\"select amount from totals\", { { amount = 30 } })\n"
                "end)"},
};

const struct reference_entry *script_test_term(int i)
{
    return (size_t)i < ARRAY_LEN(test_terms) ? &test_terms[i] : NULL;
}
