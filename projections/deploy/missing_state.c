// SPDX-License-Identifier: Apache-2.0
//
// _leat_numbers stores the offset at which a job began in each input partition, and how far the
// partition had been compacted (runtime/engine/input/compaction_gaps.h). A job version whose tables
// were migrated from an earlier version has read different records for different parts. It has a
// mark "lacks-deleted TOPIC:PART" or "lacks-skipped TOPIC:PART" for each part that has missed some.
//
// "gone TOPIC" says that the topic has lost records that an earlier database of the job had read.
// Each version passes it on to the next. In a migrated one it applies to the "lacks-gone" parts.
#include "projections/deploy/missing_state.h"

#include "projections/deploy/version_pair_databases.h"
#include "projections/jobfile_internal.h"
#include "runtime/base/diagnostic.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/restore/divergence.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_shard.h"

#define IS_MIGRATED(file)                                                                          \
    "EXISTS (SELECT 1 FROM " file "._leat_meta WHERE name = '" PAIR_MIGRATED "')"
// SQL for a number of the partition of the offsets row `o`. It is NULL or 0 if there is none.
#define STORED(file, kind) NUMBER_SQL(file, kind, "o.topic, o.partition")
#define OR_ZERO(file, kind) "coalesce(" STORED(file, kind) ", 0)"
#define READ_FROM(kind) "iif(" IS_MIGRATED("old") ", 0, " OR_ZERO("old", kind) ")"
#define IS_LATER(kind) "min(o.next, " OR_ZERO("main", kind) ") > " READ_FROM(kind)
#define OLD_UNREAD STORED("old", UNREAD)
#define NEW_UNREAD OR_ZERO("main", UNREAD)
#define PUT_COMPACTED NUMBER_PUT_SQL(COMPACTED_EXPECTED, "o.topic, o.partition")
#define NEW_BEGAN OR_ZERO("main", BEGAN)
// SQL that tests whether the new version has found fewer records than the old one has read. It is
// NULL if the old one has no count (runtime/engine/input/input_skipped_count.c). The new version
// may have passed further offsets without records.
#define HAS_FOUND_FEWER "max(0, n.next - o.next) + " OLD_UNREAD " < " NEW_UNREAD
// SQL that tests whether the new version has met gaps after its first record, while the old one has
// no full count. Such a count is missing, or has all the offsets of the time before it as unread.
// An outbox begins at offset 1.
#define HAS_UNCOMPARED_GAPS                                                                        \
    NEW_UNREAD " > " NEW_BEGAN " + %d AND o.next > 0 AND coalesce(" OLD_UNREAD " <> " NEW_UNREAD   \
               ", 1)"
#define IS_OTHER_TOPIC                                                                             \
    "o.next > 0 AND o.topic_id <> n.topic_id AND zeroblob(16) NOT IN (o.topic_id, n.topic_id)"
// SQL that tests whether a user made the job resume the topic o.topic after records were lost.
#define WAS_RESUMED(file)                                                                          \
    "EXISTS (SELECT 1 FROM " file "._leat_rulings r WHERE r.topic = o.topic"                       \
    " AND " RULING_MAY_SKIP_SQL ")"
// SQL aggregates over the offsets rows `o` of a topic, for the records that a version has missed.
#define DELETED(file) "iif(" IS_MIGRATED(file) ", 0, sum(" OR_ZERO(file, BEGAN) "))"
#define HAS_PASSED(file) "coalesce(" NUMBER_SQL(file, PASSED_OVER, "NULL") ", 0) > 0"
#define HAS_SKIPPED(file) WAS_RESUMED(file) " AND " HAS_PASSED(file) " OR " OR_ZERO(file, MISSED)
// SQL that tests whether the old version has resumed o.topic after it was recreated or truncated.
#define WAS_REPLACED NUMBER_SQL("old", REPLACED, "o.topic") " NOT NULL"
#define IS_COMPACTED IS_LATER(COMPACTED_EXPECTED) " OR " IS_LATER(COMPACTED_MISSED)
#define IS_THINNED HAS_FOUND_FEWER " OR " IS_COMPACTED
// A lost database does not tell which of its topics was replaced.
#define WAS_LOST(file) "coalesce(" NUMBER_SQL(file, DIVERGED_EARLIER, "NULL") ", 0) & 512"
#define IS_GONE(file) "(" NUMBER_SQL(file, GONE, "o.topic") " NOT NULL OR " WAS_LOST(file) ")"
static_assert(DIVERGED_REPLACED == 512, "WAS_LOST tests this bit");
#define IS_GONE_FROM_ALL(file) IS_GONE(file) " AND NOT " IS_MIGRATED(file)
#define MARKS(kind) NUMBER_MAX_SQL(kind, "?1") // the highest mark of the topic ?1

