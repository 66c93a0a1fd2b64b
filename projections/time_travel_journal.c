// SPDX-License-Identifier: Apache-2.0
#include "projections/time_travel_journal.h"

#include "projections/jobfile_internal.h"
#include "projections/journal_blocks.h"
#include "runtime/db/db_query.h"

enum { HOUR_MS = 3600 * 1000, HOURLY_PARTITIONS_MAX = 64 };

// A position is also journalled after this many blocks of commits, which bounds what a start reads.
enum { POSITION_BLOCKS = 32 };

#define ADD_AFTER_LAST JOURNAL_INSERT "SELECT ?1, " JOURNAL_LAST_COMMIT ", ?2, ?3, ?4, NULL"

struct journal_row {
    const char *kind;
    int64_t at, number;
    struct bytes content;
};

// Runs `sql` with the fields of `row` bound to ?1 to ?4.
static int add(struct db *db, const char *sql, struct journal_row row, struct err *e)
{
    return db_query_run(
        db, sql,
        DB_ARGS(db_str(row.kind), db_int(row.at), db_int(row.number), db_blob(row.content)), e);
}

static int add_position(struct jobfile *jf, int64_t records, struct err *e)
{
    return jf_run(jf, JF_JOURNAL_POSITION, DB_ARGS(db_int(records)), e);
}

static int count_records(struct db *db, int64_t *records, struct err *e)
{
    return db_query_int(db,
                        "SELECT coalesce((SELECT number + (SELECT coalesce(sum(records), 0)"
                        " FROM _leat_commits WHERE id > commit_id) FROM _leat_journal"
                        " WHERE kind = 'position' ORDER BY commit_id DESC LIMIT 1), 0)",
                        records, e);
}

int64_t journal_period_start(int64_t wall, size_t n_partitions)
{
    return wall - wall % (n_partitions <= HOURLY_PARTITIONS_MAX ? HOUR_MS : 24 * HOUR_MS);
}

static int add_rules(struct db *db, struct err *e)
{
    static const char sql[] = ADD_AFTER_LAST
        " WHERE ?3 IS NOT (SELECT number"
        " FROM _leat_journal WHERE kind = ?1 ORDER BY commit_id DESC, id DESC LIMIT 1)";

    return add(
        db, sql,
        (struct journal_row){"rules", clock_wall_ms(clock_system()), JOURNAL_RULES, BYTES_NULL}, e);
}

int journal_start(struct jobfile *jf, struct err *e)
{
    static const char sql[] = ADD_AFTER_LAST
        " WHERE ?4 IS NOT (SELECT content"
        " FROM _leat_journal WHERE kind = ?1 ORDER BY commit_id DESC, id DESC LIMIT 1)";

    if (jf->path == NULL)
        return 0;
    int rc = count_records(jf->db, &jf->journal.records, e);
    if (rc == 0)
        rc = db_query_int(jf->db, "SELECT " JOURNAL_LAST_WALL, &jf->journal.wall, e);
    if (rc == 0)
        rc = add_position(jf, jf->journal.records, e);
    if (rc == 0)
        rc = add_rules(jf->db, e);
    if (rc != 0 || jf->plan == NULL || jf->plan->code.n == 0)
        return rc;
    return add(jf->db, sql,
               (struct journal_row){"code", clock_wall_ms(clock_system()), jf->plan->edition,
                                    jf->plan->code},
               e);
}

int journal_put_code(const char *path, struct bytes code, int edition, struct err *e)
{
    struct db *db;
    int rc = db_open(&db, path, &(struct db_options){.mode = DB_WRITER, .throwaway = true}, e);

    if (rc != 0)
        return rc;
    rc = add(db, ADD_AFTER_LAST, (struct journal_row){"code", 0, edition, code}, e);
    db_close(db);
    return rc;
}

int journal_forget_code(struct store *s, struct err *e)
{
    return db_exec(jobfile_of(s)->db, "DELETE FROM _leat_journal WHERE kind = 'code'", e);
}

