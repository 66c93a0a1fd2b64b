// SPDX-License-Identifier: Apache-2.0
//
// Reads an application's transactional outbox table in SQLite, in commit order. See
// outbox_file_reader.c.
#ifndef LEAT_CONNECT_SQLITE_OUTBOX_FILE_READER_H
#define LEAT_CONNECT_SQLITE_OUTBOX_FILE_READER_H

#include <sys/types.h>

#include "runtime/connect/sqlite/writer_idle_predictor.h"
#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/clock.h"
#include "runtime/db/db.h"
#include "runtime/engine/source.h"
#include "runtime/plan/plan.h"
#include "runtime/record/batch.h"

enum outbox_statement {
    OUTBOX_SCHEMA,
    OUTBOX_END,
    OUTBOX_LEAST,
    OUTBOX_ONE,
    OUTBOX_ROWS,
    OUTBOX_SPAN,
    OUTBOX_MARKED,
    OUTBOX_CLEAN,
    OUTBOX_LEFT,
    OUTBOX_STATEMENTS
};

struct outbox_file {
    const struct plan_source *source;
    const struct plan_outbox *plan;
    char *mark;        // the column that after = "mark" sets
    bool skips_marked; // another program may have marked rows, and those are not read
    int mark_at;       // with skips_marked: the result column index of the mark
    const char *name;  // the input's name in the job
    struct clock *clock;
    struct db *db; // NULL: not open
    dev_t dev;
    ino_t ino;
    struct db_rowid rowid;
    struct db_stmt *stmts[OUTBOX_STATEMENTS];
    bool polled;
    int64_t version;      // PRAGMA data_version at the last poll
    int64_t schema;       // schema_version when the columns were checked
    int64_t end;          // rows below this rowid may be read; never decreases
    int64_t committed;    // the job has committed all rows below this rowid; -1: not known yet
    int64_t cleaned;      // rows below this rowid are deleted or marked; -1: not known yet
    int64_t released;     // no other version of the job needs the rows below this rowid
    int64_t backed_up;    // with after = "backup": a backup has the results of the rows below this
    bool may_be_restored; // the job's files may lack rows that an earlier run has cleaned up
    int64_t missed;       // the first row that they lack; 0: none
    const char *warns;    // the job to warn of a gap at its start; NULL: none, or it has started
    int column[5];        // result column indexes of the five required outbox columns
    // The rowid and hash of the last committed row and of all rows read since, in rowid order.
    struct source_mark *marks;
    size_t n_marks, marks_cap;
    // These times are readings of the monotonic clock.
    int64_t moved_ms;  // when a row last arrived or was cleaned
    int64_t locked_ms; // since when the file has been locked; 0: it is readable
    int64_t clean_ms;  // the earliest time for the next cleanup
    int64_t build_ms;  // when to next ask for the offset of a version that is being built
    int64_t dirty_ms;  // since when published rows have awaited cleanup; 0: none do
    int64_t warned_ms; // time of the last warning that the application is never idle
    int slice;         // rows to delete or mark per transaction, in WAL mode
    // The next four fields are for a file with a rollback journal.
    struct idle_predictor predictor;
    bool alone;         // no other process has the file open, and none can open it now
    int64_t held_ms;    // how long one cleanup is expected to lock the file
    int64_t spent_ms;   // leat's budget for locking the file is used up until this time
    struct arena arena; // memory for one row
    struct batch_builder batch;
};

void outbox_file_init(struct outbox_file *f, const struct plan_source *s, struct clock *c);
void outbox_file_deinit(struct outbox_file *f);

// Opens the file if needed and updates f->end, which may still lag behind the newest rows. Returns
// LEAT_ENOTFOUND if the file or table is missing, LEAT_EBUSY if the file stays locked too long, and
// LEAT_ESTOPPED if the table is not a valid outbox or its rowids went backwards.
int outbox_file_poll(struct outbox_file *f, struct err *e) LEAT_CHECKED;
// Appends about `bytes_max` of batches with the rows in [from, end) to `out`, and sets *next to the
// next rowid. Appends nothing and sets *next to `from` if the file is busy.
int outbox_file_read(struct outbox_file *f, int64_t from, size_t bytes_max, struct buf *out,
                     int64_t *next, struct err *e) LEAT_CHECKED;
// Returns the rowid and hash of the newest row below `next`, which the job stores with its offset.
struct source_mark outbox_file_mark(const struct outbox_file *f, int64_t next);
// After a restart, returns LEAT_ESTOPPED if the last row read (rowid and hash `m`) has changed.
int outbox_file_resume(struct outbox_file *f, struct source_mark m, struct err *e) LEAT_CHECKED;
void outbox_file_forget(struct outbox_file *f);
// Records that the rows below `next` are committed and may be cleaned.
void outbox_file_committed(struct outbox_file *f, int64_t next);
// Deletes or marks one batch of the rows that the job has committed. Returns 1 if more are left,
// and 0 if none are or cleanup must wait.
int outbox_file_clean(struct outbox_file *f, struct err *e) LEAT_CHECKED;

// Calls `what` to read the database without locking, and retries if the application wrote.
int outbox_try_read(struct outbox_file *f, int (*what)(struct outbox_file *f, void *, struct err *),
                    void *arg, struct err *e) LEAT_CHECKED;
int outbox_stmt(struct outbox_file *f, enum outbox_statement which, struct db_stmt **out,
                struct err *e) LEAT_CHECKED;
bool outbox_is_altered(struct outbox_file *f);
// Returns LEAT_ESTOPPED with a message like "outbox shop: table outbox in app.db: WHY".
int outbox_stop(struct outbox_file *f, struct err *e, const char *fmt, ...) LEAT_PRINTF(3, 4);
int64_t outbox_mono_ms(const struct outbox_file *f);

#endif
