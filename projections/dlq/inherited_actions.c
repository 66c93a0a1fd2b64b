// SPDX-License-Identifier: Apache-2.0
#include "projections/dlq/inherited_actions.h"

#include "projections/jobfile_internal.h"
#include "projections/deploy/version_pair_databases.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/hex.h"
#include "runtime/base/random.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/dlq/parked_record_locks.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/plan/entities/plan_entities.h"

// The `number` of an inherited row has these flags, and is negated, so that it is no record's id.
enum { FLAG_ALWAYS = 1, FLAG_TIMELESS = 2, FLAG_LATE = 4, FLAG_EXPECTED = 8 };

#define ACTION_COLUMNS "subject, kind GLOB '*skip', content, number < 0 AND -number & 2"
#define INHERITED_IDS "1000000000000"
// leat skips some records by itself, with a reason of its own.
#define NEWER_ROW " is a newer version of its row"
#define IS_OWN_REASON(x)                                                                           \
    "(CAST(" x " AS TEXT) GLOB 'overtaken: *" NEWER_ROW "' OR CAST(" x " AS TEXT) = ?1)"

static struct inherited_action read_action(struct db_stmt *s)
{
    return (struct inherited_action){.subject = db_column_text(s, 0),
                                     .is_skip = db_column_int(s, 1) != 0,
                                     .text = db_column_blob(s, 2),
                                     .is_timeless = db_column_int(s, 3) != 0};
}

// --- undoing ---

int inherited_actions_check_undo(const struct parked_row *r, struct err *e)
{
    const char *why = NULL;

    if (r->state != PARKED_SKIPPED)
        return 0;
    if (r->class == LEAT_ESINK)
        why = "it is a delivery, which has left its sink's queue";
    else if (bytes_eq_str(r->entry, COMMANDS_ENTRY))
        why = "it is a command; send it again instead";
    else if (bytes_eq_str(r->message, CLEARED_TEXT))
        why = "a purge has removed its value";
    else if (bytes_starts(r->reason, BYTES_LIT("overtaken: ")) &&
             memmem(r->reason.p, r->reason.n, NEWER_ROW, strlen(NEWER_ROW)) != NULL)
        why = "leat has skipped it, because a newer version of its row has arrived";
    else if (bytes_eq_str(r->reason, PAIR_COUNTED))
        why = "leat has skipped it, because " PAIR_COUNTED;
    return why != NULL ? err_set(e, LEAT_EINVAL, "the skip cannot be undone: %s", why) : 0;
}

static int check_row(void *e, struct db_stmt *s)
{
    struct parked_row r = parked_read(s);

    return inherited_actions_check_undo(&r, e);
}

// Returns 1 if that has parked a record, and otherwise 0. A skipped row that still has its locks
// has missed no writes. It gets a try, since a row without one is retried unasked (kept_records.h).
static int undo(struct db *db, int64_t id, int64_t now, struct err *e)
{
    static const char *const statements[] = {
        "CREATE INDEX IF NOT EXISTS _leat_journal_amended ON _leat_journal (number)"
        " WHERE kind IN ('skip', 'edit')",
        JOURNAL_INSERT
        "SELECT 'undo', " JOURNAL_LAST_COMMIT ", ?2, ?1, NULL, * FROM (SELECT " JOURNAL_PARKED_NAME
        " FROM _leat_parked WHERE id = ?1 UNION ALL SELECT subject FROM"
        " _leat_journal INDEXED BY _leat_journal_amended WHERE kind IN ('skip', 'edit') AND number"
        " = ?1 UNION ALL SELECT subject FROM _leat_journal WHERE id = ?1 - " INHERITED_IDS
        " AND kind IN (" JOURNAL_INHERITED ")) LIMIT 1",
        JOURNAL_FORGET_INHERITED
        "(SELECT subject FROM _leat_journal WHERE id = last_insert_rowid())",
        "UPDATE _leat_parked SET edited = NULL WHERE id = ?1",
        "UPDATE _leat_parked SET state = 'final', reason = NULL, waits_for = NULL, next_at = 0,"
        " tries = max(tries, 1), message = coalesce(nullif(message, ''), 'its skip was undone'),"
        " holds = coalesce(holds, ?3) WHERE id = ?1 AND state = 'skipped'"};
    struct buf locks = BUF_EMPTY;
    int rc = db_each(db, "SELECT * FROM _leat_parked WHERE id = ?1", DB_ARGS(db_int(id)), check_row,
                     e, e);

    record_locks_encode(0, &(struct touches){&UNTRACKED_MARK, 1, 1}, &locks);
    for (size_t i = 0; i < ARRAY_LEN(statements) && rc == 0; i++) {
        rc = db_query_run(db, statements[i],
                          DB_ARGS(db_int(id), db_int(now), db_blob(buf_bytes(&locks))), e);
        if (rc == 0 && i == 1 && db_changes(db) == 0)
            rc = err_set(e, LEAT_ENOTFOUND, "no skip or edit has the id %lld", (long long)id);
    }
    buf_deinit(&locks);
    return rc < 0 ? rc : db_changes(db) > 0;
}