enum { KEYS_SHOWN = 3 };

// A database without the table has had no change in place.
static const bool *find_edited(struct db *db, const struct plan *p, struct arena *a)
{
    bool *edited = arena_zalloc(a, (size_t)p->n_nodes * sizeof *edited);

    for (int i = 0; i < p->n_nodes; i++)
        edited[i] = db_query_exists(db,
                                    "SELECT 1 FROM _leat_upgrades WHERE what = 'operator' AND "
                                    "name = ?1 AND why IS NOT '" WHY_UNUSED "'",
                                    DB_ARGS(db_str(p->nodes[i].id)), &(struct err){0}) == 1;
    return edited;
}

int missing_state_lineage(struct lineage *out, const struct plan *p, const char *old_path,
                          struct arena *a, struct err *e)
{
    struct db *db;
    int rc = old_path != NULL ? file_open_made(old_path, &db, e) : 0;

    *out = (struct lineage){.plan = p, .arena = a};
    if (rc == 0 && old_path != NULL) {
        rc = sketch_of_file(db, p, a, &out->was, e);
        out->edited = p->is_automatic ? find_edited(db, p, a) : NULL;
        db_close(db);
    }
    if (rc == 0)
        rc = jf_scratch(p, a, &out->ddl, NULL, e);
    if (rc == 0)
        rc = sketch_of_plan(p, &out->ddl, a, &out->is, e);
    if (rc == 0)
        lineage_trace(out);
    return rc;
}

bool missing_state_is_migrated(const char *path)
{
    struct db *db;
    int64_t migrated = 0;

    if (file_open_made(path, &db, NULL) != 0)
        return false;
    int rc = db_query_int(db, "SELECT " IS_MIGRATED("main"), &migrated, NULL);
    db_close(db);
    return rc == 0 && migrated != 0;
}

static bool reads_topic(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && n->source.outbox.table == NULL &&
           n->source.postgres.address == NULL && !plan_is_command_source(n);
}

bool missing_state_is_captured(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && n->source.changelog && n->source.postgres.address != NULL;
}

bool missing_state_needs_start(const struct plan_node *n)
{
    return reads_topic(n) && !n->source.from_latest;
}

// A new version reads the kept rows of PostgreSQL again, at later offsets.
static bool reads_outbox_by_offset(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && n->source.outbox.table != NULL &&
           (n->source.outbox.path != NULL || n->source.outbox.after != OUTBOX_KEEP);
}

#define MISSING_COLUMNS                                                                            \
    DELETED("main") ", " HAS_SKIPPED("main") ", " MARKS(LACKS_DELETED) ", " MARKS(LACKS_SKIPPED)
#define GONE_COLUMNS IS_GONE_FROM_ALL("main") ", " MARKS(LACKS_GONE)
#define ALTERED_COLUMN NUMBER_SQL("main", ALTERED, "?1")

static struct missing_input missing_input_of(const struct plan_node *n, struct db_stmt *s)
{
    int64_t deleted = n->source.from_latest ? 0 : db_column_int(s, 0);
    int64_t marked = db_column_int(s, 2);
    bool has_skipped = db_column_int(s, 1) != 0, inherits_skip = db_column_int(s, 3) != 0;
    bool is_gone = !n->source.from_latest && db_column_int(s, 4) != 0;
    bool inherits_gone = db_column_int(s, 5) != 0;

    return (struct missing_input){.deleted = deleted + marked,
                                  .skipped = has_skipped || inherits_skip,
                                  .gone = is_gone || inherits_gone,
                                  .is_marked = !has_skipped &&
                                               (marked > 0 || inherits_skip || inherits_gone),
                                  .altered = db_column_int(s, 6)};
}

