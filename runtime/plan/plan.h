// SPDX-License-Identifier: Apache-2.0
//
// The dataflow plan that a job file evaluates to: plain C structs in one arena. Lua appears only as
// the opaque `struct fn`.
//
// scripts/host builds the plan (plan_new, then the structs directly). plan_finish checks and
// compiles it: topological order, expressions against the field plan of their stream, tables of
// aggregates, operator ids, fingerprints. After that the plan is read-only and threads may share
// it.
//
// A stream is a pair (node, port). Most nodes have only OUT_MAIN; an aggregate also has OUT_FINAL,
// OUT_LATE and OUT_CHANGES, and a split has OUT_REST. A split into several streams is a chain of
// splits, each reading OUT_REST of the previous split.
#ifndef LEAT_PLAN_PLAN_H
#define LEAT_PLAN_PLAN_H

#include "runtime/base/diagnostic.h"
#include "runtime/base/formats.h"
#include "runtime/base/sql_definition.h"
#include "runtime/plan/editions/edition_numbers.h"
#include "runtime/plan/fn.h"
#include "runtime/record/type.h"

struct agg_function;
struct constant_key;
struct debezium_options;
struct expr;
struct node_effects;
struct plan_subject;
struct word;

// An expression, a Lua function used as an expression, or a constant.
struct plan_expr {
    const char *text;    // the expression as written; NULL for a function or a constant
    struct value *binds; // the values of the expression's ? placeholders
    int n_binds;
    struct fn *fn;
    struct value constant; // the value if both `text` and `fn` are NULL
    int line;              // the line in the job file
    struct expr *compiled; // the compiled `text`; set by plan_finish
};

struct plan_field {
    struct bytes name;
    struct plan_expr expr;
};

enum plan_port {
    OUT_MAIN,
    OUT_FINAL,
    OUT_LATE,
    OUT_REST, // the records that did not match the condition of a split
    // The changes of an aggregate's rows. A node that writes a table emits nothing on this port,
    // which then only makes the writer run before the nodes that read the table's changes.
    OUT_CHANGES,
    OUT_PORTS
};

extern const char *const plan_port_names[OUT_PORTS + 1];

struct plan_input {
    int node;
    enum plan_port port;
};

// The operators whose settings are read outside their own files, by the plan passes or by the
// engine. Each has a member of the union in struct plan_node. A new operator is NODE_OTHER.
enum node_kind {
    NODE_OTHER,
    NODE_SOURCE,
    NODE_EVERY,
    NODE_BY,
    NODE_AGGREGATE,
    NODE_CHANGES,
    NODE_MATCH,
    NODE_INTO,
    NODE_TO,
};

// What happens to a row of an application's outbox table once the job has committed its results.
enum outbox_after { OUTBOX_DELETE, OUTBOX_MARK, OUTBOX_KEEP, OUTBOX_BACKUP };

// The settings of from.outbox. The outbox's name is kept as the source's topic.
struct plan_outbox {
    const char *table; // the application's table; NULL when the source is a topic
    const char *path;  // the path of the application's SQLite file
    enum outbox_after after;
    // The columns that the job reads besides the standard outbox columns; set by plan_finish.
    const char **wanted;
    int n_wanted;
    bool payload_only;    // a record's value is the payload column instead of the whole row
    struct value headers; // with payload_only: the names of columns that become headers, or MISSING
    // The prefix of the logical decoding messages that are read instead of a table, or NULL. If it
    // is set, `table` is only a label.
    const char *messages;
};

// Whether a source in PostgreSQL reads the tables that inherit from its table.
enum plan_children { CHILDREN_WARN, CHILDREN_INCLUDE, CHILDREN_IGNORE };

// The settings of a source in PostgreSQL (plan_postgres_validation.h).
struct plan_postgres {
    const char *address; // without a password; NULL when the source is not in PostgreSQL
    const char *table;
    const char *slot;     // the name of the replication slot and of the publication
    bool polls;           // the table is read by queries, not by replication
    struct value columns; // maps standard outbox column names to the actual names; may be MISSING
    enum plan_children children;
    bool money_as_dollars;  // the job lacks RULE_MONEY_AMOUNTS; set by plan_finish
    bool rekeys_as_changes; // the job lacks RULE_CAPTURED_KEYS; set by plan_finish
    // The following settings are those of from.table.
    struct value selected;    // the sorted names of the only columns that are read, or MISSING
    bool changes_only;        // the rows that the table has when it is first read yield no records
    bool splits_transactions; // the job may commit in the middle of a PostgreSQL transaction
};

