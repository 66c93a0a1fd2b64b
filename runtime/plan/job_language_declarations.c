// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/job_language_declarations.h"

#include "runtime/base/limits.h"

#define DECLARATION(text, on, result)                                                              \
    .name = (text), .after = PLACE_##on, .returns = PLACE_##result, .no_node = true
// A line of Lua that declares the table used in the documentation examples below.
#define SEEN "local seen = table \"seen\" [[ id integer primary key, customer text, at time ]]\n"

// --- the job ---

static const char *const park_names[] = {
    [PARK_KEY] = "key", [PARK_RECORD] = "record", [PARK_STOP] = "stop", NULL};
static const char *const output_names[] = {[false] = "publish", [true] = "mute", NULL};

static const struct setting retry_settings[] = {
    {.name = "wait",
     .kind = SETTING_DURATION,
     .value = {0, sizeof(int64_t)},
     .flags = SETTING_DERIVED},
    {0},
};

static const struct setting errors_settings[] = {
    {SETTING_ARRAY("retry", LIST, struct plan_errors, retry_ms, n_retry), .flags = SETTING_BY_LUA,
     .rows = retry_settings, .element_size = sizeof(int64_t), .type = "leat.Duration[]",
     .about = "The delays between retries of a record that failed with class `missing`. The "
              "default is 1s, 10s, 1m and 10m.",
     .example = "job \"shop\" { errors = { retry = { \"5s\", \"1m\" } } }"},
    {SETTING("park", CHOICE, struct plan_errors, park),
     .given = SETTING_PLACE(struct plan_errors, park_all), .choices = park_names,
     .about =
         "What a failed record blocks: later records that use its key, state or rows; only itself; "
         "or the whole job. The default is the first.",
     .example = "job \"shop\" { errors = { park = \"record\" } }"},
    {SETTING("hold_constant_keys", FLAG, struct plan_errors, hold_constant_keys),
     .given = SETTING_PLACE(struct plan_errors, chooses_constant_keys),
     .about = "Whether a failed record also holds a row or group with a constant key, such as a "
              "counter, and so blocks all later records that use it. It needs edition 4.",
     .example = "job \"shop\" { edition = 4, errors = { hold_constant_keys = true } }"},
    {SETTING("dead", TEXT, struct plan_errors, dead), .flags = SETTING_BY_LUA,
     .about = "The dead-letter topic for records that have failed permanently.",
     .example = "job \"shop\" { errors = { dead = \"shop.dead\" } }"},
    {SETTING("limit", INTEGER, struct plan_errors, limit), .flags = SETTING_POSITIVE,
     .fallback = PARKED_MAX_DEFAULT, .given = SETTING_PLACE(struct plan_errors, chooses_limit),
     .about = "The number of parked records at which the job stops. Parked deliveries of sinks "
              "count only if the job sets it.",
     .example = "job \"shop\" { errors = { limit = 100 } }"},
    SETTING_LINE(struct plan_errors),
    {0},
};

static const struct setting commit_settings[] = {
    {SETTING("records", INTEGER, struct plan_commit, records), .flags = SETTING_POSITIVE,
     .about = "The maximum number of records per commit. The default is 100,000, and up to ten "
              "times as many while the job lags and its commits are slow.",
     .example = "job \"shop\" { commit = { records = 1000 } }"},
    {SETTING("bytes", INTEGER, struct plan_commit, bytes), .flags = SETTING_POSITIVE,
     .fallback = STEP_OUTPUT_BYTES_MAX,
     .about = "The number of output bytes after which the job commits. Rows of tables do not "
              "count, and a small share of the memory budget lowers it.",
     .example = "job \"shop\" { commit = { bytes = 65536 } }"},
    {SETTING("every", DURATION, struct plan_commit, every_ms), .fallback = STEP_MS_MAX,
     .about = "How long the job works before it commits; longer while commits are slow.",
     .example = "job \"shop\" { commit = { every = \"20ms\" } }"},
    {SETTING("delay", DURATION, struct plan_commit, delay_ms), .fallback = -1,
     .about = "How long records that arrive steadily may wait, so that they share a commit. The "
              "default is 100 ms, or 0 for a job with outputs, entities or a shorter `every`. It "
              "can be a minute at most, and leat shortens it to half of the smallest `idle` of "
              "the job's sources.",
     .example = "job \"shop\" { commit = { delay = \"1s\" } }"},
    {0},
};

