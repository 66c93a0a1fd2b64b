// SPDX-License-Identifier: Apache-2.0
//
// The spare room is made by writing and deleting a blob, at every opening and after large writes.
// That leaves free pages in the file, and a WAL of that length, which SQLite overwrites from its
// start after each checkpoint.
#include "runtime/cluster/raft_db.h"

#include <inttypes.h>

#include "runtime/base/crc32c.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"

enum {
    SPARE_BYTES = 512 * 1024,
    CHECKPOINT_BYTES = SPARE_BYTES / 2,
    LARGE_BYTES = SPARE_BYTES / 8, // an entry of this size may have used up the spare room
    CACHE_BYTES = 1024 * 1024,
    HISTORY_ENTRIES = 100 * 1000, // about 2 MB
};

struct raft_db {
    struct db *db;
    char *path;
    int64_t term; // the stored term, or -1 if it is not known
    int32_t vote;
    bool has_checksums; // whether the table `checksums` exists; a full disk may prevent that
    bool has_history;   // whether the table `history` exists
};

static const char schema[] =
    "CREATE TABLE state(name TEXT PRIMARY KEY, value ANY NOT NULL) STRICT, WITHOUT ROWID;"
    "CREATE TABLE entries(log_index INTEGER PRIMARY KEY, term INTEGER NOT NULL,"
    " type INTEGER NOT NULL, data BLOB NOT NULL) STRICT;"
    "CREATE TABLE snapshot(log_index INTEGER PRIMARY KEY, term INTEGER NOT NULL,"
    " members BLOB NOT NULL, members_index INTEGER NOT NULL, data BLOB NOT NULL) STRICT";

static int in_file(const struct raft_db *r, int rc, struct err *e)
{
    return rc < 0 ? err_wrap(e, rc, "%s", r->path) : 0;
}

static int damaged(struct err *e, const char *what)
{
    return err_set(e, LEAT_ECORRUPT, "%s is missing or damaged", what);
}

static struct db_arg blob_arg(struct bytes data)
{
    return db_blob(data.n > 0 ? data : bytes_str(""));
}

static int get_number(struct raft_db *r, const char *name, int64_t *out, struct err *e)
{
    int rc = db_query_number(r->db, "SELECT value FROM state WHERE name = ?1",
                             DB_ARGS(db_str(name)), out, e);

    return rc == 0 ? damaged(e, name) : rc < 0 ? rc : 0;
}

// --- checksums ---

static uint32_t crc_of(int64_t type_or_index, struct bytes members, struct bytes data)
{
    return crc32c_more(crc32c_more((uint32_t)type_or_index, members), data);
}

// Returns LEAT_ECORRUPT if the checksum that is stored for `key` differs. With `is_unique`, no
// other term has the same contents at that index, so a changed term is noticed too.
static int check_crc(struct raft_db *r, int64_t key, int64_t term, uint32_t crc, bool is_unique,
                     struct err *e)
{
    const struct db_arg *args = DB_ARGS(db_int(key), db_int(term), db_int(crc), db_int(is_unique));
    int rc = r->has_checksums ? db_query_exists(r->db,
                                                "SELECT 1 FROM checksums WHERE log_index = ?1 AND "
                                                "iif(term = ?2, crc <> ?3, ?4 AND crc = ?3)",
                                                args, e)
                              : 0;

    return rc != 1 ? rc
                   : err_set(e, LEAT_ECORRUPT, "%s %" PRId64 " does not match its checksum",
                             key < 0 ? "the snapshot at" : "entry", key < 0 ? -key : key);
}

static int write_crc(struct raft_db *r, int64_t key, int64_t term, uint32_t crc, struct err *e)
{
    return r->has_checksums ? db_query_run(r->db, "REPLACE INTO checksums VALUES(?1, ?2, ?3)",
                                           DB_ARGS(db_int(key), db_int(term), db_int(crc)), e)
                            : 0;
}

// --- reading ---

static int load_snapshot(struct raft_db *r, struct raft_log_snapshot *out, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_query_first(r->db, "SELECT log_index, term, members_index, members FROM snapshot",
                            NULL, &s, e);

    if (rc == 1) {
        out->index = db_column_int(s, 0);
        out->term = db_column_int(s, 1);
        out->members_index = db_column_int(s, 2);
        rc = raft_members_decode(db_column_blob(s, 3), &out->members) < 0
                 ? damaged(e, "the snapshot's configuration")
                 : 0;
    }
    db_stmt_free(s);
    return rc;
}