// The settings of a source with format = "debezium" (plan_debezium.h).
struct plan_debezium {
    bool on;                 // the records have this envelope; `format` is that of the rows
    bool complete_snapshots; // rows that a finished snapshot lacks are deleted
    const char *placeholder; // the connector's unavailable.value.placeholder; NULL: its default
    struct value types;      // maps columns to their types, for JSON without schemas; or MISSING
    const struct debezium_options *options; // set by plan_finish
};

// The schema that a job declares for values or keys: an inline schema, a registry subject, or a
// .proto file.
struct plan_schema {
    const struct type *type;      // NULL: no schema is declared
    const char *written;          // the subject as the job names it, such as "orders-value@5"
    const char *name;             // the subject that is read or written; NULL: there is none
    struct plan_subject *subject; // the schema loaded for the subject (plan_schema_subjects.h)
    const char *meaning; // the text hashed to fingerprint this schema; NULL: `type` is hashed
    // The .proto file of records without a schema id, or NULL. It is loaded into `subject`, but
    // has no `name` and is never registered.
    const char *proto;
    const char *message; // the Protobuf message that the job names; NULL: the file's default
};

struct plan_source {
    const char *topic;
    struct plan_outbox outbox;
    struct plan_postgres postgres;
    struct plan_debezium debezium;
    struct plan_expr time; // the event time expression; used only if has_time is set
    bool has_time;
    int64_t disorder_ms; // out-of-orderness: watermark delay after the newest event time
    int64_t idle_ms;     // the timeout after which a partition counts as idle; -1: never
    int64_t ahead_ms;    // maximum clock skew of event times in the future
    enum format format;  // the format of the values
    bool changelog;
    bool from_latest; // a new job begins at the end of the topic
    bool skip_gaps;   // the job continues if unread records were deleted
    struct plan_schema schema, key_schema;
    struct plan_expr key; // the field that equals the record's key; used only if has_key is set
    bool has_key;
    bool parks_bad_keys; // a record that fails a shard's key check is parked; else the job stops
    bool needs_key;      // a record without a key fails that check; set by plan_finish
    // Whether every shard reads all partitions, as of a changelog that only fills tables. Set by
    // plan_finish.
    bool broadcast;
    bool times_as_ms;  // the job lacks RULE_TIME_NOTATION; set by plan_finish
    bool types_only;   // only the types of a JSON Schema are checked
    int *schema_slots; // each inline schema field's slot in `fields`; set by plan_finish
    bool needs_old;    // whether an expression reads $old, the previous row; set by plan_finish
};

enum window_kind { WINDOW_NONE, WINDOW_TUMBLING, WINDOW_HOPPING, WINDOW_SESSION, WINDOW_LAST };

struct plan_window {
    enum window_kind kind;
    int64_t size_ms;  // the window length, the session gap, or the range of `last`
    int64_t every_ms; // the hop between window starts; size_ms for tumbling windows
    int64_t grace_ms;
    int64_t offset_ms; // the offset of window starts from the multiples of every_ms
    int first_month;   // how many months after January the calendar windows begin
    // The length of a calendar window in months, or 0 for other windows. If it is set, size_ms is
    // the maximum length.
    int months;
    const char *tz;          // the time zone of the window bounds; NULL: UTC
    const struct zone *zone; // the rules of that zone, loaded by plan_finish
    int line;
};

// One result of an aggregate. The function's settings table defines its arguments.
struct plan_aggregate {
    struct bytes name; // the name of the output field
    const struct agg_function *function;
    struct plan_expr arg; // the aggregated value; a record where it is nil is skipped
    bool has_arg;
    struct plan_expr kept; // the value that min_by or max_by returns from the chosen record
    bool has_kept;
    struct plan_field *fields; // the fields that `top` stores with each `arg`
    int n_fields;
    double q;      // a fraction argument, such as 0.99 for a quantile
    int64_t limit; // how many values `top` keeps
};

enum table_verb { VERB_INSERT, VERB_PUT, VERB_PATCH, VERB_ADD, VERB_DELETE };

extern const char *const table_verb_names[];

// A table action with its expressions, such as orders:add("order_id", {total = "qty * price"}).
struct plan_action {
    int table; // index into plan.tables
    enum table_verb verb;
    // The key that patch, add and delete take; a field without a name is the whole primary key.
    struct plan_field *key;
    int n_key;
    struct plan_field *cells;
    int n_cells;
    int line;
};

