// SPDX-License-Identifier: Apache-2.0
#include "projections/journal_blocks.h"

#include "projections/jobfile_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/varint.h"
#include "runtime/db/db_query.h"
#include "runtime/record/batch.h"

enum {
    BLOCK_BYTES = 64 * 1024, // a block is also full at this size, before compression
    INFLATED_BYTES_MAX = 64 << 20,
};
enum { NUMBER, TIME, VALUE, LENGTH, FIELDS };

// How one log is packed. ?1 and ?2 of `remove` are the numbers of the first and the last entry.
struct packed_log {
    const char *kind, *select, *remove;
};

// A start counts the records since the last position, and the age of unpublished outputs is that
// of their commit. So those commits stay rows too.
static const struct packed_log commits = {
    "commits",
    "SELECT id, wall, 2 * records + (records + micros > 0), vector FROM _leat_commits WHERE id <"
    " min(?1, (SELECT max(commit_id) FROM _leat_journal WHERE kind = 'position'),"
    " coalesce((SELECT commit_id FROM _leat_batches ORDER BY id LIMIT 1), ?1)) ORDER BY id",
    "DELETE FROM _leat_commits WHERE id BETWEEN ?1 AND ?2"};

static const struct packed_log rounds = {
    "deadlines",
    "SELECT number, at, commit_id, content FROM _leat_journal WHERE kind = 'deadlines'"
    " AND number > ?1 AND typeof(content) <> 'blob' ORDER BY number",
    "DELETE FROM _leat_journal WHERE kind = 'deadlines' AND number BETWEEN ?1 AND ?2"};

struct block {
    struct buf bytes;
    int64_t n, first, last[FIELDS];
};

int64_t journal_block_entries(void)
{
    return fail_switch("small_journal_blocks") ? 2 : 256;
}

// Adds a row of packed_log.select. Returns 1 if the block is then full.
static int add_entry(void *arg, struct db_stmt *s)
{
    struct block *b = arg;
    struct bytes text = db_column_text(s, LENGTH);

    for (int i = 0; i < FIELDS; i++) {
        int64_t v = i == LENGTH ? (int64_t)text.n : db_column_int(s, i);
        uint8_t varint[VARINT64_MAX];
        size_t n = varint_put_z64(varint, (int64_t)((uint64_t)v - (uint64_t)b->last[i]));

        buf_append_bytes(&b->bytes, bytes_of(varint, n));
        b->last[i] = v;
    }
    buf_append_bytes(&b->bytes, text);
    if (b->n++ == 0)
        b->first = b->last[NUMBER];
    return b->n == journal_block_entries() || b->bytes.n >= BLOCK_BYTES;
}

static int store_block(struct jobfile *jf, const struct packed_log *log, const struct block *b,
                       struct err *e)
{
    struct buf frame = BUF_EMPTY;
    int64_t last = b->last[NUMBER], commit = log == &rounds ? b->last[VALUE] : b->first - 1;
    int rc = codec_deflate(CODEC_ZSTD, buf_bytes(&b->bytes), &frame, e);

    if (rc == 0)
        rc = db_query_run(jf->db, log->remove, DB_ARGS(db_int(b->first), db_int(last)), e);
    if (rc == 0)
        rc = jf_run(jf, JF_JOURNAL_ADD,
                    DB_ARGS(db_str(log->kind), db_int(commit), db_int(b->last[TIME]), db_int(last),
                            db_blob(buf_bytes(&frame))),
                    e);
    if (rc == 0 && log == &rounds)
        rc = jf_meta_put_int(jf, "packed_rounds", last, e);
    buf_deinit(&frame);
    return rc;
}

// Stores full blocks until they have `most` entries. `limit` is ?1 of log->select.
static int pack(struct jobfile *jf, const struct packed_log *log, int64_t limit, int64_t most,
                struct err *e)
{
    int rc = 0;

    while (rc == 0 && most > 0) {
        struct block b = {.bytes = BUF_EMPTY};

        rc = db_each(jf->db, log->select, DB_ARGS(db_int(limit)), add_entry, &b, e);
        most = rc == 1 ? most - b.n : 0;
        if (rc == 1)
            rc = store_block(jf, log, &b, e);
        buf_deinit(&b.bytes);
    }
    return rc;
}

int journal_blocks_pack(struct jobfile *jf, int64_t new_rounds, struct err *e)
{
    int64_t n = journal_block_entries(), packed = 0;

    if (feature_level() < LEVEL_OF(TRIMMED_JOURNAL) || !fast_path("journal_blocks"))
        return 0;
    int rc = pack(jf, &commits, jf->commit_id - n * n, 4 * n, e); // the newest n * n stay rows
    if (rc == 0)
        rc = jf_meta_int(jf, "packed_rounds", 0, &packed, e);
    return rc == 0 ? pack(jf, &rounds, packed, 4 * n + new_rounds, e) : rc;
}

// Advances `fields` to the next entry, and takes its text. Returns false if it is malformed.
static bool take_entry(struct bytes *rest, int64_t fields[FIELDS], struct bytes *text)
{
    for (int i = 0; i < FIELDS; i++) {
        int64_t difference;
        size_t n = varint_z64(*rest, &difference);

        if (n == 0)
            return false;
        fields[i] = (int64_t)((uint64_t)fields[i] + (uint64_t)difference);
        *rest = bytes_of(rest->p + n, rest->n - n);
    }
    if ((uint64_t)fields[LENGTH] > rest->n)
        return false;
    *text = bytes_of(rest->p, (size_t)fields[LENGTH]);
    *rest = bytes_of(rest->p + text->n, rest->n - text->n);
    return true;
}

int journal_block_find(struct bytes block, int64_t after, struct arena *a,
                       struct journal_entry *out, struct err *e)
{
    struct buf all = BUF_EMPTY;
    int64_t f[FIELDS] = {0};
    int rc = codec_inflate(CODEC_ZSTD, block, INFLATED_BYTES_MAX, &all, e);
    struct bytes rest = buf_bytes(&all), text = BYTES_NULL;

    while (rc == 0 && rest.n > 0)
        rc = take_entry(&rest, f, &text) ? f[NUMBER] > after : LEAT_ECORRUPT;
    if (rc == 1)
        *out = (struct journal_entry){f[NUMBER], f[TIME], f[VALUE], arena_copy(a, text)};
    buf_deinit(&all);
    if (rc >= 0)
        return rc;
    return err_set(e, LEAT_ECORRUPT,
                   "a block of the job's journal is damaged: restore the job database from a "
                   "backup");
}
