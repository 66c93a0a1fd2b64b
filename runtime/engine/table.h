// SPDX-License-Identifier: Apache-2.0
//
// Row verbs over the job's tables: what ctx.db, match actions and :into call. Implemented by
// projections/tables/rows.c on the job's one writing connection; used inside a step only, on the
// worker thread.
//
// Values are logical: time is int64 ms (ISO text is accepted and converted), bool a boolean,
// decimals VALUE_DECIMAL or text. MISSING leaves a column alone (or at its default on insert); NULL
// writes NULL.
//
// Errors: LEAT_ECONSTRAINT (NOT NULL, CHECK, UNIQUE), LEAT_EMISSING (foreign key; patch of no row;
// a required column missing when put or add has to insert), LEAT_ETYPE, LEAT_EINVAL (unknown
// column: a load error for plans), or an infrastructure code. The text names table and column.
#ifndef LEAT_ENGINE_TABLE_H
#define LEAT_ENGINE_TABLE_H

#include "runtime/plan/plan.h"

struct tables;       // all tables of a job
struct table_action; // one verb over one column set, prepared

struct table_shape;

// The result of any call in an optimistic step (tables_ops.defer) once the step may differ from one
// that writes record by record. It must be aborted, and run again without `defer`.
#define TABLES_REDO LEAT_ECANCELED

// A row before and after a write; MISSING where there was, or is, none.
struct table_change {
    int table;
    struct value old, row; // objects of all columns
    struct value key;      // the primary key: a scalar, or an array of its parts
    bool stamped;          // it was made while tables.stamps was set
    int64_t time;          // the event time of the write; in a view, only if `stamped`
};

// A row of a table at a moment.
struct table_moment {
    int table;
    const struct value *key;
    int n_key;
    int64_t at;
};

// Listens to what a dry run does to the tables. Its functions must not use them.
struct table_tap {
    // A row is written, perhaps as it was. `due` is the watermark after which its ttl removes it,
    // or INT64_MAX. Computed columns are left out, and values are as a query shows them.
    void (*row)(struct table_tap *tap, const struct table_change *c, int64_t due);
    // A row was to be read or deleted, and there is none with that key. May be NULL.
    void (*no_row)(struct table_tap *tap, int table, const struct value *key, int n_key);
};

// What a record does to a row, or to one key of an operator's state
// (runtime/engine/dlq/parked_record_locks.c).
enum touch_mode {
    TOUCH_READ = 1 << 0,
    TOUCH_ADD = 1 << 1,       // a write that commutes with others of its kind
    TOUCH_ORDER = 1 << 2,     // a write whose result depends on the order of records
    TOUCH_OVERWRITE = 1 << 3, // with TOUCH_ORDER: it replaces what others have written
    TOUCH_ABSENT = 1 << 4,    // the record has looked for the row, and it is not there
    TOUCH_CREATES = 1 << 5,   // the write inserts the row
    TOUCH_DEFERS = 1 << 6,    // the operator asks operator_defers before it handles what is due
    TOUCH_NEEDED = 1 << 7,    // with TOUCH_ABSENT: the record cannot succeed without the row
    TOUCH_MORTAL = 1 << 8,    // the row's table has a ttl; this mode is not stored
    TOUCH_STRICT = 1 << 9,    // the key is locked in every edition; this mode is not stored
};

// One use of a row.
struct table_touch {
    int table;               // -1: a statement has written rows that are not known
    const struct value *key; // the primary key, in its order
    int n_key;
    unsigned modes;   // enum touch_mode
    uint64_t columns; // the columns that are written, one bit for each
    const int64_t *version; // if not NULL, the use is of the row's version that begins then
    bool is_buffered;       // `modes` do not tell whether the row existed
    bool has_bad_key;       // the write has failed, and its key does not fit the table
};

// Listens to the rows that records use while some record is parked.
struct table_trace {
    void (*touch)(struct table_trace *t, const struct table_touch *row);
    bool lenient; // a write that fails by the record's fault is left out, and `run` returns 0
    bool expects_rollback; // the record must have a real savepoint, and unbuffered writes
    bool needs_outcome;    // `touch` had to know whether the row of its buffered write existed
};