struct plan_case {
    struct bytes type; // the record type that selects this case; BYTES_NULL for the default, `_`
    struct plan_action *actions;
    int n_actions;
    struct fn *fn; // the function that the case has instead of actions, or NULL
    int line;
};

// The static types of a record. NULL means unknown.
struct plan_types {
    const struct type *value;
    const struct type *old; // the type of $old
    const struct type *key;
};

// How upstream operators have transformed the rows of a changelog source
// (plan_changelog_analysis.c).
enum row_effects {
    ROWS_FILTERED = 1, // some rows may have been dropped
    ROWS_REBUILT = 2,  // a row is identified by its columns, not by the record's key
    ROWS_REKEYED = 4,  // several rows may have the same key
};

// Properties of an operator that the planner and the engine may rely on.
enum plan_trait {
    TRAIT_SAME_VALUE = 1 << 0,   // the operator emits its input value unchanged
    TRAIT_KEEPS_FIELDS = 1 << 1, // the operator keeps all input fields, and may add more
    TRAIT_STATELESS = 1 << 2,    // the operator has no state; adding it changes no downstream id
    TRAIT_PASSES_ROWS = 1 << 3,  // changelog rows remain changelog rows downstream
    TRAIT_SAME_CHANGE = 1 << 4,  // a deletion from changes() remains a deletion downstream
    TRAIT_MERGES = 1 << 5,       // the operator merges all its inputs into one stream
    TRAIT_IMMEDIATE = 1 << 6,    // the operator emits only while it processes an input record
    TRAIT_SINK = 1 << 7,         // the operator has no output
    TRAIT_COUNTS_LATE = 1 << 8,  // the operator drops late records, or stops waiting for them
    TRAIT_TIMERS = 1 << 9,       // the operator has timers that Lua functions set
    TRAIT_READ_ONLY = 1 << 13,   // the operator's Lua functions cannot write tables
    TRAIT_LOOKS_UP = 1 << 14,    // the operator reads rows of the table plan_traits.table
    TRAIT_AS_OF = 1 << 15,     // the operator is a temporal join: it reads rows as of an event time
    TRAIT_DEADLINES = 1 << 20, // the operator's Lua functions call ctx:deadline
};

struct plan_traits {
    unsigned flags;      // enum plan_trait
    uint64_t rules;      // the RULE_BIT of each rule of an edition that the operator asks for
    uint8_t row_effects; // with TRAIT_PASSES_ROWS: a mask of enum row_effects
    // Set if the operator cannot read a changelog source. The text starts the error message:
    // "windows are" gives "windows are for events".
    const char *for_events;
    const char *waits; // names what waits for the watermark, such as "timers"; may be NULL
    int table;         // with TRAIT_LOOKS_UP, an index into plan.tables
};

