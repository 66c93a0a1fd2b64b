// SPDX-License-Identifier: Apache-2.0
//
// Reads rows from copies of a job database for time travel: single rows by key, table digests for
// comparison, and tables as of an event time from their history tables.
#ifndef LEAT_PROJECTIONS_INSPECT_TIME_TRAVEL_ROWS_H
#define LEAT_PROJECTIONS_INSPECT_TIME_TRAVEL_ROWS_H

#include "projections/inspect/replay_file.h"

// A primary key, with values as a query shows them. For a column of type `any`, user input may mean
// a string or a number, so each part has two interpretations.
struct snapshot_key {
    const struct value *parts, *alternatives;
    int n;
};

// Parses a key from one string per key column. Fails with LEAT_EUSAGE.
int time_travel_key_parse(struct replay_file *f, int table, const char *const *texts, size_t n,
                          struct snapshot_key *out, struct err *e) LEAT_CHECKED;
// Wraps a key value (an array for a composite key) in a snapshot_key, without copying it.
struct snapshot_key time_travel_key_of(const struct value *key);
bool time_travel_key_matches(const struct snapshot_key *k, const struct value *key,
                             struct arena *tmp);

// These read the row with key `k`, from the copy or from the replay; VALUE_OF_NULL if it is absent.
int time_travel_row_stored(struct replay_file *f, int table, const struct snapshot_key *k,
                           struct arena *a, struct value *row, struct err *e) LEAT_CHECKED;
int time_travel_row_replayed(struct store *s, int table, const struct snapshot_key *k,
                             struct arena *a, struct value *row, struct err *e) LEAT_CHECKED;
// Brings the materialized views of a replay up to date, if a step is open.
int time_travel_refresh_views(struct store *s, struct err *e) LEAT_CHECKED;

struct time_travel_digest {
    int64_t rows;
    uint64_t hash; // a hash of all rows that does not depend on their order
};

// Counts and hashes the rows of table `t` or, if `t` is NULL, the job's parked records.
int time_travel_digest(struct replay_file *f, const struct jobtable *t,
                       struct time_travel_digest *out, struct err *e) LEAT_CHECKED;

// The tables that a statement reads.
struct read_set {
    bool *tables;    // for each table: the statement reads it or its history
    bool other;      // the statement reads a history table or a system table
    bool is_unknown; // all tables are marked, and `other` may be wrongly false
};

// Finds the tables that `sql` reads. NULL counts as reading all of them.
void read_set_find(struct replay_file *f, const char *sql, struct read_set *out);
// Replaces the rows of the tables in `r` with their versions at event time `at`, and returns 1.
// Returns 0 and changes nothing unless all have a history that reaches back that far.
int time_travel_rows_rewind(struct replay_file *f, const struct read_set *r, int64_t at,
                            struct err *e) LEAT_CHECKED;

#endif
