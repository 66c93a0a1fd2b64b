// SPDX-License-Identifier: Apache-2.0
//
// A session is one connection to PostgreSQL, up to its first error. Only what the session has
// committed to the local SQLite queue (the spool) outlives it. So recovery from every error and
// every crash is the same: the receiver thread starts a new session from the spool's state.
//
//   pg_session.c     opens the spool and the connection; commits, trims and cleans
//   catalog.c        finds the tables and the publication, and adjusts the publication
//   table_members.c  finds the partitions and inheritance children of the tables
//   column_selection.c   decides which columns are read and published, and erases the others
//   outbox_children.c    checks that no event of an outbox's child table is missed
//   outbox_partitions.c  warns where the partitions of an outbox can lose or repeat events
//   pg_handshake.c   compares the server with the spool's notes, and creates the slot
//   initial_snapshot.c   reads snapshots, and merges them into the stream
//   replication.c    reads the replication stream
//   stream_recovery.c        gives up a slot whose stream always fails at the same position
//   record_time.c    derives the timestamps of records from the server's times
//   outbox_polling.c        reads the rows that became visible between two snapshots
//   used_columns.c   reports columns that the job uses and the table does not deliver
//   ordered_columns.c    warns where the job orders a column whose text does not sort by value
//   waivers.c        decides what `leat inputs resume` waives
//   binary_columns.c lists the bytea, decimal and time columns for the job
//   spool_follower.c loads the spool and checks the catalog for a version that is being built
//
// In a replicated job a takeover may discard the spool's last commits, so PostgreSQL is changed
// only on the basis of confirmed ones (db/commit_gate.h):
//
//   change                                     waits for
//   anything, including the connection         the spool as the session found it
//   ending the sessions of previous owners     the same (session_fencing.h)
//   creating the publication and the slot      the commit that names the slot
//   advancing the slot, also by a keepalive    the commit that stores that LSN
//   deleting or marking outbox rows            the job's commit that has processed them
//
// A session that fails with LEAT_EAGAIN is restarted silently. After LEAT_ESTOPPED, the job stays
// stopped until the user runs `leat inputs resume`.
#ifndef LEAT_CONNECT_POSTGRES_PG_SESSION_H
#define LEAT_CONNECT_POSTGRES_PG_SESSION_H

#include "runtime/connect/postgres/replication_slot_continuity.h"
#include "runtime/connect/postgres/pg_receiver.h"
#include "runtime/connect/postgres/source_table.h"

// Notes (key-value metadata in the spool) about the database. They are changed in memory and stored
// by pg_session_commit.
enum pg_session_note {
    NOTE_DATABASE, // database, slot and timeline are as in struct pg_position
    NOTE_SLOT,
    NOTE_TIMELINE,
    NOTE_LSN,  // the stored value of pg_session.lsn
    NOTE_TIME, // the stored value of pg_session.time_ms
    NOTE_WENT_BACK,
    NOTE_PUBLICATION, // the publication's oid
    NOTE_OPTIONS,     // xmin of the publication's row; "" while its options are unsuitable
    NOTE_SOURCES,     // the tables that the last session read, by stream number: "<1><2>"
    NOTE_STUCK,       // "LSN: error" of a stream that cannot continue from that position
    NOTE_REDATED,     // the LSN of the last commit whose time was not trusted
    NOTE_SHOWN,       // the condition that `leat inputs resume` would waive (waivers.c)
    NOTE_WAIVED,      // the conditions that it has waived, in the form of column_set.h
    NOTE_SPENT,       // the ids of the requests that preceded NOTE_SHOWN, in the same form
    NOTE_ROLLED_BACK, // "LSN XID...": ids that were rolled back by the polls up to that LSN
    PG_SESSION_NOTES
};

// A note that stands for the file SPOOL_RESTORED in a replicated job, unless it is empty.
#define PG_NOTE_RESTORED "restored"