struct plan_node {
    const struct word *word;
    enum node_kind kind;       // a copy of word->kind
    struct plan_traits traits; // the operator's traits, refined for this node's settings
    int line;
    const char *name;          // the node id that the job set with :name, or NULL
    struct plan_input *inputs; // the streams that the node reads; a source has none
    int n_inputs;
    union {
        void *settings; // NODE_OTHER: the struct defined in the operator's file
        struct plan_source source;
        struct {
            int64_t interval_ms;
        } every;
        // The settings of changes(), which emits the row changes of a table or of an aggregate.
        struct {
            const char *name; // the table's name; NULL for an aggregate
            int table;        // index into plan.tables; -1: an aggregate
            bool latest;      // only the last change of a row in each commit is emitted
        } changes;
        struct {
            struct plan_expr on;
            struct plan_case *cases;
            int n;
        } match;
        struct { // the settings of :by; unnamed key parts are called "key", "key_2", ...
            struct plan_field *parts;
            int n;
        } by;
        struct {
            struct plan_window window;
            struct plan_aggregate *aggs;
            int n;
            int64_t ttl_ms; // how long an idle key's state is kept, without windows; -1: forever
            int table; // the table that stores the aggregate's state, or -1; set by plan_finish
        } aggregate;
        struct {       // the settings of :into; by default, fields go to columns of the same name
            int table; // index into plan.tables; -1 until plan_finish creates the table
            const char *name; // the table's name
            struct plan_field *columns;
            int n;
        } into;
        struct {
            const char *topic;      // with has_route, a pattern (topic_pattern.h)
            struct plan_expr route; // the string that replaces the pattern's "*"
            bool has_route;
            int64_t max_topics; // the number of topics that `route` may choose; 0: the default
            struct plan_expr key;
            bool has_key;
            struct plan_field *headers;
            int n_headers;
            bool has_format; // without a format, values are JSON or keep their original bytes
            enum format format;
            struct plan_schema schema, key_schema;
        } to;
    };
    // --- set by plan_finish ---
    struct node_effects *effects; // what the node reads and writes (effects/effects.h)
    const char *id; // the name of the node's state, such as from[telemetry]/by/aggregate
    // The fields that are extracted from the node's input value (for a source, from its records).
    // The node's expressions and its input events both use this field plan.
    struct fieldplan *fields;
    // The fields that are extracted from the node's output value; equal to `fields` with
    // TRAIT_SAME_VALUE. OUT_LATE forwards the input value and so always uses `fields`.
    struct fieldplan *out_fields;
    bool owns_fields, owns_out;         // whether this node owns `fields` and `out_fields`
    struct plan_input *outs[OUT_PORTS]; // the nodes that read each output port, in file order
    int n_outs[OUT_PORTS];
    const char **key_names; // names of the parts of the key that reaches this node
    const struct type **key_types;
    int n_key_names; // the length of key_names; 0 if no :by has replaced the record's key
    // The types that the node receives, and those that it emits on OUT_MAIN, OUT_REST and
    // OUT_FINAL.
    struct plan_types in, out;
    struct plan_outbox *rows_of; // the outbox whose rows reach the node, or NULL
    bool native;                 // whether the node processes records without calling Lua
    bool on_changelog;           // whether the node's input is row updates from changelog sources
    bool retracts;       // whether the operator retracts the effect of a row's previous version
    bool tracks_rows;    // whether the operator stores each changelog row's effect, to retract it
    uint8_t row_effects; // how upstream operators changed the changelog rows: enum row_effects
    bool writes_rows;    // the node writes rows immediately, so records need a savepoint
    uint64_t own, fingerprint; // hashes of the node alone, and with everything upstream
    // With shards, what equals the topic's key in the node's input; NULL if that is not split.
    const struct key_flow *key_flow;
    uint64_t shape; // a hash of the node's state layout; 0 if the node has no state
};

struct plan_index {
    const char *sql; // the indexed columns, such as "customer, placed_at desc"
    int line;
};

struct plan_key_column {
    const char *name;
    bool was_split; // the job wrote the key as "a, b"
};

struct plan_search_column {
    const char *name;
};

// A table, or a materialized view: a read-only table with a `select` and an empty `body`.
struct plan_table {
    const char *name;
    const char *body;                 // the text between the parentheses of CREATE TABLE
    struct sql_definition definition; // `body`, parsed; set by plan_finish and in a stored plan
    int line;
    struct plan_index *indexes;
    int n_indexes;
    struct plan_search_column *search; // the columns of the full-text index; none: there is none
    int n_search;
    bool without_rowid;
    const char *ttl; // when rows are deleted, such as "90d after placed_at"; NULL: never
    // Retention of old row versions, such as "30d"; NULL: no history.
    const char *history;
    const char *dropped; // an option that the job's second Lua table of options overrode, or NULL
    bool generated;      // created by plan_finish for an aggregate, not declared
    // The node whose state lives in this table's rows, set by plan_finish; -1: none. Such a table,
    // declared or generated, gets a hidden column `_leat_state blob` that `body` does not name.
    int aggregate;
    bool broadcast;   // every shard has all rows, from a broadcast source; set by plan_finish
    bool by_key;      // the table relies on plan.rows_by_key; set by plan_finish
    bool constrained; // an aggregate's table has CHECK, UNIQUE or REFERENCES; set by plan_finish
    const struct type *row; // the type of its rows; set by plan_finish
    // --- materialized views ---
    const char *select;          // the view's SQL; NULL for a table
    struct plan_key_column *key; // the view's primary key; none for a one-row aggregate
    int n_key;
    bool full_scan; // whether one change may require reading a whole table
    // The names of the tables that the view reads, also through other views; set by plan_finish.
    const char **sources;
    int n_sources;
    bool over_aggregate; // whether one of the sources belongs to an aggregate; set by plan_finish
};

// A plain view. Materialized views are among plan.tables.
struct plan_view {
    const char *name, *sql;
    int line;
};

// A parameter of a query, declared as "text", "text?" or "integer = 50".
struct plan_param {
    const char *name, *type;
    struct value fallback; // the default; MISSING when the parameter must be given
    bool nullable;
    int line;
};