int inherited_actions_undo(struct store *s, int64_t id, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    int rc = jf_run(jf, JF_JOURNAL_POSITION, DB_ARGS(db_int(jf->journal.records)), e);

    if (rc == 0)
        rc = undo(jf->db, id, jf->now, e);
    jf->counts.parked += rc == 1;
    return rc < 0 ? jf_error(jf, rc, e) : 0;
}

// --- copying ---

struct action {
    struct inherited_action is;
    int64_t at;
    int64_t id;                   // the id by which it is undone
    bool has_row;                 // that is a row of _leat_parked
    bool is_derived;              // the record does not come from a source
    const struct action *applied; // the last one, up to this, that is not merely inherited; or NULL
};

// The actions in force in one database.
struct actions {
    struct hashmap by_subject;
    struct hashmap topics, sources; // each source's topic by its id, and the reverse
    struct arena arena;
};

static int add_source(void *arg, struct db_stmt *s)
{
    struct actions *all = arg;
    struct bytes id = db_column_text(s, 0), topic = db_column_text(s, 1);

    (void)hashmap_put(&all->topics, id, arena_printf(&all->arena, "%.*s", BYTES_FMT(topic)));
    (void)hashmap_put(&all->sources, topic, arena_printf(&all->arena, "%.*s", BYTES_FMT(id)));
    return 0;
}

static int add_action(void *arg, struct db_stmt *s)
{
    struct actions *all = arg;
    struct action *a = arena_alloc(&all->arena, sizeof *a);

    if (bytes_starts(db_column_text(s, 0), BYTES_LIT(COMMANDS_ENTRY " ")))
        return 0; // no version decides a command again
    *a = (struct action){read_action(s), db_column_int(s, 4), db_column_int(s, 5),
                         db_column_int(s, 6) != 0, .applied = db_column_int(s, 7) != 0 ? NULL : a};
    if (!bytes_is_null(a->is.text))
        a->is.text = arena_copy(&all->arena, a->is.text);
    const struct action *earlier = hashmap_put(&all->by_subject, a->is.subject, a);

    if (earlier == NULL)
        return 0;
    a->is.is_timeless = a->is.is_timeless || earlier->is.is_timeless;
    a->id = earlier->has_row ? earlier->id : a->id;
    a->has_row = a->has_row || earlier->has_row;
    a->applied = a->applied != NULL ? a : earlier->applied;
    return 0;
}

// The parked rows have the classes, and the actions from before the journal or a state migration.
static int load_actions(struct db *db, struct actions *all, struct err *e)
{
    static const char *const statements[] = {
        "SELECT " JOURNAL_PARKED_NAME ", state = 'skipped', iif(state = 'skipped', reason, edited),"
        " class IN ('time', 'ahead'), parked_at, id, 1, 0 FROM _leat_parked WHERE " JF_IS_RECORD
        " AND iif(state = 'skipped', NOT " IS_OWN_REASON("reason") ", edited NOT NULL)",
        "SELECT " ACTION_COLUMNS ", at, iif(number < 0, " INHERITED_IDS " + id, number),"
        " number IN (SELECT id FROM _leat_parked), number < 0"
        " FROM _leat_journal WHERE kind IN ('skip', 'edit', 'undo', " JOURNAL_INHERITED
        ") AND subject NOT NULL AND NOT (kind = 'skip' AND " IS_OWN_REASON(
            "content") ") ORDER BY id"};
    static const char sources[] =
        "SELECT n.value ->> 'id', n.value ->> 'topic' FROM _leat_meta m,"
        " json_each(m.value, '$.nodes') n WHERE m.name = 'plan' AND n.value ->> 'kind' = 'from'";

    hashmap_init(&all->by_subject, random_entropy_u64());
    hashmap_init(&all->topics, 0);
    hashmap_init(&all->sources, 0);
    int rc = db_each(db, sources, NULL, add_source, all, e);

    for (size_t i = 0; i < ARRAY_LEN(statements) && rc == 0; i++)
        rc = db_each(db, statements[i], DB_ARGS(db_str(PAIR_COUNTED)), add_action, all, e);
    return rc;
}