// Keys of the metadata that is stored locally for each table.
enum table_note {
    // The LSN of the last snapshot or, when polling, the last poll's snapshot; "" if one is due.
    TABLE_READ,
    TABLE_MEMBERSHIP, // pg_session_table.membership at the time of the snapshot
    TABLE_SHAPE,      // the table's schema fingerprint at the time of the snapshot
    TABLE_HANDLES,    // the table oid and key column by which outbox rows are deleted
    TABLE_STUCK,      // set if a replicated change of this table could not be converted
    TABLE_COLUMNS,    // the columns that the spool may hold (column_selection.c)
    TABLE_CHILDREN,   // an outbox's children (outbox_children.c) or partitions
    TABLE_REPEATS,    // set if the next snapshot must publish unchanged rows too
    TABLE_GAP,        // set if a captured table has missed changes since its last snapshot
    TABLE_SNAPSHOT,   // "LSN END OID...": that snapshot, spool_stream.snapshot_end, and the members
    TABLE_IDENTIFIED, // the stored value of spool_stream.identified_from
    TABLE_LOST_ROWS,  // spool_stream.has_lost_rows; for a captured table, up to which version
    TABLE_ID_SAMPLE,  // hashes or ranges of the ids of some earlier rows (reused_ids.h)
    TABLE_PURGED,     // "SWEPT PURGED", the stored values of those fields of spool_stream
    TABLE_NOTES
};

struct pg_session_table {
    struct pg_table table;
    const char *stream_name;
    struct buf notes[TABLE_NOTES];
    int64_t first_end; // the end of the table's queue when the session began
    // The end and the size of the processed records that await a backup or a new version.
    int64_t kept_end, kept_bytes;
    int64_t purged_at_ms; // the wall clock when old tombstones were last purged
    bool withheld;        // the job may not read the queue until its binary columns are known
    int failed_checks;    // consecutive failures of outbox_partitions_check
    // The following fields are read from PostgreSQL's catalog.
    bool partitioned;
    int n_entries; // how many of the members need an entry in the publication: no partition does
    bool readable; // the role may select from the whole table
    const char *published_ancestor; // a table under whose name this partition is published, or ""
    const char *oversends;          // a member that is published with unread columns, or NULL
    bool identified; // has a replica identity, without which published updates are rejected
    // The name of the table or partition whose replica identity has an unpublished generated
    // column, or "". PostgreSQL 18 rejects updates to such a table if updates are published.
    const char *generating;
    const char *child; // a table that inherits from this one, and is not read; NULL: there is none
    const char *membership; // changes if the table is recreated or leaves the publication
    const char *shape;      // schema fingerprint from pg_table_kind.check
};

struct pg_session_publication {
    const char *oid;     // "": the publication does not exist
    const char *version; // xmin of its catalog row, which changes when it is altered
    bool fits;           // both of the following hold
    bool has_operations; // the publication includes all operations that the job needs
    bool has_names;      // it sends the changes of partitions under the names that the job needs
    bool has_changes;    // the publication includes updates or deletes
    bool has_all_tables; // FOR ALL TABLES
};

struct pg_session {
    struct pg_receiver *receiver;
    const struct plan_postgres *plan;
    bool follows;        // the session changes neither the spool nor PostgreSQL
    bool resumed;        // `leat inputs resume` has allowed a new snapshot despite lost changes
    bool repeats_resume; // the pending `leat inputs resume` preceded NOTE_SHOWN
    const char *needed_waivers; // the part of NOTE_WAIVED that waivers_require has used
    const char *unwaived;       // the condition for which waivers_require has failed, or NULL
    struct spool *spool;
    struct pg_connection *conn;     // the connection for ordinary SQL
    struct pg_connection *stream;   // the replication connection
    struct pg_connection *snapshot; // the connection that has a snapshot open, or NULL
    struct err refusal;             // why the sessions of previous owners could not be ended
    struct pg_session_table *tables;
    int n_tables, n_keyed;
    bool by_partition; // changes are published under the names of partitions (table_members.c)
    struct pg_session_publication publication;
    uint64_t catalog; // hash of everything read from the catalog
    uint64_t altered; // hash of the row versions that catalog_recheck_quickly has last accepted
    struct buf notes[PG_SESSION_NOTES];
    uint64_t lsn;                // all transactions that committed below this LSN have been read
    int64_t time_ms;             // time of the newest record; never decreases
    struct pg_landmark landmark; // stored with `lsn`; not used when polling
    // The LSN of the open snapshot, which the stream has to reach first; 0: there is none.
    uint64_t snapshot_lsn;
    int64_t snapshot_ms;             // the server's time when it was taken
    int64_t ticket;                  // the ticket of the spool's last commit
    int64_t trim_at_ms, check_at_ms; // when to next delete processed rows, and recheck the catalog
    struct arena arena;              // lives as long as the session
    struct arena scratch;            // reset between transactions
    struct arena row;                // reset after each row
};

