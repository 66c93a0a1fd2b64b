// SPDX-License-Identifier: Apache-2.0
#include "projections/journal_retention.h"

#include "projections/jobfile_internal.h"
#include "projections/journal_blocks.h"
#include "runtime/base/clock_jump.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/entities/plan_entities.h"

#define SKIPPED_KEEP_MS (30 * (int64_t)24 * 3600 * 1000)

// The statements share their parameters: ?1 is the time a day ago, ?2 that 30 days ago, ?3 is
// store_commit.starts, ?4 says that a position needs no gap, and ?5 that skipped records expire.
// clang-format off
#define STARTS                                                                                     \
    "WITH starts(input, part, start, input_id, is_captured, node) AS MATERIALIZED (SELECT"         \
    " value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5"                \
    " FROM json_each(?3)) "
// By how many offsets a partition starts after the position `p`, aggregated by `f`. An unreported
// partition counts as retained, and one of a recreated topic as deleted.
#define DISTANCE(f, least, where)                                                                  \
    "(SELECT " f "(CASE WHEN start IS NULL THEN -1 WHEN input_id <> o.value ->> 6 AND"             \
    " trim(input_id, '0') <> '' AND trim(o.value ->> 6, '0') <> '' THEN 1"                         \
    " ELSE start - max(o.value ->> 2, " least ") END) FROM json_each(p.content) o"                 \
    " LEFT JOIN starts ON input = o.value ->> 0 AND part = o.value ->> 1" where ")"
#define HAS_GAP DISTANCE("max", "0", "") " > 0"
#define IS_GONE DISTANCE("min", "0", "") " >= 0"
#define HORIZON(column)                                                                            \
    "(SELECT coalesce(max(" column "), 0) FROM _leat_journal WHERE kind = 'trimmed')"
#define NEXT_POSITIONS(n)                                                                          \
    " (SELECT * FROM _leat_journal WHERE kind = 'position' AND commit_id > " HORIZON("commit_id")  \
    " ORDER BY commit_id LIMIT " n ") p"
#define IS_OBSOLETE                                                                                \
    "iif(EXISTS (SELECT 1 FROM _leat_journal WHERE kind = 'deadlines'), " HAS_GAP " AND " IS_GONE  \
    ", ?4 OR " HAS_GAP ")"
#define ACTIONS "'retry', 'overwrite', 'skip', 'edit', 'crash', 'budget', 'keep', 'undo'"
// An hour's limit grows with the rows of the last 720 hours, so that it exceeds any steady rate.
#define HOURLY(least, rows) "(SELECT " least " + count(*) / 256 FROM " rows ")"
#define ALL_ACTIONS "_leat_journal WHERE kind IN (" ACTIONS ")"
#define OF_COMMAND "subject GLOB '" COMMANDS_ENTRY " *'"
#define OWN_PARTITION " WHERE instr(a.subject, node || ' ' || part || '@') = 1"
#define OWN_END "CAST(substr(a.subject, length(node || ' ' || part) + 2) AS INTEGER) + 1"
// Whether the partition of the action's record starts after it; NULL if it is from no partition.
#define OWN_IS_GONE "(SELECT coalesce(start, 0) >= " OWN_END " FROM starts" OWN_PARTITION ")"
// The action `a` precedes a position that is gone: in its record's partition, or in all of them if
// an operator emitted the record. A failure's row precedes its own commit, and an inherited action
// is applied in the step that reads its record, so the record's own offset counts too.
#define ACTION_IS_GONE                                                                             \
    "(SELECT coalesce(" DISTANCE("min", OWN_END, OWN_PARTITION) " >= 0, " OWN_IS_GONE ", " IS_GONE \
    ")"                                                                                            \
    " FROM _leat_journal p WHERE kind = 'position' AND commit_id >="                               \
    " a.commit_id + (a.kind IN ('crash', 'budget', 'keep')) ORDER BY commit_id LIMIT 1)"
#define ACTION_IS_OLD "at < ?2 AND (commit_id < " HORIZON("commit_id") " OR " OF_COMMAND ")"
#define SUBJECTS(condition)                                                                        \
    "(SELECT subject FROM _leat_journal a WHERE kind IN (" ACTIONS ") AND subject NOT NULL"        \
    " AND " condition ")"
// A newer version of its row has superseded the record, so the spool has compacted it away.
#define IS_COMPACTED                                                                               \
    "is_captured AND reason GLOB 'overtaken: *' AND " JOURNAL_PARKED_NAME " NOT IN "               \
    SUBJECTS("kind = 'skip'")
#define EXPIRED_RECORDS                                                                            \
    " FROM _leat_parked LEFT JOIN starts ON input = topic AND part = partition"                    \
    " WHERE ?5 AND state = 'skipped' AND holds IS NULL AND parked_at < ?2"                         \
    " AND " JOURNAL_PARKED_NAME " NOT IN " SUBJECTS("NOT (" ACTION_IS_OLD ")")                     \
    " AND (entry = '" COMMANDS_ENTRY "' OR NOT " JF_IS_RECORD " OR parked_at < " HORIZON("at")     \
    " AND (offset BETWEEN 0 AND start - 1 OR " IS_COMPACTED " OR " JOURNAL_PARKED_NAME " IN "      \
    SUBJECTS("kind = 'skip' AND " ACTION_IS_GONE) ")) LIMIT " HOURLY("10000", "_leat_parked")