static void actions_deinit(struct actions *all)
{
    hashmap_deinit(&all->by_subject);
    hashmap_deinit(&all->topics);
    hashmap_deinit(&all->sources);
    arena_deinit(&all->arena);
}

// Returns the subject of an action of `theirs` in `ours`, whose source may have another id.
static struct bytes translate(struct bytes subject, struct action *a, const struct actions *theirs,
                              struct actions *ours)
{
    struct parked_row r = {0};

    if (!primary_subject_parse(subject, &r))
        return subject;
    const char *topic = hashmap_get(&theirs->topics, r.entry);
    const char *own_topic = hashmap_get(&ours->topics, r.entry);
    const char *id = topic != NULL ? hashmap_get(&ours->sources, bytes_str(topic)) : NULL;

    a->is_derived = topic == NULL && own_topic == NULL;
    if (id == NULL || (own_topic != NULL && strcmp(topic, own_topic) == 0))
        return subject;
    return bytes_str(arena_printf(&ours->arena, "%s%.*s", id, (int)(subject.n - r.entry.n),
                                  (const char *)subject.p + r.entry.n));
}

// Two skips have the same effect whatever their reasons. NULL stands for no action.
static bool have_same_effect(const struct action *x, const struct action *y)
{
    if (y == NULL)
        return !x->is.is_skip && bytes_is_null(x->is.text);
    if (x->is.is_skip || y->is.is_skip)
        return x->is.is_skip == y->is.is_skip;
    return bytes_is_null(x->is.text) == bytes_is_null(y->is.text) &&
           bytes_eq(x->is.text, y->is.text);
}

static int store_action(struct db *db, struct bytes subject, const struct action *a, struct err *e)
{
    static const char *const statements[] = {
        "CREATE INDEX IF NOT EXISTS _leat_journal_inherited ON _leat_journal (subject)"
        " WHERE kind IN (" JOURNAL_INHERITED ")",
        JOURNAL_FORGET_INHERITED "?1",
        JOURNAL_INSERT "SELECT ?2, " JOURNAL_LAST_COMMIT ", ?3, -?4 - ?5 * EXISTS (SELECT 1 FROM"
                       " _leat_commits WHERE records > 0 UNION ALL SELECT 1 FROM _leat_offsets"
                       " WHERE last_time NOT NULL), ?6, ?1"};
    bool is_expected = a->is_derived && a->applied == a && !bytes_is_null(a->is.text);
    int flags =
        FLAG_ALWAYS | (a->is.is_timeless ? FLAG_TIMELESS : 0) | (is_expected ? FLAG_EXPECTED : 0);
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(statements) && rc == 0; i++)
        rc = db_query_run(
            db, statements[i],
            DB_ARGS(db_text(subject), db_str(a->is.is_skip ? "inherited-skip" : "inherited-edit"),
                    db_int(a->at), db_int(flags), db_int(FLAG_LATE), db_blob(a->is.text)),
            e);
    return rc;
}

// Puts `theirs` in force instead of `ours`, which may be NULL.
static int replace_action(struct db *db, struct bytes subject, const struct action *ours,
                          const struct action *theirs, bool undoes, struct err *e)
{
    const struct action *applied = ours != NULL ? ours->applied : NULL;

    if (undoes && applied != NULL && ours->has_row && !theirs->is.is_skip) {
        int rc = undo(db, ours->id, theirs->at, e);

        if (rc < 0 && rc != LEAT_EINVAL)
            return rc;
        applied = rc >= 0 ? NULL : applied;
    }
    if (have_same_effect(theirs, applied))
        return db_query_run(db, JOURNAL_FORGET_INHERITED "?1", DB_ARGS(db_text(subject)), e);
    return store_action(db, subject, theirs, e);
}

static int copy(struct db *to, struct db *from, bool undoes, struct err *e)
{
    struct actions theirs = {0}, ours = {0};
    struct bytes subject;
    void *a;
    int rc = load_actions(from, &theirs, e), n = 0;

    if (rc == 0 && theirs.by_subject.n > 0)
        rc = load_actions(to, &ours, e);
    for (size_t i = 0; rc == 0 && hashmap_next(&theirs.by_subject, &i, &subject, &a);) {
        subject = translate(subject, a, &theirs, &ours);
        const struct action *own = hashmap_get(&ours.by_subject, subject);

        if (have_same_effect(a, own))
            continue;
        rc = replace_action(to, subject, own, a, undoes, e);
        n++;
    }
    actions_deinit(&theirs);
    actions_deinit(&ours);
    return rc < 0 ? rc : n;
}