// --- pg_session.c ---

// Connects to PostgreSQL and reads changes until an error occurs, which it returns.
int pg_session_run(struct pg_receiver *f, struct err *e) LEAT_CHECKED;
void pg_session_init(struct pg_session *v, struct pg_receiver *f);
// Closes the session's connections and its spool.
void pg_session_deinit(struct pg_session *v);
// Reads the notes and the streams from v->spool.
int pg_session_load(struct pg_session *v, struct err *e) LEAT_CHECKED;
// Opens v->stream, or another connection for ordinary SQL.
int pg_session_open_connection(struct pg_session *v, struct pg_connection **conn,
                               struct err *e) LEAT_CHECKED;
// Updates the note TABLE_SNAPSHOT, unless a snapshot is due.
void pg_session_note_snapshot(struct pg_session *v, struct pg_session_table *t);
// Commits the local queue, which makes the records read so far durable and visible to the job.
int pg_session_commit(struct pg_session *v, struct err *e) LEAT_CHECKED;
// Waits until the spool's last commit is confirmed. Returns LEAT_ECANCELED if it never will be.
int pg_session_await_confirmation(struct pg_session *v, struct err *e) LEAT_CHECKED;
// Returns whether the spool's last commit is confirmed, for assertions where PostgreSQL is changed.
bool pg_session_is_confirmed(const struct pg_session *v);
// Discards the uncommitted records in the local queue, and stores one metadata entry for table `t`,
// or for the database if `t` is NULL. The session must end afterwards.
int pg_session_abort(struct pg_session *v, struct pg_session_table *t, int note, const char *text,
                     struct err *e) LEAT_CHECKED;
// Returns LEAT_ESTOPPED with `why` and how to resume. `t` is NULL if all tables are affected.
// `same_history` is false if the server may lack deletions or marks that the job has made.
int pg_session_stop(struct pg_session *v, const struct pg_session_table *t, bool same_history,
                    const char *why, struct err *e);
// Queries the table's rows that match the SQL `condition`, and queues them as records for the job.
int pg_session_read(struct pg_session *v, struct pg_session_table *t, struct pg_connection *conn,
                    const char *condition, struct err *e) LEAT_CHECKED;
// Deletes or marks every outbox row in PostgreSQL that has already been copied to the local queue.
int pg_session_clean_all(struct pg_session *v, struct pg_session_table *t,
                         struct err *e) LEAT_CHECKED;
// Deletes processed rows and rechecks the catalog, when due. May commit, so call it only between
// transactions. Returns LEAT_EAGAIN if the local queue is full or the catalog has changed.
int pg_session_maintain(struct pg_session *v, struct err *e) LEAT_CHECKED;
// Reports to the job that PostgreSQL has responded, and whether it has more changes to send.
void pg_session_streaming(struct pg_session *v, bool behind);
void pg_session_set_note(struct buf *note, const char *text);

#define PG_SESSION_STANDBY_TASK                                                                    \
    "a commit is not visible yet, since it waits for a synchronous standby"
#define PG_SESSION_SLOT_TASK                                                                       \
    "creating a slot, which waits for the open transactions (see pg_stat_activity)"