// Returns whether the commit moves offsets without processing records, as an offset reset does.
static bool is_jump(const struct store_commit *c)
{
    return c->micros == 0 && c->records == 0 && c->n_offsets > 0;
}

static int add_rounds(struct jobfile *jf, const struct store_commit *c, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < c->n_rounds && rc == 0; i++)
        rc = jf_run(jf, JF_JOURNAL_ADD,
                    DB_ARGS(db_str("deadlines"), db_int(jf->commit_id), db_int(c->rounds[i].clock),
                            db_int(c->rounds[i].number), db_text(c->rounds[i].offsets)),
                    e);
    return rc;
}

// Replaces the last interim position. One that exists for another reason does not become interim.
static int move_interim_position(struct jobfile *jf, struct err *e)
{
    static const char sql[] =
        "DELETE FROM _leat_journal WHERE kind = 'position' AND commit_id = ?1";
    int64_t last = jf->journal.interim;
    int rc = add_position(jf, jf->journal.records, e);

    jf->journal.interim = rc == 0 && db_changes(jf->db) > 0 ? jf->commit_id : 0;
    if (rc != 0 || last == 0 || last >= jf->commit_id) // the step that added it may have aborted
        return rc;
    return db_query_run(jf->db, sql, DB_ARGS(db_int(last)), e);
}

int journal_before(struct jobfile *jf, const struct store_commit *c, struct err *e)
{
    bool new_period = jf->journal.wall < journal_period_start(c->now, jf->positions.n);
    int64_t every = POSITION_BLOCKS * journal_block_entries();
    int rc = add_rounds(jf, c, e); // t:rebuild needs them in memory too

    if (rc != 0 || jf->path == NULL)
        return rc;
    if (new_period || is_jump(c))
        rc = add_position(jf, jf->journal.records, e);
    if (rc == 0 && (jf->commit_id + 1) % every == 0)
        rc = move_interim_position(jf, e);
    if (rc != 0 || (c->silence.n == 0 && c->pause == PAUSE_NONE))
        return rc;
    return jf_run(jf, JF_JOURNAL_ADD,
                  DB_ARGS(db_str("silence"), db_int(jf->commit_id), db_int(c->now),
                          c->pause != PAUSE_NONE ? db_int(c->pause) : db_blob(BYTES_NULL),
                          db_blob(c->silence)),
                  e);
}

// Journals the offsets after an offset reset, and at the first commit after the job starts.
int journal_after(struct jobfile *jf, const struct store_commit *c, struct err *e)
{
    if (jf->path == NULL || c->n_offsets == 0 || (jf->journal.has_position && !is_jump(c)))
        return 0;
    return add_position(jf, jf->journal.records + c->records, e);
}

void journal_committed(struct jobfile *jf, const struct store_commit *c)
{
    jf->journal.records += c->records;
    jf->journal.wall = c->now;
    jf->journal.has_position = jf->journal.has_position || c->n_offsets > 0;
}

static int add_for_parked(struct jobfile *jf, const char *kind, int64_t id, struct bytes text,
                          struct err *e)
{
    return jf_run(
        jf, JF_JOURNAL_PARKED,
        DB_ARGS(db_str(kind), db_int(jf->commit_id), db_int(jf->now), db_int(id), db_blob(text)),
        e);
}

int journal_parked(struct jobfile *jf, const struct parked_row *r, struct err *e)
{
    if (jf->path == NULL || (r->class != LEAT_ECRASH && r->class != LEAT_EBUDGET))
        return 0;
    return jf_error(jf, add_for_parked(jf, err_name(r->class), r->id, r->message, e), e);
}

int journal_decided(struct store *s, const char *verb, int64_t id, struct bytes text, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);

    // t:switch repeats the decisions, so they are journalled in memory too.
    int rc = add_position(jf, jf->journal.records, e);
    if (rc == 0 && (strcmp(verb, "skip") == 0 || strcmp(verb, "edit") == 0))
        rc = jf_run(jf, JF_JOURNAL_APPLIED, DB_ARGS(db_int(id)), e);
    return jf_error(jf, rc != 0 ? rc : add_for_parked(jf, verb, id, text, e), e);
}