struct tables_ops {
    // `columns` are the cells' columns; `key_columns` those of the key (n_key 0: the primary key,
    // in its order; insert and put take the key from the cells). The action lives as long as the
    // tables.
    int (*prepare)(struct tables *t, const struct table_shape *shape, struct table_action **out,
                   struct err *e);
    // key: n_key values; cells: n_cells values, in the shape's order. *changed (may be NULL) tells
    // whether a row was written.
    int (*run)(struct table_action *a, const struct value *key, const struct value *cells,
               bool *changed, struct err *e);
    // The row with that primary key as an object, or MISSING. A row whose ttl has ended before
    // tables.time is missing, here and for `run`, also while the watermark has not deleted it.
    int (*get)(struct tables *t, int table, const struct value *key, int n_key, struct arena *a,
               struct value *row, struct err *e);
    // The row as it was at that event time, of a table with history; MISSING when there was none.
    // LEAT_EHISTORY for a time that the history does not reach back to.
    int (*get_at)(struct tables *t, const struct table_moment *m, struct arena *a,
                  struct value *row, struct err *e);
    // ctx.db:sql: one statement under the job's authorizer; rows come back as an array of objects.
    int (*sql)(struct tables *t, struct bytes sql, const struct value *params, struct arena *a,
               struct value *rows, struct err *e);
    // Column names of the table in order, without computed ones, which cannot be written; for
    // "has no column" messages and into-by-name.
    int (*columns)(struct tables *t, int table, const char *const **names,
                   const char *const **types);
    // Names of the primary key's columns.
    int (*primary_key)(struct tables *t, int table, const char *const **names);
    // Gets the name of a primary key column's collation, in the arena. May be NULL.
    int (*collation)(struct tables *t, int table, const char *column, struct arena *a,
                     const char **out, struct err *e);
    // Gets the constant default of a NOT NULL column outside the primary key, or else MISSING. The
    // value lives as long as the tables. May be NULL.
    int (*required_default)(struct tables *t, int table, struct bytes column, struct value *out,
                            struct err *e);
    // From now on each change of this table's rows is kept until next_change takes it. May be NULL,
    // with next_change.
    int (*watch)(struct tables *t, int table, struct err *e);
    // 1 and the oldest change of a watched table (in the arena), 0 for no more. What was rolled
    // back is not there.
    int (*next_change)(struct tables *t, struct arena *a, struct table_change *out, struct err *e);
    // due, expire and expires are for rows that go by time; all are NULL if no table has such. If
    // rows are due by `w`, *at is the first watermark at which they are. Otherwise *at is later
    // than `w`, and no row is due before it; INT64_MAX for nothing. Cheap while nothing is due.
    int (*due)(struct tables *t, int64_t w, int64_t *at, struct err *e);
    // Deletes what is due at exactly that watermark: *n rows, at most `max`, and what goes with
    // them. Inside a step. LEAT_ESTOPPED for a row that cannot go.
    int (*expire)(struct tables *t, int64_t at, int max, int *n, struct err *e);
    // Whether rows of the table may go by time: by its own ttl, or with those of another table.
    bool (*expires)(const struct tables *t, int table);
    // Sets tables.tap. With NULL it cannot fail, and must be called after a failure too.
    int (*tap)(struct tables *t, struct table_tap *tap, struct err *e);
    // Makes the open step optimistic until `flush`: `run` may buffer its write, and the store may
    // omit savepoints. Reads see buffered writes. May be NULL, together with `flush` and `held`.
    void (*defer)(struct tables *t);
    // Writes what is buffered, between records. Returns 0, TABLES_REDO or a system error.
    int (*flush)(struct tables *t, struct err *e);
    // Returns the bytes that are buffered. Any thread may call it.
    size_t (*held)(const struct tables *t);
};

struct table_shape {
    int table; // index into plan.tables
    enum table_verb verb;
    const struct bytes *key_columns;
    int n_key;
    const struct bytes *columns;
    int n_cells;
    bool replaces; // put: the cells are the whole row; MISSING puts a column back to its default
    bool in_order; // put, delete: of a changelog, whose last write is the row whatever its time
};

struct tables {
    const struct tables_ops *ops;
    // Set by the engine, for jobs whose tables keep time: the event time of what is going on, and
    // the smallest watermark of the sources.
    int64_t time, watermark;
    // While an earlier version of a row is written at its own `time`: the time of the change.
    const int64_t *change_time;
    // If `joined`, the least watermark of the sources of temporal joins. Histories wait for it.
    int64_t joined_watermark;
    bool joined;
    bool outdated; // the record is a changelog's, and a newer version of its row has been applied
    bool read_only; // `sql` refuses statements that write
    bool stamps; // `time` is a timer's or an expiry's, and also the timestamp of changes
    int64_t *expired; // `expire` adds the rows that it deletes, by table; may be NULL; not owned
    uint64_t expired_tables; // `expire` sets the bit table % 64 if it deletes rows of that table
    struct table_tap *tap; // NULL unless a dry run listens
    struct table_trace *trace; // NULL unless records are traced
    struct lookup_cache *lookups; // the rows that workers may read; NULL if none are cached
    void *attachment;      // the prepared actions of the job's script; NULL at first; not owned
};

#endif