int inherited_actions_copy(struct db *to, struct db *from, struct err *e)
{
    return copy(to, from, false, e);
}

int inherited_actions_take(struct store *s, const char *path, struct err *e)
{
    struct db *from;
    int rc = file_open_made(path, &from, e);

    if (rc != 0)
        return err_wrap(e, rc, "%s", path);
    rc = inherited_actions_copy(jobfile_of(s)->db, from, e);
    db_close(from);
    return rc;
}

int inherited_actions_restore(const char *to, const char *from, bool *has_failed, struct err *e)
{
    struct db *source = NULL, *target = NULL;
    int n = file_open_made(from, &source, e);

    if (n != 0) {
        *has_failed = true;
        err_clear(e);
        return 0;
    }
    n = db_open(&target, to, &(struct db_options){.mode = DB_WRITER}, e);
    if (n == 0)
        n = db_begin(target, e);
    if (n == 0)
        n = copy(target, source, true, e);
    int rc = n < 0 ? n : db_commit(target, e);

    db_close(target);
    db_close(source);
    if (rc != LEAT_ECORRUPT && rc != LEAT_ESQL && rc != LEAT_EIO)
        return rc < 0 ? err_wrap(e, rc, "%s", to) : n;
    *has_failed = true;
    err_clear(e);
    return 0;
}

// --- listing ---

static struct parked_row row_of(struct bytes subject, const struct action *a, struct actions *all)
{
    struct parked_row r = {
        .id = a->id, .state = a->is.is_skip ? PARKED_SKIPPED : PARKED_EDITED, .parked_at = a->at};
    char *key = strrchr(arena_printf(&all->arena, "%.*s", BYTES_FMT(subject)), ' ');

    *(a->is.is_skip ? &r.reason : &r.edited) = a->is.text;
    if (!primary_subject_parse(subject, &r))
        return r;
    for (char *c = ++key; *c != 0; c++)
        *c |= 0x20; // lower case
    if (*key != 0)
        (void)hex_decode(bytes_str(key), &all->arena, &r.key);
    const char *topic = hashmap_get(&all->topics, r.entry);

    r.topic = bytes_str(topic != NULL ? topic : "");
    r.time = r.timestamp;
    return r;
}

int inherited_actions_list(const char *path, int (*each)(void *arg, const struct parked_row *r),
                           void *arg, struct err *e)
{
    struct actions all = {0};
    struct bytes subject;
    struct db *db;
    void *found;
    int rc = file_open_made(path, &db, e);

    if (rc != 0)
        return err_wrap(e, rc, "%s", path);
    rc = load_actions(db, &all, e);
    for (size_t i = 0; rc == 0 && hashmap_next(&all.by_subject, &i, &subject, &found);) {
        const struct action *a = found;
        struct parked_row r = row_of(subject, a, &all);

        rc = a->has_row || have_same_effect(a, NULL) ? 0 : each(arg, &r);
    }
    actions_deinit(&all);
    db_close(db);
    return rc == LEAT_ESQL ? 0 : rc; // it is older than the journal
}

// --- reading ---

struct visitor {
    int (*each)(void *arg, const struct inherited_action *a);
    void *arg;
};

static int visit(void *arg, struct db_stmt *s)
{
    const struct visitor *v = arg;
    struct inherited_action a = read_action(s);

    a.is_late = (db_column_int(s, 4) & FLAG_LATE) != 0;
    a.is_expected = (db_column_int(s, 4) & FLAG_EXPECTED) != 0;
    return v->each(v->arg, &a);
}

#define INHERITED_SQL                                                                              \
    "SELECT " ACTION_COLUMNS ", -number FROM _leat_journal WHERE kind IN (" JOURNAL_INHERITED ")"

int inherited_actions_each(struct store *s, struct bytes subject,
                           int (*each)(void *arg, const struct inherited_action *a), void *arg,
                           struct err *e)
{
    return db_each(jobfile_of(s)->db,
                   bytes_is_null(subject) ? INHERITED_SQL : INHERITED_SQL " AND subject = ?1",
                   DB_ARGS(db_text(subject)), visit, &(struct visitor){each, arg}, e);
}
