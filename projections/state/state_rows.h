// SPDX-License-Identifier: Apache-2.0
//
// The rows of one operator's state, as the files that make them up share them: state.c (opening,
// keys, the hooks), state_sql.c (statements), state_ttl.c (rows that are forgotten), readahead.c
// (reading many).
#ifndef LEAT_PROJECTIONS_STATE_STATE_ROWS_H
#define LEAT_PROJECTIONS_STATE_STATE_ROWS_H

#include "projections/jobfile_internal.h"
#include "projections/tables/row_update.h"

enum { PARAMS_MAX = 4096, KEY_PARTS_MAX = 32 };

struct state {
    struct jobfile *jf;
    // The aggregate's table that holds the state; NULL: the state has a table of its own.
    const struct jobtable *fused;
    const char *id, *table;
    // The names of three columns. `win` is NULL without windows, `win_end` if it is not kept.
    const char *win, *win_end, *blob;
    int n_key, n_columns, n_prefix;
    bool by_key; // rows are ordered by key, then by window
    const char **key_names, **column_names;
    const struct column **keys, **columns; // the key and result columns of the fused table
    struct row_update *update;
    struct db_stmt *get, *insert, *touch, *del, *scan, *scan_key, *first;
    // Made when first needed; insert_many has a statement for each size of batch.
    struct db_stmt *insert_many[2], *clear, *scan_all;
    struct db_stmt *purge_to, *purge; // made when first needed
    struct arena stop_arena;
    struct value *stopped_at; // the key columns, as stored, of the row at which scan_on has stopped
    struct state_ttl {                // state_ttl.c
        int64_t ms;                   // the ttl; 0: rows do not expire
        const char *touched, *due;    // the names of the two columns
        bool known;                   // `first` is a lower bound of the column `due`
        int64_t first;                // the earliest `due`; INT64_MAX: there is no row
        struct db_stmt *min, *later, *drop;
        struct db_stmt *correct, *scan; // for scan_due
    } ttl;
    struct state *next;
};

// The first in the list of the states that operators have opened, or NULL.
struct state *states_first(const struct jobfile *jf);
// The name of the table for a state that is not fused.
const char *state_table_name(struct arena *a, const struct state_spec *spec);
// How many parameters one inserted row has.
int state_n_inserted(const struct state *st);
int state_prepare_get(struct state *st, struct err *e) LEAT_CHECKED; // prepares get, del and touch
int state_prepare_update(struct state *st, struct err *e) LEAT_CHECKED;
int state_prepare_insert(struct state *st, int rows, struct db_stmt **out,
                         struct err *e) LEAT_CHECKED;
int state_prepare_scan(struct state *st, struct err *e) LEAT_CHECKED;
int state_prepare_scan_key(struct state *st, struct err *e) LEAT_CHECKED;
int state_prepare_scan_all(struct state *st, struct err *e) LEAT_CHECKED;
// Prepares the statement of scan_on. With `resumes`, its parameters are the key columns.
int state_prepare_scan_on(struct state *st, bool resumes, struct db_stmt **out,
                          struct err *e) LEAT_CHECKED;
int state_prepare_scan_due(struct state *st, struct err *e) LEAT_CHECKED;
int state_prepare_first(struct state *st, struct err *e) LEAT_CHECKED;
int state_prepare_purge(struct state *st, struct err *e) LEAT_CHECKED;
int state_prepare_clear(struct state *st, struct err *e) LEAT_CHECKED;
// Prepares, on another connection, the statement that reads a row's blob by its key.
int state_prepare_ahead(const struct state *st, struct db *db, struct db_stmt **out,
                        struct err *e) LEAT_CHECKED;

// state_ttl.c. state_ttl_open is called after the table is made and before its statements are.
int state_ttl_open(struct state *st, const struct state_spec *spec, struct err *e) LEAT_CHECKED;
void state_ttl_close(struct state *st);
// Notes that a row with this `touched` has been written.
void state_ttl_note(struct state *st, int64_t touched);
int state_sweep_due(struct state *st, int64_t *w, struct err *e);
int state_sweep(struct state *st, int64_t w, int max, struct err *e);
// Makes ttl.scan ready to give the rows that expire first.
int state_ttl_first_rows(struct state *st, struct err *e) LEAT_CHECKED;

// Binds the key to the parameters from `param` on. `scratch` must live until the statement has run.
int state_bind_key(const struct state *st, struct db_stmt *s, int param, const struct state_key *k,
                   struct arena *scratch, struct err *e) LEAT_CHECKED;

// Reads a part of the key from a row whose key begins in the fourth column.
int state_read_part(struct state *st, struct db_stmt *s, int part, struct arena *a,
                    struct value *out, struct err *e) LEAT_CHECKED;

// The scan_on of struct states_ops (state_scan_on.c).
int state_scan_on(struct state *st, bool first,
                  int (*each)(void *arg, const struct state_key *k, struct bytes blob), void *arg,
                  struct err *e);
// The get_many of struct states_ops (readahead.c).
int state_get_many(struct state *st, const struct state_key *keys, int n,
                   int (*each)(void *arg, int i, struct bytes blob), void *arg, struct err *e);

#endif
