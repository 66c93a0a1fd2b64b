// SPDX-License-Identifier: Apache-2.0
#include "projections/inherited_actions.h"

#include "projections/jobfile_internal.h"
#include "projections/upgrade/version_pair_databases.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/entities/plan_entities.h"

// The `number` of an inherited row has these flags, and is negated, so that it is no record's id.
enum { FLAG_ALWAYS = 1, FLAG_TIMELESS = 2, FLAG_LATE = 4 };

#define ACTION_COLUMNS "subject, kind GLOB '*skip', content, number < 0 AND -number & 2"
// leat skips some records by itself, with a reason of its own.
#define IS_OWN_REASON(x) "(CAST(" x " AS TEXT) GLOB 'overtaken: *' OR CAST(" x " AS TEXT) = ?1)"

static struct inherited_action read_action(struct db_stmt *s)
{
    return (struct inherited_action){.subject = db_column_text(s, 0),
                                     .is_skip = db_column_int(s, 1) != 0,
                                     .text = db_column_blob(s, 2),
                                     .is_timeless = db_column_int(s, 3) != 0};
}

// --- copying ---

struct action {
    struct inherited_action is;
    int64_t at;
};

// The actions in force in one database.
struct actions {
    struct hashmap by_subject;
    struct arena arena;
};

static int add_action(void *arg, struct db_stmt *s)
{
    struct actions *all = arg;
    struct action *a = arena_alloc(&all->arena, sizeof *a);

    *a = (struct action){read_action(s), db_column_int(s, 4)};
    if (!bytes_is_null(a->is.text))
        a->is.text = arena_copy(&all->arena, a->is.text);
    const struct action *earlier = hashmap_put(&all->by_subject, a->is.subject, a);

    a->is.is_timeless = a->is.is_timeless || (earlier != NULL && earlier->is.is_timeless);
    return 0;
}

// The parked rows have the classes, and the actions from before the journal or a state migration.
static int load_actions(struct db *db, struct actions *all, struct err *e)
{
    static const char *const statements[] = {
        "SELECT " JOURNAL_PARKED_NAME ", state = 'skipped', iif(state = 'skipped', reason, edited),"
        " class IN ('time', 'ahead'), parked_at FROM _leat_parked WHERE " JF_IS_RECORD
        " AND iif(state = 'skipped', NOT " IS_OWN_REASON("reason") ", edited NOT NULL)",
        "SELECT " ACTION_COLUMNS
        ", at FROM _leat_journal WHERE kind IN ('skip', 'edit', 'undo', " JOURNAL_INHERITED
        ") AND subject NOT NULL AND NOT (kind = 'skip' AND " IS_OWN_REASON(
            "content") ") ORDER BY id"};
    int rc = 0;

    hashmap_init(&all->by_subject, random_entropy_u64());
    for (size_t i = 0; i < ARRAY_LEN(statements) && rc == 0; i++)
        rc = db_each(db, statements[i], DB_ARGS(db_str(PAIR_COUNTED)), add_action, all, e);
    return rc;
}

static void actions_deinit(struct actions *all)
{
    hashmap_deinit(&all->by_subject);
    arena_deinit(&all->arena);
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
    int flags = FLAG_ALWAYS | (a->is.is_timeless ? FLAG_TIMELESS : 0), rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(statements) && rc == 0; i++)
        rc = db_query_run(
            db, statements[i],
            DB_ARGS(db_text(subject), db_str(a->is.is_skip ? "inherited-skip" : "inherited-edit"),
                    db_int(a->at), db_int(flags), db_int(FLAG_LATE), db_blob(a->is.text)),
            e);
    return rc;
}

int inherited_actions_copy(struct db *to, struct db *from, struct err *e)
{
    struct actions theirs = {0}, ours = {0};
    struct bytes subject;
    void *a;
    int rc = load_actions(from, &theirs, e), n = 0;

    if (rc == 0 && theirs.by_subject.n > 0)
        rc = load_actions(to, &ours, e);
    for (size_t i = 0; rc == 0 && hashmap_next(&theirs.by_subject, &i, &subject, &a);) {
        // No version decides a command again.
        if (bytes_starts(subject, BYTES_LIT(COMMANDS_ENTRY " ")) ||
            have_same_effect(a, hashmap_get(&ours.by_subject, subject)))
            continue;
        rc = store_action(to, subject, a, e);
        n++;
    }
    actions_deinit(&theirs);
    actions_deinit(&ours);
    return rc < 0 ? rc : n;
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
        n = inherited_actions_copy(target, source, e);
    int rc = n < 0 ? n : db_commit(target, e);

    db_close(target);
    db_close(source);
    if (rc != LEAT_ECORRUPT && rc != LEAT_ESQL && rc != LEAT_EIO)
        return rc < 0 ? err_wrap(e, rc, "%s", to) : n;
    *has_failed = true;
    err_clear(e);
    return 0;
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

    return v->each(v->arg, &a);
}

#define INHERITED_SQL                                                                              \
    "SELECT " ACTION_COLUMNS " FROM _leat_journal WHERE kind IN (" JOURNAL_INHERITED ")"

int inherited_actions_missed(struct store *s,
                             int (*each)(void *arg, const struct inherited_action *a), void *arg,
                             struct err *e)
{
    return db_each(jobfile_of(s)->db, INHERITED_SQL " AND -number & ?1", DB_ARGS(db_int(FLAG_LATE)),
                   visit, &(struct visitor){each, arg}, e);
}

int inherited_actions_each(struct store *s, struct bytes subject,
                           int (*each)(void *arg, const struct inherited_action *a), void *arg,
                           struct err *e)
{
    return db_each(jobfile_of(s)->db,
                   bytes_is_null(subject) ? INHERITED_SQL : INHERITED_SQL " AND subject = ?1",
                   DB_ARGS(db_text(subject)), visit, &(struct visitor){each, arg}, e);
}