static int load(void *storage, struct raft_stored *out, struct err *e)
{
    struct raft_db *r = storage;
    int64_t vote = 0;

    *out = (struct raft_stored){0};

    int rc = get_number(r, "term", &out->term, e);
    if (rc == 0)
        rc = get_number(r, "vote", &vote, e);
    if (rc == 0)
        rc = load_snapshot(r, &out->snapshot, e);
    if (rc == 0)
        rc = db_query_int(r->db, "SELECT coalesce(min(log_index), 0) FROM entries",
                          &out->first_index, e);
    if (rc == 0)
        rc = db_query_int(r->db, "SELECT count(*) FROM entries", &out->n_entries, e);
    out->vote = (int32_t)vote;
    return in_file(r, rc, e);
}

static int read_entry(void *storage, int64_t index, struct raft_log_entry *out, struct buf *data,
                      struct err *e)
{
    struct raft_db *r = storage;
    struct db_stmt *s = NULL;
    int rc = db_query_first(r->db,
                            "SELECT term, type, data FROM entries "
                            "WHERE log_index = ?1 AND term > 0 AND type BETWEEN 1 AND 3",
                            DB_ARGS(db_int(index)), &s, e);

    if (rc == 1) {
        out->index = index;
        out->term = db_column_int(s, 0);
        out->type = (enum raft_log_type)db_column_int(s, 1);
        buf_append_bytes(data, db_column_blob(s, 2));
        rc = check_crc(r, index, out->term, crc_of(out->type, BYTES_NULL, db_column_blob(s, 2)),
                       out->type == RAFT_LOG_COMMAND, e);
    } else if (rc == 0) {
        rc = err_set(e, LEAT_ECORRUPT, "entry %" PRId64 " is missing or damaged", index);
    }
    db_stmt_free(s);
    return in_file(r, rc, e);
}

// Returns 1 if there is a snapshot, and 0 if not. `data` may be NULL.
static int read_checked_snapshot(struct raft_db *r, struct buf *data, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_query_first(
        r->db, "SELECT log_index, term, members_index, members, data FROM snapshot", NULL, &s, e);

    if (rc == 1) {
        uint32_t crc = crc_of(db_column_int(s, 2), db_column_blob(s, 3), db_column_blob(s, 4));

        if (data != NULL)
            buf_append_bytes(data, db_column_blob(s, 4));
        rc = check_crc(r, -db_column_int(s, 0), db_column_int(s, 1), crc, true, e);
        rc = rc == 0 ? 1 : rc;
    }
    db_stmt_free(s);
    return rc;
}

static int read_snapshot(void *storage, struct buf *data, struct err *e)
{
    struct raft_db *r = storage;
    int rc = read_checked_snapshot(r, data, e);

    return in_file(r, rc == 0 ? damaged(e, "the snapshot") : rc, e);
}

// --- history ---

static struct raft_commit recall(void *storage, int64_t index)
{
    struct raft_db *r = storage;
    struct raft_commit found = {0};
    struct db_stmt *s = NULL;

    if (r->has_history &&
        db_query_first(r->db,
                       "SELECT log_index, term, crc FROM history WHERE log_index <= ?1 AND "
                       "sum = log_index + term + crc ORDER BY log_index DESC LIMIT 1",
                       DB_ARGS(db_int(index)), &s, NULL) == 1)
        found = (struct raft_commit){db_column_int(s, 0), db_column_int(s, 1),
                                     (uint32_t)db_column_int(s, 2)};
    db_stmt_free(s);
    return found;
}

// Remembers the entries that a snapshot of this node's own log is about to delete. A snapshot that
// replaces the log may differ from its entries.
static int write_history(struct raft_db *r, const struct raft_write *w, struct err *e)
{
    if (!r->has_history || w->snapshot == NULL)
        return 0;
    if (w->delete_through > w->snapshot->index)
        return db_query_run(r->db, "DELETE FROM history WHERE log_index >= ?1",
                            DB_ARGS(db_int(w->snapshot->index)), e);

    int rc = db_query_run(r->db,
                          "REPLACE INTO history SELECT *, log_index + term + crc FROM ("
                          "SELECT log_index, term, coalesce(crc | 1, 0) AS crc FROM entries "
                          "LEFT JOIN checksums USING (log_index, term) WHERE log_index <= ?1)",
                          DB_ARGS(db_int(w->delete_through)), e);
    return rc < 0 ? rc
                  : db_query_run(r->db,
                                 "DELETE FROM history WHERE log_index <= ?1 AND log_index NOT IN ("
                                 "SELECT min(log_index) FROM history WHERE log_index <= ?1 "
                                 "GROUP BY term)",
                                 DB_ARGS(db_int(w->delete_through - HISTORY_ENTRIES)), e);
}