int missing_state_input(const struct plan *p, const char *path, struct missing_input *out,
                        struct err *e)
{
    static const char sql[] = "SELECT " MISSING_COLUMNS ", " GONE_COLUMNS ", " ALTERED_COLUMN
                              " FROM _leat_offsets o WHERE topic = ?1";
    struct db *db;
    int rc = file_open_made(path, &db, e);

    if (rc != 0)
        return rc;
    for (int i = 0; rc >= 0 && i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        struct db_stmt *s = NULL;

        if (!reads_topic(n) && !reads_outbox_by_offset(n) && !missing_state_is_captured(n))
            continue;
        rc = db_query_first(db, sql, DB_ARGS(db_str(n->source.topic)), &s, e);
        if (rc == 1)
            out[i] = missing_state_is_captured(n)
                         ? (struct missing_input){.skipped = db_column_int(s, 1) != 0}
                         : missing_input_of(n, s);
        db_stmt_free(s);
    }
    db_close(db);
    return rc < 0 && rc != LEAT_ESQL ? rc : 0; // an older release's database lacks these tables
}

struct marked_parts {
    const struct lineage *lineage;
    bool *lacking;
};

static void note_marked(void *arg, const char *part)
{
    const struct marked_parts *m = arg;

    for (int i = 0; i < m->lineage->n; i++)
        m->lacking[i] = m->lacking[i] || strcmp(lineage_name(m->lineage, i), part) == 0;
}

int missing_state_marked(const struct lineage *l, const char *path, bool *lacking, struct err *e)
{
    static const enum number_kind marks[] = {NUMBER_LACKS_DELETED, NUMBER_LACKS_SKIPPED,
                                             NUMBER_LACKS_GONE};
    struct db *db;
    int rc = file_open_made(path, &db, e);

    if (rc != 0)
        return rc;
    for (size_t i = 0; i < ARRAY_LEN(marks) && rc == 0; i++)
        rc = numbers_each(db, marks[i], note_marked, &(struct marked_parts){l, lacking}, e);
    db_close(db);
    lineage_spread(l, lacking);
    return rc < 0 ? rc : 0;
}

static bool any_partition(struct pair *p, const char *topic, const char *condition)
{
    return pair_int(p,
                    "SELECT 1 FROM old._leat_offsets o LEFT JOIN main._leat_offsets n"
                    " USING (topic, partition) WHERE o.topic = %Q AND (%s)",
                    topic, condition) != 0;
}

// Tests for a loss that the new version's own offsets do not show.
static bool are_records_gone(struct pair *p, const struct plan_node *n)
{
    const struct plan_source *s = &n->source;

    if ((!reads_topic(n) && !reads_outbox_by_offset(n)) || s->from_latest)
        return false;
    return any_partition(p, s->topic, IS_GONE("old") " OR " WAS_REPLACED " OR " IS_OTHER_TOPIC) ||
           (!s->changelog && any_partition(p, s->topic, IS_THINNED));
}

static void warn_of_uncompared_gaps(struct pair *p, const struct plan *plan)
{
    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++) {
        const struct plan_source *s = &n->source;

        if (n->kind != NODE_SOURCE || s->changelog || are_records_gone(p, n) ||
            !any_partition(p, s->topic,
                           arena_printf(p->arena, HAS_UNCOMPARED_GAPS, s->outbox.table != NULL)))
            continue;
        warn_job(CODE("input-rows-missed"), plan_instance(plan),
                 "version %d may lack records of %s: it has found gaps in the offsets, and the "
                 "previous version has no full count to compare with. If records were compacted or "
                 "deleted there, check its tables, or undo the switch with `leat rollback`",
                 plan->version, s->topic);
    }
}

void missing_state_warn(const struct plan *plan, const char *new_path, const char *old_path)
{
    struct arena a = {0};
    struct pair p;

    pair_open(&p, new_path, old_path, DB_READER, &a);
    if (pair_int(&p, "SELECT " IS_MIGRATED("main")) == 0)
        warn_of_uncompared_gaps(&p, plan);
    (void)!pair_close(&p, NULL); // the checks of the switch have just read both databases
    arena_deinit(&a);
}

int missing_state_inherit(const struct plan *plan, struct store *s, const char *old_path,
                          struct err *e)
{
    struct arena a = {0};
    struct pair p;
    int n_stored = 0;