static const struct setting rebuild_settings[] = {
    {SETTING("outputs", CHOICE, struct plan_rebuild, mute), .choices = output_names,
     .fallback = true,
     .about = "`\"publish\"` lets a new version republish what the previous version has published. "
              "Otherwise it runs in shadow mode until the switchover. It needs a `version`.",
     .example = "job \"shop\" { version = 2, rebuild = { outputs = \"publish\" } }"},
    {SETTING("keep", DURATION, struct plan_rebuild, keep_ms),
     .fallback = INT64_C(7) * 24 * 3600 * 1000,
     .about = "How long a version's database is kept for `leat rollback` after a switchover. Then "
              "it is deleted.",
     .example = "job \"shop\" { edition = 5, rebuild = { keep = \"1d\" } }"},
    {SETTING("carry", FLAG, struct plan_rebuild, carry),
     .about =
         "State migration: a new version copies unchanged tables and state, and the parked "
         "records, from the previous version instead of recomputing them. It needs a `version`.",
     .example = "job \"shop\" { version = 2, rebuild = { carry = true } }"},
    {0},
};

static const char *const partitioner_names[] = {"murmur2", "crc32", NULL};
static const char *const promise_names[] = {"checked", "by key", NULL};
static const char *const page_size_names[] = {"auto", "2KiB", "4KiB", NULL};

static const struct setting job_settings[] = {
    {SETTING("name", TEXT, struct plan, job), .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .about = "Up to 100 of the characters a-z, 0-9, `.`, `_` and `-`, not beginning with a dot."},
    {SETTING("version", INTEGER, struct plan, version), .flags = SETTING_BY_LUA, .fallback = 1,
     .about = "Without it, a job of edition 5 is numbered by the server, and `leat deploy` "
              "recomputes what an edit reaches. With it, you raise it to build the job again from "
              "the start of the inputs, in its own database.",
     .example = "job \"shop\" { edition = 5, version = 2 }"},
    {SETTING("edition", INTEGER, struct plan, edition), .flags = SETTING_BY_LUA,
     .about = "The edition of the job language, from 2 to 5. Without it, a job keeps the edition "
              "of its stored data, and a new job gets 3 or the server's default.",
     .example = "job \"shop\" { edition = 5 }"},
    {SETTING("errors", PART, struct plan, errors), .rows = errors_settings,
     .about = "How failed records are handled.",
     .example = "job \"shop\" { errors = { park = \"record\", limit = 100 } }"},
    {SETTING("commit", PART, struct plan, commit), .rows = commit_settings,
     .about = "Limits on the work in one commit.",
     .example = "job \"shop\" { commit = { records = 1000, every = \"20ms\" } }"},
    {SETTING("rebuild", PART, struct plan, rebuild), .rows = rebuild_settings,
     .about = "How a new version is built, and how long the previous one is kept.",
     .example = "job \"shop\" { edition = 5, rebuild = { keep = \"1d\" } }"},
    {SETTING("partitioner", CHOICE, struct plan, crc32_keys), .choices = partitioner_names,
     .about = "With shards: the hash by which the producers of all inputs choose partitions. Java "
              "and leat use murmur2, and librdkafka uses CRC32 by default.",
     .example = "job \"shop\" { partitioner = \"crc32\" }"},
    {SETTING("shards", CHOICE, struct plan, rows_by_key), .choices = promise_names,
     .about = "`\"by key\"` promises that a record reads and writes only table rows of its own "
              "key, which lets a job that writes tables run with `--shards`.",
     .example = "job \"shop\" { shards = \"by key\" }"},
    {SETTING("page_size", CHOICE, struct plan, page_size), .choices = page_size_names,
     .flags = SETTING_WHEN | SETTING_UNSTORED,
     .about = "The page size of a new version's database. Small pages halve the writes of "
              "steady traffic. Large ones suit rows of more than 450 bytes, and disks on which "
              "a power cut can destroy a whole sector of 4 KiB. `\"auto\"` chooses 2 KiB for a "
              "job with only narrow tables and no other state.",
     .example = "job \"shop\" { page_size = \"4KiB\" }"},
    {0},
};

