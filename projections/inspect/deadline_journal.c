// SPDX-License-Identifier: Apache-2.0
#include "projections/inspect/deadline_journal.h"

#include "projections/jobfile_internal.h"
#include "projections/journal_blocks.h"
#include "projections/stored_numbers.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/db/db_query.h"

static int next_round(struct deadline_history *h, int64_t after, struct arena *a,
                      struct deadline_round *out, struct err *e)
{
    // A row's commit_id is the commit before its own.
    static const char sql[] = "SELECT number, at, content, commit_id FROM _leat_journal"
                              " WHERE kind = 'deadlines' AND number > ?1 ORDER BY number LIMIT 1";
    const struct deadline_journal *j = container_of(h, struct deadline_journal, history);
    struct journal_entry r = {0};
    struct db_stmt *s = NULL;
    int rc = db_query_first(j->db, sql, DB_ARGS(db_int(after)), &s, e);

    if (rc == 1 && db_column_type(s, 2) == DB_BLOB)
        rc = journal_block_find(db_column_blob(s, 2), after, a, &r, e);
    else if (rc == 1)
        r = (struct journal_entry){db_column_int(s, 0), db_column_int(s, 1), db_column_int(s, 3),
                                   arena_copy(a, db_column_text(s, 2))};
    if (rc == 1 && r.value >= *j->last_commit)
        rc = 0;
    if (rc == 1)
        *out = (struct deadline_round){
            .number = r.number, .clock = min_i64(r.time, j->last_clock), .offsets = r.text};
    db_stmt_free(s);
    return rc;
}

static int read_set_back(struct db *db, int64_t *number, struct err *e)
{
    *number = 0;
    int rc = numbers_read(db, NUMBER(DEADLINE_SET_BACK), number, e);

    return rc < 0 ? rc : 0;
}

static int last_set_back(struct deadline_history *h, int64_t *number, struct err *e)
{
    return read_set_back(container_of(h, struct deadline_journal, history)->db, number, e);
}

struct deadline_history *deadline_journal_init(struct deadline_journal *j, struct db *db,
                                               const int64_t *last_commit)
{
    *j = (struct deadline_journal){.history = {.next = next_round, .last_set_back = last_set_back},
                                   .db = db,
                                   .last_commit = last_commit,
                                   .last_clock = INT64_MAX};
    return &j->history;
}

int deadline_journal_is_firing(const struct deadline_journal *j, struct err *e)
{
    int64_t clock = 0;
    int rc = numbers_read(j->db, NUMBER(DEADLINE_FIRING), &clock, e);

    return rc < 0 ? rc : clock != 0;
}

static const int64_t every_commit = INT64_MAX;

static void free_journal(struct deadline_history *h)
{
    heap_free(container_of(h, struct deadline_journal, history));
}

struct deadline_history *deadline_journal_of_store(struct store *s)
{
    struct deadline_journal *j = heap_alloc(sizeof *j);
    struct deadline_history *h = deadline_journal_init(j, jobfile_of(s)->db, &every_commit);

    h->close = free_journal;
    return h;
}

// --- the database of a version that no longer runs ---

struct journal_file {
    struct deadline_journal journal;
    char *path;
    int64_t none_after; // the database has no round with a higher number
    int64_t set_back;   // its NUMBER_DEADLINE_SET_BACK; -1: not read yet
};

static int next_round_of_file(struct deadline_history *h, int64_t after, struct arena *a,
                              struct deadline_round *out, struct err *e)
{
    struct journal_file *f = container_of(h, struct journal_file, journal.history);

    if (after >= f->none_after)
        return 0;
    if (f->journal.db == NULL) {
        struct db *db;
        int opened = file_open_made(f->path, &db, e);

        if (opened != 0)
            return err_wrap(e, opened, "cannot read the deadlines of %s", f->path);
        db_rollback(db);
        f->journal.db = db;
    }
    int rc = next_round(h, after, a, out, e);
    if (rc == 0) {
        f->none_after = after;
        db_close(f->journal.db);
        f->journal.db = NULL;
    }
    return rc;
}

static int last_set_back_of_file(struct deadline_history *h, int64_t *number, struct err *e)
{
    struct journal_file *f = container_of(h, struct journal_file, journal.history);
    struct db *db = NULL;
    int rc = f->set_back < 0 ? file_open_made(f->path, &db, e) : 0;

    if (rc == 0 && f->set_back < 0) {
        rc = read_set_back(db, &f->set_back, e);
        db_close(db);
    }
    *number = f->set_back;
    return rc != 0 ? err_wrap(e, rc, "cannot read the journal of %s", f->path) : 0;
}

static void close_file(struct deadline_history *h)
{
    struct journal_file *f = container_of(h, struct journal_file, journal.history);

    db_close(f->journal.db);
    heap_free(f->path);
    heap_free(f);
}

struct deadline_history *deadline_journal_of_file(const char *path)
{
    struct journal_file *f = heap_alloc(sizeof *f);
    struct deadline_history *h = deadline_journal_init(&f->journal, NULL, &every_commit);

    f->path = heap_strdup(path);
    f->none_after = INT64_MAX;
    f->set_back = -1;
    *h = (struct deadline_history){
        .next = next_round_of_file, .last_set_back = last_set_back_of_file, .close = close_file};
    return h;
}