    pair_open(&p, jobfile_of(s)->path, old_path, DB_READER, &a);
    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++) {
        if (!are_records_gone(&p, n))
            continue;
        p.err.code = s->ops->number_put(s, NUMBER(GONE, n->source.topic), 1, &p.err);
        n_stored++;
    }
    int rc = pair_close(&p, e);
    arena_deinit(&a);
    if (rc == LEAT_ESQL) // an older release's database lacks these tables
        return 0;
    return rc != 0 ? rc : n_stored;
}

static void put_mark(struct pair *p, struct number_key key, int64_t value)
{
    if (value > 0 && p->err.code == 0)
        p->err.code = numbers_write(p->db, key, value, &p->err);
}

#define ALTERED_IN(file) "coalesce(" NUMBER_SQL(file, ALTERED, "%Q") ", 0)"

// A changed part lacks what the migration could not read, and an unchanged one what it did before.
static void mark_downstream(struct pair *p, const struct lineage *l, int node)
{
    const struct plan_node *n = &l->plan->nodes[node];
    const char *topic = n->source.topic;
    bool *reached = arena_zalloc(l->arena, (size_t)l->n * sizeof *reached);
    int64_t own = 0, inherited = 0;
    bool has_skipped = pair_int(
        p, "SELECT " HAS_SKIPPED("old") " FROM old._leat_offsets o WHERE topic = %Q", topic);
    bool is_gone = are_records_gone(p, n);
    bool has_copies = false;
    bool was_gone = is_gone && any_partition(p, topic, IS_GONE_FROM_ALL("old"));

    put_mark(p, NUMBER(GONE, topic), is_gone);
    if (!n->source.from_latest) {
        own = pair_int(p, "SELECT sum(" NEW_BEGAN ") FROM main._leat_offsets o WHERE topic = %Q",
                       topic);
        inherited = pair_int(
            p, "SELECT " DELETED("old") " FROM old._leat_offsets o WHERE topic = %Q", topic);
    }
    reached[node] = true;
    lineage_spread(l, reached);
    for (int i = 0; i < l->n; i++) {
        const char *part = lineage_name(l, i);

        if (!reached[i] || !lineage_has_state(l, i))
            continue;
        put_mark(p, NUMBER(LACKS_DELETED, part, .detail = topic), l->changed[i] ? own : inherited);
        put_mark(p, NUMBER(LACKS_SKIPPED, part, .detail = topic), !l->changed[i] && has_skipped);
        put_mark(p, NUMBER(LACKS_GONE, part, .detail = topic), l->changed[i] ? is_gone : was_gone);
        has_copies = has_copies || !l->changed[i];
    }
    if (has_copies)
        put_mark(
            p, NUMBER(ALTERED, topic),
            pair_int(p, "SELECT max(" ALTERED_IN("old") ", " ALTERED_IN("main") ")", topic, topic));
}

void missing_state_mark(struct pair *p, const struct lineage *l)
{
    for (int i = 0; i < l->plan->n_nodes; i++)
        if (reads_topic(&l->plan->nodes[i]) || reads_outbox_by_offset(&l->plan->nodes[i]))
            mark_downstream(p, l, i);
    warn_of_uncompared_gaps(p, l->plan);
    // The next version is compared with what the migrated parts have read. A loss of this version's
    // changed parts is therefore stored as compaction.
    pair_run(p, PUT_COMPACTED
             "o.next FROM old._leat_offsets o"
             " JOIN main._leat_offsets n USING (topic, partition) WHERE " HAS_FOUND_FEWER);
    if (p->err.code == 0)
        p->err.code = numbers_copy_old(p->db, NUMBER_UNREAD, &p->err);
}

static enum input_loss loss_of(struct pair *p, const struct lineage *l, const struct plan_node *n)
{
    if (n->kind != NODE_SOURCE)
        return LOSS_NONE;
    const struct plan_source *s = &n->source;
    if (lineage_is_cleaned(l, (int)(n - l->plan->nodes)))
        return any_partition(p, s->topic, "o.next > 1 OR o.last_time NOT NULL") ? LOSS_RECORDS
                                                                                : LOSS_NONE;
    if (s->postgres.address != NULL) // CDC can snapshot all current rows again
        return any_partition(p, s->topic, "o.last_time NOT NULL") ? LOSS_VERSIONS : LOSS_NONE;
    if (any_partition(p, s->topic, IS_LATER(BEGAN) " OR " IS_OTHER_TOPIC) ||
        (!l->is_lenient && any_partition(p, s->topic, IS_GONE("old") " AND " IS_MIGRATED("old"))) ||
        any_partition(p, s->topic, WAS_RESUMED("old") " OR " WAS_RESUMED("main")))
        return LOSS_RECORDS;
    if (any_partition(p, s->topic, l->is_lenient ? IS_COMPACTED : IS_THINNED))
        return s->changelog ? LOSS_VERSIONS : LOSS_RECORDS;
    return LOSS_NONE;
}