const struct word declaration_job = {
    DECLARATION("job", FILE, FILE),
    .about = "Names the job. A file declares exactly one. In edition 5, the server numbers its "
             "versions, unless it declares `version`.",
    .example = "job \"shop\" { edition = 5 }",
    .settings = job_settings,
    .size = sizeof(struct plan),
};

static const struct setting param_settings[] = {
    {SPELLING("name"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED, .type = "string",
     .about = "The name in `-p NAME=VALUE`."},
    {SPELLING("default"), .flags = SETTING_ARGUMENT, .type = "any",
     .about = "The default value; a given value is converted to its type. Without a default, the "
              "parameter is required and is a string.",
     .example = ":where(\"customer == ?\", param(\"who\", \"bob\"))"},
    {0},
};

static const struct word declaration_param = {
    DECLARATION("param", FILE, FILE),
    .about = "Returns a value that can be given when the job is started.",
    .example = ":where(\"amount > ?\", param(\"least\", 50))",
    .settings = param_settings,
};

static const struct setting schema_settings[] = {
    {SPELLING("name"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED, .type = "string",
     .about = "The name by which messages refer to the schema."},
    {SPELLING("fields"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED, .type = "table",
     .about = "A type for each field: a name such as `\"text\"`, `\"text?\"` if it may be missing, "
              "`{ \"text\" }` for a list, `{ name = \"text\" }` for an object, or another schema."},
    {0},
};

static const struct word declaration_schema = {
    DECLARATION("schema", FILE, FILE),
    .about = "Declares the shape of records, for `from` and `:to`. With the schemas that it "
             "contains, it may be 100 levels deep. All uses of inline schemas in a job may have "
             "250,000 fields together.",
    .example = "local priced = schema \"priced\" { id = \"integer\", amount = \"decimal(9,2)\", "
               "note = \"text?\" }\n"
               "from \"orders\" { schema = priced } :select { \"id\", \"amount\" } :to \"out\"",
    .settings = schema_settings,
};

static const struct setting test_settings[] = {
    {SPELLING("name"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED, .type = "string",
     .about = "What the test checks."},
    {SPELLING("f"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED, .type = "fun(t: leat.Test)",
     .about = "Sends records and checks the job's results."},
    {0},
};

static const struct word declaration_test = {
    DECLARATION("test", FILE, FILE),
    .about = "Declares a test for `leat test`, which runs it on a fresh job.",
    .example = "from \"orders\" :to \"out\"\n"
               "test(\"passes records on\", function(t)\n"
               "  t:send(\"orders\", { id = 1 })\n"
               "  t:expect(\"out\", { { id = 1 } })\n"
               "end)",
    .settings = test_settings,
};

// --- tables, views and queries ---

static const struct setting index_settings[] = {
    {SETTING("sql", TEXT, struct plan_index, sql), .flags = SETTING_DERIVED},
    SETTING_LINE(struct plan_index),
    {0},
};

static const struct setting key_column_settings[] = {
    {SETTING("name", TEXT, struct plan_key_column, name), .flags = SETTING_DERIVED},
    {0},
};

static const struct setting search_column_settings[] = {
    {SETTING("name", TEXT, struct plan_search_column, name), .flags = SETTING_DERIVED},
    {0},
};

// The settings that a job cannot write for a table are those of a materialized view.
#define OF_VIEW (SETTING_DERIVED | SETTING_UNSTORED)

static const struct setting table_settings[] = {
    {SETTING("name", TEXT, struct plan_table, name), .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .about = "Letters, digits and `_`, not beginning with `_leat` or `sqlite_`."},
    {SETTING("columns", TEXT, struct plan_table, body),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED, .stored = "body",
     .about = "The text between the parentheses of the table's `CREATE TABLE`."},
    {SETTING_ARRAY("index", LIST, struct plan_table, indexes, n_indexes), .flags = SETTING_BY_LUA,
     .rows = index_settings, .element_size = sizeof(struct plan_index), .stored = "indexes",
     .type = "string[]", .about = "The columns of each index, which a `where` clause may follow.",
     .example = SEEN "  { index = { \"customer, at desc\" } }\n"
                     "orders:into(seen)"},
    {SETTING("ttl", TEXT, struct plan_table, ttl), .flags = SETTING_WHEN,
     .about = "Deletes each row this long after the time in one of its columns.",
     .example = SEEN "  { ttl = \"90d after at\" }\n"
                     "orders:into(seen)"},
    {SETTING("history", TEXT, struct plan_table, history), .flags = SETTING_BY_LUA,
     .type = "leat.Duration",
     .about = "How long the earlier versions of rows are kept, for a `:join` with `at`.",
     .example = SEEN "  { history = \"30d\" }\n"
                     "orders:into(seen)"},
    {SETTING("without_rowid", FLAG, struct plan_table, without_rowid),
     .about =
         "Stores a table whose key is one integer as SQLite's `WITHOUT ROWID`. Tables with any "
         "other key are always stored that way.",
     .example = SEEN "  { without_rowid = true }\n"
                     "orders:into(seen)"},
    {SETTING("dropped", TEXT, struct plan_table, dropped),
     .flags = SETTING_DERIVED | SETTING_WHEN | SETTING_UNSTORED},
    {SETTING("select", TEXT, struct plan_table, select), .flags = OF_VIEW},
    {SETTING_ARRAY("key", LIST, struct plan_table, key, n_key), .flags = OF_VIEW,
     .rows = key_column_settings, .element_size = sizeof(struct plan_key_column)},
    {SETTING("full_scan", FLAG, struct plan_table, full_scan), .flags = OF_VIEW},
    {SETTING_ARRAY("search", LIST, struct plan_table, search, n_search), .flags = SETTING_BY_LUA,
     .rows = search_column_settings, .element_size = sizeof(struct plan_search_column),
     .type = "string|string[]",
     .about = "The text columns of a full-text index, which queries read with `search()`.",
     .example = SEEN "  { search = { \"customer\" } }\n"
                     "orders:into(seen)"},
    SETTING_LINE(struct plan_table),
    {0},
};

const struct word declaration_table = {
    DECLARATION("table", FILE, TABLE), .about = "Declares a table in the job's SQLite database.",
    .example = SEEN "orders:into(seen)", .settings = table_settings,
    .size = sizeof(struct plan_table)};

// The start of an example of a materialized view.
#define BUYERS                                                                                     \
    SEEN "orders:into(seen)\n"                                                                     \
         "view \"buyers\" [[ select customer, count(*) as n from seen group by customer ]]\n"

static const struct setting view_settings[] = {
    {SETTING("name", TEXT, struct plan_view, name), .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .about = "The name of the view in SQL."},
    {SETTING("sql", TEXT, struct plan_view, sql), .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .about = "The `select` statement."},
    {SPELLING("materialized"), .type = "boolean",
     .about = "Stores the view's rows, and updates them incrementally in each commit. The view is "
              "then a read-only table, also for `:join`, `:changes()` and `ctx.db`.",
     .example = BUYERS "  { materialized = true, key = \"customer\" }"},
    {SPELLING("key"), .type = "string|string[]",
     .about = "The columns that identify a row of a materialized view. Required to publish, "
              "mirror or look up a view that can have several rows.",
     .example = BUYERS "  { materialized = true, key = { \"customer\" } }"},
    {SPELLING("index"), .type = "string[]",
     .about = "The indexes of a materialized view, written as for a table.",
     .example = BUYERS "  { materialized = true, key = \"customer\", index = { \"n desc\" } }"},
    {SPELLING("full_scan"), .type = "boolean",
     .about = "Permits a materialized view in which one change can require reading a whole table.",
     .example = SEEN "orders:into(seen)\n"
                     "view \"newest\" [[ select id from seen where at = (select max(at) from "
                     "seen) ]]\n"
                     "  { materialized = true, key = \"id\", full_scan = true }"},
    {SPELLING("search"), .type = "string|string[]",
     .about = "The text columns of a materialized view's full-text index, as for a table.",
     .example = BUYERS "  { materialized = true, key = \"customer\", search = { \"customer\" } }"},
    SETTING_LINE(struct plan_view),
    {0},
};

const struct word declaration_view = {
    DECLARATION("view", FILE, TABLE),
    .about = "Declares an SQL view over the job's tables, or a materialized view.",
    .example = "orders:into(totals)\n"
               "view \"large\" [[ select customer from totals where amount > 50 ]]",
    .settings = view_settings,
    .size = sizeof(struct plan_view),
};

static const struct setting query_param_settings[] = {
    {SETTING("name", TEXT, struct plan_param, name), .flags = SETTING_DERIVED},
    {SETTING("type", TEXT, struct plan_param, type), .flags = SETTING_DERIVED},
    {SETTING("fallback", VALUE, struct plan_param, fallback), .flags = SETTING_DERIVED},
    {SETTING("nullable", FLAG, struct plan_param, nullable), .flags = SETTING_DERIVED},
    SETTING_LINE(struct plan_param),
    {0},
};

// An element of plan_query.json.
struct json_column {
    const char *name;
};

static const struct setting json_column_settings[] = {
    {SETTING("name", TEXT, struct json_column, name), .flags = SETTING_DERIVED},
    {0},
};

static const struct setting query_settings[] = {
    {SETTING("name", TEXT, struct plan_query, name), .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .about = "The name for `leat query` and in the route `/q/JOB/NAME`."},
    {SETTING("sql", TEXT, struct plan_query, sql), .flags = SETTING_REQUIRED,
     .about = "The `select` statement, in which `:name` is a parameter. `search('TABLE', TEXT)` "
              "gives the rows that have all words of the text, with a `rank` and an `excerpt`."},
    {SETTING_ARRAY("params", LIST, struct plan_query, params, n_params), .flags = SETTING_BY_LUA,
     .rows = query_param_settings, .element_size = sizeof(struct plan_param),
     .type = "table<string, string>",
     .about = "The type of each parameter: `\"text\"`, `\"time?\"` if it is optional, `\"integer = "
              "10\"` with a default.",
     .example = "query \"above\" { params = { least = \"integer = 50\" },\n"
                "  sql = \"select * from totals where amount > :least\" }"},
    {SETTING("path", TEXT, struct plan_query, path),
     .about = "An additional route for the query, in which `:name` is a parameter.",
     .example = "query \"total\" { path = \"/totals/:who\", params = { who = \"text = ann\" },\n"
                "  sql = \"select * from totals where customer = :who\" }"},
    {SETTING("one", FLAG, struct plan_query, one),
     .about = "The HTTP response is one object instead of a list, or 404 if there is no row.",
     .example = "query \"sum\" { one = true, sql = \"select sum(amount) as amount from totals\" }"},
    {SETTING("shard", TEXT, struct plan_query, shard),
     .about = "The parameter that holds the records' key. In a job with shards, the shard of "
              "that key answers alone. The parameter has the type `text` or `integer`, and is "
              "hashed as the string that a producer would send, so the keys cannot have a "
              "schema.",
     .example = "query \"of\" { shard = \"who\", params = { who = \"text = ann\" },\n"
                "  sql = \"select * from totals where customer = :who\" }"},
    {SETTING("merge", TEXT, struct plan_query, merge),
     .about = "A second `select`, over the table `rows`, which holds the results of `sql` from "
              "all shards. Without shards it holds the one result. The columns of `rows` need "
              "distinct names, and keep their types and collations.",
     .example = "query \"count\" { sql = \"select count(*) as n from totals\",\n"
                "  merge = \"select sum(n) as n from rows\" }"},
    {SETTING_ARRAY("json", LIST, struct plan_query, json, n_json), .flags = SETTING_BY_LUA,
     .rows = json_column_settings, .element_size = sizeof(struct json_column), .type = "string[]",
     .about = "The columns whose text is JSON. Responses embed it instead of quoting it.",
     .example = "query \"names\" { json = { \"names\" },\n"
                "  sql = \"select json_group_array(customer) as names from totals\" }"},
    {SETTING("etag", TEXT, struct plan_query, etag),
     .about = "With `one`: the column whose value is the response's ETag. It must change whenever "
              "the row does.",
     .example = "query \"ann\" { one = true, etag = \"amount\",\n"
                "  sql = \"select amount from totals where customer = 'ann'\" }"},
    {SETTING("page", TEXT, struct plan_query, page),
     .about =
         "The result columns that order the rows uniquely. A response is then one page, with a "
         "cursor for the next.",
     .example = "query \"largest\" { page = \"amount desc, customer\",\n"
                "  sql = \"select * from totals\" }"},
    {SETTING("rows", FLAG, struct plan_query, all_rows), .flags = SETTING_BY_LUA, .type = "\"all\"",
     .about = "`\"all\"` exports every row of one snapshot.",
     .example = "query \"ledger\" { rows = \"all\", sql = \"select * from totals\" }"},
    {SETTING("timeout", DURATION, struct plan_query, timeout_ms), .flags = SETTING_POSITIVE,
     .about = "How long the statement may run.",
     .example = "query \"slow\" { timeout = \"30s\", sql = \"select count(*) as n from totals\" }"},
    {SETTING("allow", TEXT, struct plan_query, access.allow), .type = "\"users\"",
     .about = "`\"users\"` opens the query to every end user who has logged in with a JWT.",
     .example = "query \"sum\" { allow = \"users\", sql = \"select sum(amount) from totals\" }"},
    {SETTING("claims", VALUE, struct plan_query, access.claims), .type = "table<string, string>",
     .about = "With `allow`: the parameters that come from an end user's token, each with the name "
              "of its claim, plus `?` if it is optional. Other callers pass them as usual.",
     .example = "query \"mine\" { allow = \"users\", claims = { me = \"sub\" },\n"
                "  params = { me = \"text = ann\" },\n"
                "  sql = \"select * from totals where customer = :me\" }"},
    SETTING_LINE(struct plan_query),
    {0},
};

const struct word declaration_query = {
    DECLARATION("query", FILE, FILE),
    .about = "Declares a named query, for HTTP and `leat query`.",
    .example = "query \"all\" { sql = \"select * from totals\" }",
    .settings = query_settings,
    .size = sizeof(struct plan_query),
};

// --- table actions, used in the cases of :match ---

static const struct setting row_settings[] = {
    {SPELLING("columns"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED, .type = "leat.Columns",
     .about = "An expression for each column."},
    {0},
};

static const struct setting change_settings[] = {
    {SPELLING("key"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .type = "leat.Expr|leat.Columns",
     .about = "The primary key: one expression, or one for each of its columns."},
    {SPELLING("columns"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED, .type = "leat.Columns",
     .about = "An expression for each column."},
    {0},
};

static const struct setting delete_settings[] = {
    {SPELLING("key"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .type = "leat.Expr|leat.Columns",
     .about = "The primary key: one expression, or one for each of its columns."},
    {0},
};

static const struct word declaration_insert = {
    DECLARATION("insert", TABLE, FILE),
    .about = "Inserts a row, and fails with class `constraint` if its key already exists. An "
             "action for `:match`.",
    .example = ":match \"type\" {\n"
               "  Placed = totals:insert { customer = \"customer\", amount = \"amount\" } }",
    .settings = row_settings,
};

static const struct word declaration_put = {
    DECLARATION("put", TABLE, FILE),
    .about = "Upserts a row: inserts it, or updates the given columns of the row with its key. An "
             "action for `:match`.",
    .example = ":match \"type\" {\n"
               "  _ = totals:put { customer = \"customer\", amount = \"amount\" } }",
    .settings = row_settings,
};

static const struct word declaration_patch = {
    DECLARATION("patch", TABLE, FILE),
    .about = "Updates a row, and fails with class `missing` if it does not exist. An action for "
             "`:match`.",
    .example = ":match \"type\" {\n"
               "  Placed = totals:put { customer = \"customer\", amount = \"amount\" },\n"
               "  Paid = totals:patch(\"customer\", { amount = 0 }) }",
    .settings = change_settings,
};

static const struct word declaration_add = {
    DECLARATION("add", TABLE, FILE),
    .about = "Adds to the columns of a row, which is created if it does not exist. An action for "
             "`:match`.",
    .example = ":match \"type\" {\n"
               "  _ = totals:add(\"customer\", { amount = \"amount\" }) }",
    .settings = change_settings,
};

static const struct word declaration_delete = {
    DECLARATION("delete", TABLE, FILE),
    .about = "Deletes a row. An action for `:match`.",
    .example = ":match \"type\" {\n"
               "  Placed = totals:put { customer = \"customer\", amount = \"amount\" },\n"
               "  Paid = totals:delete \"customer\" }",
    .settings = delete_settings,
};

static const struct word *const words[] = {
    &declaration_job,
    &declaration_param,
    &declaration_schema,
    &declaration_table,
    &declaration_insert,
    &declaration_put,
    &declaration_patch,
    &declaration_add,
    &declaration_delete,
    &declaration_view,
    &declaration_query,
    &declaration_test,
    NULL,
};
static const struct agg_function *const no_aggregates[] = {NULL};

const struct language plan_declarations = {.words = words, .aggregates = no_aggregates};