// Who may use a query or command besides leat's own users and tokens (plan_access.h).
struct plan_access {
    const char *allow;   // "users", or NULL
    struct value claims; // an object with the name of a claim for each parameter, or MISSING
};

struct plan_query {
    const char *name, *sql;
    const char *path;  // an HTTP path besides /q/<job>/<name>; may be NULL
    const char *shard; // the parameter whose value is the key that selects a shard; may be NULL
    const char *merge; // a statement over the table `rows`, the results of `sql`; may be NULL
    const char *etag;  // the column whose value is the response's ETag; may be NULL
    const char **json; // the columns whose text is embedded as JSON
    int n_json;
    const char *page;   // the order for keyset paging, as in "at desc, id"; may be NULL
    int64_t timeout_ms; // how long the statement may run; 0: the default
    bool all_rows;      // the query has rows = "all"
    bool is_unbounded;  // only RULE_COMPLETE_RESULTS keeps it from being cut; set by jobfile_check
    bool one;
    struct plan_param *params; // sorted by name
    int n_params;
    struct plan_access access;
    int line;
};

// The version of the algorithm for plan_node.own, .fingerprint and .shape; stored with them.
#define FINGERPRINT_FORMAT VERSION_OF(PLAN_FINGERPRINT)

enum park_mode { PARK_KEY, PARK_RECORD, PARK_STOP };

struct plan_errors {
    int64_t *retry_ms; // the delays between retries
    int n_retry;       // the length of retry_ms; 0 or -1: no retries
    enum park_mode park;
    bool park_all;    // true if records that fail to decode also block later records of their key
    const char *dead; // the dead-letter topic; may be NULL
    bool hold_constant_keys;
    bool chooses_constant_keys; // the job has set hold_constant_keys, to either value
    bool chooses_limit;         // the job has set `limit`
    bool limits_deliveries;     // parked deliveries count towards it; set by plan_finish
    int64_t limit;
    int line;
};

struct plan_commit {
    int64_t records, bytes, every_ms; // limits on a batch's input (0: unset), output and duration
    int64_t delay_ms;                 // how long steady input may wait for its step; -1: unset
};

// The settings for rebuilding a changed job while its old version keeps running.
struct plan_rebuild {
    bool mute;       // shadow mode: the new version publishes nothing until the switchover
    bool carry;      // state migration: unchanged tables and state are copied
    int64_t keep_ms; // how long the old version's database is kept
};

// How the server has decided to deploy a job whose versions it numbers. The names are stored.
enum deployment_method {
    METHOD_UNDECIDED,
    METHOD_IN_PLACE,
    METHOD_FROM_NOW,  // in place, although stored results differ or are removed
    METHOD_CARRY,     // a new version, which recomputes what has changed and copies the rest
    METHOD_RECOMPUTE, // a new version, which recomputes everything
    METHOD_BACK,      // an earlier version catches up in its own database
    METHODS,
};

// A shard of a job (plan_shard.h). A job without shards is shard 0 of 1.
struct plan_shard {
    int index, count;
};

struct plan {
    struct arena arena; // owns everything below
    const char *file;   // the job file as the user named it, for messages
    const char *job;    // the job's name: [a-z0-9._-], not starting with a dot
    int line;           // the line of the job's declaration
    int version;
    bool is_automatic; // the job declares no version, and the server numbers it
    enum deployment_method method;
    struct bytes inherited_ids; // the ids that operators take over from the running plan
    int edition;                // 0 until it is declared or chosen
    enum edition_origin edition_origin;
    struct plan_shard shard;
    const char *instance; // the result of plan_instance for a sharded job
    bool crc32_keys;      // whether producers partition the inputs by CRC32 instead of murmur2
    bool rows_by_key;     // the job's promise that a record touches only rows of its own key
    enum { PAGES_AUTO, PAGES_SMALL, PAGES_LARGE } page_size; // that of a new database
    // The topics of the broadcast sources, only in a plan from plan_read_json, which has no nodes.
    const char **broadcast_topics;
    int n_broadcast_topics;
    struct plan_errors errors;
    struct plan_commit commit;
    struct plan_rebuild rebuild;
    struct plan_node *nodes; // plan_finish puts each node after its inputs
    int n_nodes, cap_nodes;
    struct plan_table *tables;
    int n_tables;
    struct plan_view *views;
    int n_views;
    struct plan_query *queries;
    int n_queries;
    // The tables and views that are mirrored to PostgreSQL (plan_postgres_targets.h). These nodes
    // are outside the graph: they have only an operator definition, a line and settings.
    struct plan_node *mirrors;
    int n_mirrors;
    struct constant_key *constant_keys; // a list, set by plan_finish
    int copied_null_line;               // the first function whose null would clear a column, or 0
    struct diagnostics warnings;
    struct bytes code; // the job's Lua source and parameters, from which script_load rebuilds it
    uint64_t fingerprint;
    // The Lua state that the plan's functions belong to, which is freed last. May be NULL.
    void *owner;
    void (*owner_free)(void *owner);
    // Loads the `code` of another plan in the way that this one was loaded. May be NULL.
    int (*load_other)(const struct plan *p, struct bytes code, int edition, struct plan **out,
                      struct err *e);
    // Returns the first line whose SQL one of the rules affects, or 0. May be NULL.
    int (*sql_rule_line)(const struct plan *p, uint64_t rules);
};