#define PG_SESSION_LOCK_TIMEOUT "'500ms'"
#define PG_SESSION_NOW_SQL "(extract(epoch from clock_timestamp()) * 1000)::bigint"

// --- catalog.c ---

int catalog_read(struct pg_session *v, struct err *e) LEAT_CHECKED;
// Returns LEAT_EAGAIN if the catalog has changed since catalog_read.
int catalog_recheck(struct pg_session *v, struct err *e) LEAT_CHECKED;
// Does the same with a single query, unless a table, a column or a partition has been altered.
int catalog_recheck_quickly(struct pg_session *v, struct err *e) LEAT_CHECKED;
// Creates or alters the publication if needed, and reads the catalog again.
int catalog_publish(struct pg_session *v, struct err *e) LEAT_CHECKED;

void catalog_add_to_hash(struct pg_session *v, const char **cells, int n);
// Returns an SQL expression for the table that a source's setting `table` names.
const char *catalog_table_oid(struct arena *a, const char *given);

// --- table_members.c ---

int members_read(struct pg_session *v, struct pg_session_table *t, struct err *e) LEAT_CHECKED;
// Returns LEAT_EAGAIN if the open snapshot has a partition that is no member.
// The stream may describe it only before the snapshot's LSN, and it may be gone at the next check.
int members_check_snapshot(struct pg_session *v, const struct pg_session_table *t,
                           struct err *e) LEAT_CHECKED;
// Checks the sources that have rows in common, and sets pg_session.by_partition.
int members_check_overlaps(struct pg_session *v, struct err *e) LEAT_CHECKED;

// --- column_selection.c ---

// Returns the member under a publication entry whose replica identity `list` does not cover, or
// NULL.
const struct pg_member *selection_uncovered(const struct pg_session_table *t, int entry,
                                            const char *list);
// Returns LEAT_EINVAL with the reason why that member cannot be published with `list`.
int selection_reject_list(const struct pg_session *v, const struct pg_member *m, const char *list,
                          struct err *e);
// Reduces the table's columns to those that are read, and checks the role's privileges on them.
int selection_apply(struct pg_session *v, struct pg_session_table *t, struct err *e) LEAT_CHECKED;
// Decides which column list each of the table's publication entries should have.
int selection_plan_entries(struct pg_session *v, struct pg_session_table *t,
                           struct err *e) LEAT_CHECKED;
// Erases stored columns that are no longer read, and notes which remain. May commit. Until the
// session is `connected`, only the job's own settings are known.
int selection_store(struct pg_session *v, bool connected, struct err *e) LEAT_CHECKED;
// Logs how the publication's column list differs from the job's settings.
void selection_report(struct pg_session *v, const struct pg_session_table *t);

// --- outbox_children.c ---

// Sets *why if events of a child table may have been missed.
int outbox_children_gap(struct pg_session *v, struct pg_session_table *t, const char **why,
                        struct err *e) LEAT_CHECKED;
// Notes that the current children are read from now on.
void outbox_children_store(struct pg_session *v, struct pg_session_table *t, uint64_t server_lsn);
// Parses the next child of the note TABLE_CHILDREN. *until is UINT64_MAX for a current child.
bool outbox_children_next(const char **note, uint32_t *oid, uint64_t *until);

// --- outbox_partitions.c ---

// Warns of the partitions that have been attached with rows since the last call.
int outbox_partitions_check(struct pg_session *v, struct pg_session_table *t,
                            struct err *e) LEAT_CHECKED;
// Does the same, and warns if the partition key makes updates move rows.
int outbox_partitions_begin(struct pg_session *v, struct pg_session_table *t,
                            struct err *e) LEAT_CHECKED;

// --- pg_handshake.c ---

// Checks that reading can resume at pg_session.lsn, and creates the slot if needed. Tables that
// cannot resume are marked for a new snapshot.
int pg_handshake(struct pg_session *v, struct err *e) LEAT_CHECKED;
int pg_find_slot(struct pg_session *v, struct pg_slot *out, struct err *e) LEAT_CHECKED;