static const char *const by_age[] = {
    "DELETE FROM _leat_commits WHERE wall < ?1 AND id < (SELECT min(id) FROM _leat_commits) + 512",
    "DELETE FROM _leat_journal WHERE at < ?1 AND id IN (SELECT id FROM _leat_journal"
    " WHERE kind = 'commits' ORDER BY commit_id LIMIT 256)",
    "DELETE FROM _leat_journal WHERE kind = 'silence' AND commit_id < coalesce((SELECT"
    " min(commit_id) FROM _leat_journal WHERE kind = 'commits'),"
    " (SELECT min(id) FROM _leat_commits) - 1)",
    NULL};

static const char *const by_starts[] = {
    // While the oldest position must stay, the later ones are not even parsed.
    STARTS JOURNAL_INSERT "SELECT 'trimmed', commit_id, at, NULL, NULL, NULL FROM"
    NEXT_POSITIONS(HOURLY("512", ALL_ACTIONS) " * (SELECT count(*) FROM" NEXT_POSITIONS("1")
                   " WHERE " IS_OBSOLETE " IS NOT 0)") " WHERE at < ?1 AND " IS_OBSOLETE
    " ORDER BY commit_id DESC LIMIT 1",

    "DELETE FROM _leat_journal WHERE kind = 'trimmed' AND commit_id < " HORIZON("commit_id"),

    "DELETE FROM _leat_journal WHERE id IN (SELECT id FROM _leat_journal WHERE kind = 'deadlines'"
    " AND commit_id < (SELECT max(commit_id) FROM _leat_journal WHERE kind = 'deadlines'"
    " AND commit_id < " HORIZON("commit_id") ") ORDER BY commit_id LIMIT 50000)",

    // The actions on an expired record go first, unless they are the evidence that it is gone.
    STARTS "DELETE FROM _leat_journal AS a WHERE kind IN (" ACTIONS ") AND subject IN (SELECT "
    JOURNAL_PARKED_NAME EXPIRED_RECORDS ") AND NOT " ACTION_IS_GONE,

    STARTS "DELETE FROM _leat_parked WHERE id IN (SELECT id" EXPIRED_RECORDS ")",

    STARTS "DELETE FROM _leat_journal WHERE id IN (SELECT id FROM _leat_journal a WHERE kind IN ("
    ACTIONS ") AND " ACTION_IS_OLD " AND number NOT IN (SELECT id FROM _leat_parked)"
    " AND (" OF_COMMAND " OR " ACTION_IS_GONE ") ORDER BY id LIMIT " HOURLY("50000", ALL_ACTIONS)
    ")",

    STARTS "DELETE FROM _leat_journal AS a WHERE kind IN (" JOURNAL_INHERITED ") AND "
    ACTION_IS_OLD " AND " OWN_IS_GONE " IS NOT 0",

    "DELETE FROM _leat_journal AS p WHERE kind = 'position' AND commit_id < " HORIZON("commit_id")
    " AND commit_id > (SELECT min(commit_id) FROM _leat_journal WHERE kind = 'position')"
    " AND NOT EXISTS (SELECT 1 FROM _leat_journal WHERE kind IN ('code', 'rules', " ACTIONS ")"
    " AND commit_id = p.commit_id)",
    NULL};
// clang-format on

// Tests whether the job reads from a database, of whose rows leat keeps no log.
static bool cannot_be_replayed(const struct plan *p)
{
    for (int i = 0; p != NULL && i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && (p->nodes[i].source.outbox.table != NULL ||
                                                p->nodes[i].source.postgres.address != NULL))
            return true;
    return false;
}

static int run_all(struct jobfile *jf, const char *const *sql, const struct store_commit *c,
                   struct err *e)
{
    int64_t now = clock_jump_expiry_time(clock_jump_of_process(), c->now);
    // Negative control: the journal is trimmed by its age alone.
    bool needs_no_gap = cannot_be_replayed(jf->plan) || fail_switch("journal_trimmed_by_age");
    bool expires_skipped = jf->plan != NULL && plan_follows(jf->plan, RULE_SKIPPED_EXPIRY);
    int rc = 0;

    for (; *sql != NULL && rc == 0; sql++)
        rc =
            db_query_run(jf->db, *sql,
                         DB_ARGS(db_int(now - COMMIT_LOG_KEEP_MS), db_int(now - SKIPPED_KEEP_MS),
                                 db_text(c->starts), db_int(needs_no_gap), db_int(expires_skipped)),
                         e);
    return rc;
}

int journal_retention_apply(struct jobfile *jf, const struct store_commit *c, struct err *e)
{
    bool is_due = (jf->commit_id + 1) % journal_block_entries() == 0;
    int rc = is_due ? run_all(jf, by_age, c, e) : 0;

    if (rc == 0 && (is_due || c->n_rounds > 1))
        rc = journal_blocks_pack(jf, (int64_t)c->n_rounds, e);
    if (rc != 0 || c->starts.n == 0 || jf->path == NULL ||
        feature_level() < LEVEL_OF(TRIMMED_JOURNAL))
        return rc;
    return run_all(jf, by_starts, c, e);
}