// Counts the old version's parked records that the new one never read. A record that the new
// version has read without parking it counts as fixed.
static int64_t parked_unseen(struct pair *p, const struct plan_source *s)
{
    return pair_int(
        p,
        "SELECT count(*) FROM old._leat_parked o WHERE state <> 'skipped' AND topic = %Q"
        " AND class IS NOT 'sink' AND (%d OR offset < max(%s, %s)) AND (topic, partition, offset) "
        "NOT IN"
        " (SELECT topic, partition, offset FROM main._leat_parked WHERE topic NOT NULL)",
        s->topic, s->outbox.table != NULL, NEW_BEGAN, OR_ZERO("main", COMPACTED_EXPECTED));
}

int missing_state_find(const struct lineage *l, const char *new_path, const char *old_path,
                       struct missing_state *out, struct err *e)
{
    struct pair p;

    pair_open(&p, new_path, old_path, DB_READER, l->arena);
    bool migrated = pair_int(&p, "SELECT " IS_MIGRATED("main")) != 0;
    *out = (struct missing_state){
        .losses = arena_zalloc(l->arena, (size_t)l->n * sizeof *out->losses),
        .failed =
            pair_int(&p, "SELECT count(*) FROM main._leat_parked WHERE reason = %Q", PAIR_COUNTED)};
    if (out->failed > 0)
        out->first_failure =
            pair_text(&p,
                      "SELECT format('%%s:%%d@%%d: %%s', topic, partition, offset, message)"
                      " FROM main._leat_parked WHERE reason = %Q ORDER BY id LIMIT 1",
                      PAIR_COUNTED);
    for (int i = 0; i < l->plan->n_nodes; i++) {
        const struct plan_node *n = &l->plan->nodes[i];

        out->losses[i] = loss_of(&p, l, n);
        if (!migrated && n->kind == NODE_SOURCE && out->losses[i] == LOSS_RECORDS)
            out->parked += parked_unseen(&p, &n->source);
    }
    return pair_close(&p, e);
}

static void find_missing(struct pair *p, const char *table, struct missing_rows *out)
{
    const char *key = pair_columns(p, table, true);

    if (key == NULL)
        return;
    // NOT IN would scan the table for each composite key that it does not find.
    const char *missing = arena_printf(
        p->arena,
        "FROM old.\"%s\" WHERE CASE WHEN (%s) IN (SELECT %s FROM main.\"%s\") THEN 0 ELSE 1 END",
        table, key, key, table);
    const char *shown =
        pair_text(p,
                  "SELECT group_concat(format('quote(\"%%w\")', name), ' || ''/'' || ')"
                  " FROM pragma_table_info(%Q, 'old') WHERE pk > 0",
                  table);
    out->missing = pair_int(p, "SELECT count(*) %s", missing);
    out->keys = pair_text(p, "SELECT group_concat(k, ', ') FROM (SELECT %s AS k %s LIMIT %d)",
                          shown, missing, KEYS_SHOWN);
}

int missing_state_rows(const char *table, const char *new_path, const char *old_path,
                       struct arena *a, struct missing_rows *out, struct err *e)
{
    struct pair p;

    *out = (struct missing_rows){.old_rows = -1, .missing = -1};
    pair_open(&p, new_path != NULL ? new_path : old_path, old_path, DB_READER, a);
    if (pair_int(&p, "SELECT 1 FROM old.sqlite_schema WHERE type = 'table' AND name = %Q", table))
        out->old_rows = pair_int(&p, "SELECT count(*) FROM old.\"%w\"", table);
    if (new_path != NULL)
        find_missing(&p, table, out);
    return pair_close(&p, e);
}