// --- writing ---

static int write_snapshot(struct raft_db *r, const struct raft_write *w, struct err *e)
{
    const struct raft_log_snapshot *s = w->snapshot;
    struct buf members = BUF_EMPTY;
    int rc = db_exec(r->db, "DELETE FROM snapshot", e);

    raft_members_encode(&s->members, &members);
    if (rc == 0)
        rc = db_query_run(r->db, "INSERT INTO snapshot VALUES(?1, ?2, ?3, ?4, ?5)",
                          DB_ARGS(db_int(s->index), db_int(s->term), db_blob(buf_bytes(&members)),
                                  db_int(s->members_index), blob_arg(w->snapshot_data)),
                          e);
    if (rc == 0 && r->has_checksums) // drops the checksums of old snapshots and entries
        rc = db_exec(r->db,
                     "DELETE FROM checksums WHERE log_index NOT IN (SELECT log_index FROM entries)",
                     e);
    if (rc == 0)
        rc = write_crc(r, -s->index, s->term,
                       crc_of(s->members_index, buf_bytes(&members), w->snapshot_data), e);
    buf_deinit(&members);
    return rc;
}

static int write_entry(struct raft_db *r, const struct raft_log_entry *entry, struct err *e)
{
    const struct db_arg *args = DB_ARGS(db_int(entry->index), db_int(entry->term),
                                        db_int(entry->type), blob_arg(entry->data));
    int rc = db_query_run(r->db, "DELETE FROM entries WHERE log_index >= ?1", args, e);

    if (rc == 0)
        rc = db_query_run(r->db, "INSERT INTO entries VALUES(?1, ?2, ?3, ?4)", args, e);
    return rc < 0 ? rc : write_crc(r, entry->index, entry->term, raft_entry_crc(entry), e);
}

// Commits the transaction, or rolls it back if `rc` is an error.
static int finish(struct raft_db *r, int rc, struct err *e)
{
    if (rc < 0)
        db_rollback(r->db);
    else
        rc = db_commit(r->db, e);
    // After a failure, the checkpoint makes room in the WAL. If it fails itself, nothing is lost.
    int ignored = db_checkpoint(r->db, rc < 0 ? 0 : CHECKPOINT_BYTES, NULL);
    (void)ignored;
    return rc;
}

// Makes spare room, as far as the disk allows. The checkpoint follows only the second commit, since
// one after a large commit would truncate the WAL.
static void reserve_room(struct raft_db *r)
{
    if (fail_switch("raft_no_spare_room"))
        return;

    int rc = db_query_run(r->db, "REPLACE INTO state VALUES('spare', zeroblob(?1))",
                          DB_ARGS(db_int(SPARE_BYTES)), NULL);
    if (rc == 0)
        rc = db_begin(r->db, NULL);
    if (rc == 0)
        rc = db_exec(r->db, "DELETE FROM state WHERE name = 'spare'", NULL);
    (void)finish(r, rc, NULL);
}

static int write_change(void *storage, const struct raft_write *w, struct err *e)
{
    struct raft_db *r = storage;
    int rc = failpoint("raft_write");

    if (rc < 0)
        return in_file(r, err_set(e, rc, "%s", err_name(rc)), e);
    rc = db_begin(r->db, e);
    if (rc == 0 && (w->term != r->term || w->vote != r->vote))
        rc = db_query_run(r->db, "REPLACE INTO state VALUES('term', ?1), ('vote', ?2)",
                          DB_ARGS(db_int(w->term), db_int(w->vote)), e);
    if (rc == 0)
        rc = write_history(r, w, e);
    if (rc == 0 && w->delete_through > 0)
        rc = db_query_run(r->db, "DELETE FROM entries WHERE log_index <= ?1",
                          DB_ARGS(db_int(w->delete_through)), e);
    if (rc == 0 && w->snapshot != NULL)
        rc = write_snapshot(r, w, e);
    if (rc == 0 && w->entry != NULL)
        rc = write_entry(r, w->entry, e);
    rc = finish(r, rc, e);
    r->term = rc == 0 ? w->term : -1;
    r->vote = w->vote;
    if (rc == 0 && (w->snapshot != NULL || (w->entry != NULL && w->entry->data.n > LARGE_BYTES)))
        reserve_room(r);
    return in_file(r, rc, e);
}