// Creates an empty plan with the default job settings.
struct plan *plan_new(const char *file);
// Frees the plan with its compiled parts and functions. Each struct fn must appear in the plan only
// once.
void plan_free(struct plan *p);

// Appends a node with the operator's defaults and returns its index. Invalidates node pointers.
int plan_add_node(struct plan *p, const struct word *w, int line);
void plan_node_init(struct plan_node *n, const struct word *w, struct arena *a);
// Returns the struct that holds the node's settings: n->settings, or the node itself.
void *plan_node_settings(const struct plan_node *n);
const char *plan_node_word(const struct plan_node *n);

static inline bool plan_node_has(const struct plan_node *n, unsigned any_of_traits)
{
    return (n->traits.flags & any_of_traits) != 0;
}

// Checks and compiles the plan. Fails with LEAT_ELOAD and "jobs/a.lua:7: in where: ...".
int plan_finish(struct plan *p, struct err *e) LEAT_CHECKED;

// Calls visit for every expression of the node, in file order. Stops at and returns a non-zero
// result.
int plan_node_exprs(struct plan_node *n, int (*visit)(void *arg, struct plan_expr *x), void *arg);
// Calls visit for each Lua function that is an operator's body (map, match), not an expression.
void plan_node_fns(struct plan_node *n, void (*visit)(void *arg, struct fn *f), void *arg);
// Returns whether the node has a Lua function as its body, as :map does.
bool plan_node_has_fn(struct plan_node *n);
// Returns whether the node has a Lua function, either as its body or in place of an expression.
bool plan_node_calls_lua(struct plan_node *n);
// Returns the source or clock that is reached by following each node's first input upstream.
const struct plan_node *plan_origin(const struct plan *p, const struct plan_node *n);

// Returns whether the rows of the changelog source `source` reach the node.
bool plan_rows_reach(const struct plan *p, int node, int source);

const char *table_verb_name(enum table_verb v);
int plan_table_find(const struct plan *p, const char *name); // returns the index, or -1
// Returns whether the node writes the table by :into or an action. Ignores writes by functions.
bool plan_node_writes(const struct plan_node *n, int table);
// Returns whether a function of the node mentions ctx.db, and so may write any table.
bool plan_node_names_db(const struct plan *p, int node);
bool plan_reads(const struct plan *p, struct bytes topic);
// Returns whether the job writes to a topic other than the dead-letter topic.
bool plan_has_outputs(const struct plan *p);
// Scans the value of a record without a schema id and checks it against the source's inline schema.
// `fields` is the source's field plan. Fails like view_scan, or with LEAT_ESCHEMA or LEAT_ENUMBER.
int plan_source_scan(const struct plan_source *s, const struct fieldplan *fields,
                     struct bytes value, struct arena *a, struct view *v,
                     struct err *e) LEAT_CHECKED;

// Appends the text that represents the schema in fingerprints.
void plan_schema_meaning(const struct plan_schema *s, struct buf *out);

// Evaluates an expression, constant or function to a value.
struct expr_env;
int plan_expr_eval(const struct plan_expr *x, const struct expr_env *env, struct tables *tables,
                   struct value *out, struct err *e) LEAT_CHECKED;

// Writes the plan as JSON, which is stored in _leat_meta and shown by explain --json.
void plan_write_json(const struct plan *p, struct buf *out);
// Reads the tables, views and queries of a stored plan, but not its operators. Fails with
// LEAT_EDECODE or LEAT_ECORRUPT.
int plan_read_json(struct plan **out, struct bytes json, struct err *e) LEAT_CHECKED;

#endif