// --- stream_recovery.c ---

// Counts the stream's failure `rc` at the spool's position, and returns the session's result.
int pg_stream_failed(struct pg_session *v, uint64_t stored, int rc, struct err *e) LEAT_CHECKED;
// Returns NOTE_STUCK if the slot is to be given up, and otherwise NULL.
const char *pg_stream_stuck(struct pg_session *v);

// --- record_time.c ---

void pg_session_advance_time(struct pg_session *v, int64_t time_ms);
// Returns the time for the records of the transaction whose commit is at `lsn`.
int64_t pg_time_of_commit(struct pg_session *v, uint64_t lsn, int64_t commit_ms, int64_t sent_ms);
// Tests whether a commit below pg_session.lsn is too new to have been read before.
bool pg_time_rules_out_repeat(struct pg_session *v, uint64_t lsn, int64_t commit_ms);
// Sets the spool's timestamps back if they are in the future. May commit.
int pg_time_repair(struct pg_session *v, struct err *e) LEAT_CHECKED;

// --- used_columns.c ---

// Warns about columns that the job uses in vain. Fails if the table has lost a column that the
// job uses and has received so far, or if its new key does not fit the job's copy.
int used_columns_check(struct pg_session *v, struct pg_session_table *t,
                       struct err *e) LEAT_CHECKED;

// --- ordered_columns.c ---

// Warns about the columns that the job misorders, and sets pg_table.ordered_dates.
void ordered_columns_check(struct pg_session *v, struct pg_session_table *s);
// Warns if a row has a year that the job misorders. `cells` may be NULL.
void ordered_columns_take(struct pg_session *v, const struct pg_table *t,
                          const struct bytes *cells);

// --- waivers.c ---

// Applies a pending `leat inputs resume`, and sets pg_session.resumed. Precedes the first commit.
void waivers_begin(struct pg_session *v);
// Fails with the message `condition`, unless an operator has seen and waived it.
int waivers_require(struct pg_session *v, const char *condition, struct err *e) LEAT_CHECKED;
// Forgets the waivers that the handshake has used up. Precedes the handshake's commit.
void waivers_end(struct pg_session *v);
// Stores the condition that the handshake has failed for, if any. Returns the session's result.
int waivers_note_failure(struct pg_session *v, int failure, struct err *e) LEAT_CHECKED;

// --- binary_columns.c ---

// Notes in the spool which of these columns are binary in the table's next records.
int binary_columns_note(struct pg_table *t, const struct pg_column *columns, int n,
                        struct err *e) LEAT_CHECKED;
// Decides whether the job's version gets bytes or base64. Precedes the session's first commit.
int binary_columns_open(struct pg_session *v, struct err *e) LEAT_CHECKED;
// Tests whether `p` may have to change that decision in the spool at `path`, which the version
// `running` reads.
bool binary_columns_may_change(const struct plan *p, int running, const char *path);
// Notes which of the catalog's columns are binary, and warns if the job gets them as base64.
int binary_columns_begin(struct pg_session *v, struct pg_session_table *t,
                         struct err *e) LEAT_CHECKED;

// --- initial_snapshot.c ---

// Opens a snapshot if a table has no note TABLE_READ. Reads it at once, or leaves
// pg_session.snapshot_lsn set for the stream to reach.
int initial_snapshot_begin(struct pg_session *v, struct err *e) LEAT_CHECKED;
// Reads those tables from the open snapshot, closes it, and commits.
int initial_snapshot_finish(struct pg_session *v, bool has_caught_up, struct err *e) LEAT_CHECKED;

// --- replication.c and outbox_polling.c: neither returns 0 ---

int replication_run(struct pg_session *v, struct err *e) LEAT_CHECKED;
int polling_run(struct pg_session *v, struct err *e) LEAT_CHECKED;

// Returns 1 if the server's transactions contradict the last polls that have found rows.
int polling_finds_restore(struct pg_session *v, struct err *e) LEAT_CHECKED;

#endif