const struct raft_storage_ops raft_db_ops = {load, read_entry, read_snapshot, write_change, recall};

// --- opening ---

static int create_tables(struct raft_db *r, const struct raft_db_config *c, struct err *e)
{
    int rc = db_begin(r->db, e);

    if (rc == 0)
        rc = db_exec(r->db, schema, e);
    if (rc == 0)
        rc = db_query_run(r->db,
                          "INSERT INTO state VALUES('format', ?1), ('node', ?2), ('disk_id', ?3), "
                          "('term', 0), ('vote', 0)",
                          DB_ARGS(db_int(VERSION_OF(RAFT_DATABASE)), db_int(c->node),
                                  db_blob(bytes_of(c->disk.b, sizeof c->disk.b))),
                          e);
    rc = finish(r, rc, e);
    return rc < 0 ? rc : db_sync_path(c->data_dir, e);
}

static int check_owner(struct raft_db *r, const struct raft_db_config *c, struct err *e)
{
    int64_t format = 0, node = 0;
    int rc = get_number(r, "format", &format, e);

    if (rc == 0 && format != VERSION_OF(RAFT_DATABASE))
        return err_set(e, LEAT_EUNSUPPORTED,
                       "it has format %" PRId64
                       ", and this release knows format %d: upgrade leat. If no newer release has "
                       "run here, the file is damaged: empty the data directory",
                       format, VERSION_OF(RAFT_DATABASE));
    if (rc == 0)
        rc = get_number(r, "node", &node, e);
    if (rc == 0)
        rc = db_query_exists(r->db, "SELECT 1 FROM state WHERE name = 'disk_id' AND value = ?1",
                             DB_ARGS(db_blob(bytes_of(c->disk.b, sizeof c->disk.b))), e);
    if (rc == 0 || (rc == 1 && node != c->node))
        return err_set(e, LEAT_EFENCED,
                       "it comes from another data directory, of node %" PRId64
                       ": empty this directory, and the other nodes will fill it again",
                       node);
    return rc < 0 ? rc : 0;
}

// Adds the table of checksums if it is missing, and verifies the snapshot. Loading the log reads,
// and so verifies, every entry.
static int open_checksums(struct raft_db *r, struct err *e)
{
    int rc = db_exec(r->db,
                     "CREATE TABLE IF NOT EXISTS checksums(log_index INTEGER PRIMARY KEY,"
                     " term INTEGER NOT NULL, crc INTEGER NOT NULL) STRICT",
                     e);

    r->has_checksums = rc == 0;
    return rc == 0 ? read_checked_snapshot(r, NULL, e) : rc == LEAT_ENOSPC ? 0 : rc;
}

static int open_history(struct raft_db *r, struct err *e)
{
    if (!r->has_checksums)
        return 0;

    int rc = db_exec(r->db,
                     "CREATE TABLE IF NOT EXISTS history(log_index INTEGER PRIMARY KEY,"
                     " term INTEGER NOT NULL, crc INTEGER NOT NULL, sum INTEGER NOT NULL) STRICT",
                     e);
    r->has_history = rc == 0;
    return rc == LEAT_ENOSPC ? 0 : rc;
}

int raft_db_open(struct raft_db **out, const struct raft_db_config *config, struct err *e)
{
    struct raft_db *r = heap_zalloc(sizeof *r);
    struct db_options options = {
        .mode = DB_WRITER, .create = config->create, .cache_bytes = CACHE_BYTES};

    r->path = heap_printf("%s/" RAFT_DB_NAME, config->data_dir);
    r->term = -1;

    int rc = db_open(&r->db, r->path, &options, e);
    if (rc == 0) {
        rc = db_query_exists(r->db, "SELECT 1 FROM sqlite_schema", NULL, e);
        if (rc == 0)
            rc = config->create ? create_tables(r, config, e)
                                : err_set(e, LEAT_ENOTFOUND, "the file is empty");
        if (rc >= 0)
            rc = check_owner(r, config, e);
        if (rc >= 0)
            rc = open_checksums(r, e);
        rc = in_file(r, rc < 0 ? rc : open_history(r, e), e);
    }
    if (rc < 0) {
        raft_db_close(r);
        return rc;
    }
    reserve_room(r);
    *out = r;
    return 0;
}

void raft_db_close(struct raft_db *db)
{
    if (db == NULL)
        return;
    db_close(db->db);
    heap_free(db->path);
    heap_free(db);
}
