// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/spool_follower.h"

#include <string.h>

#include "runtime/connect/postgres/column_set.h"
#include "runtime/connect/postgres/pg_session.h"

// Loads the spool into a new session, which takes over `spool`, or opens it if that is NULL.
static int load(struct pg_session *v, struct pg_receiver *f, struct spool *spool, struct err *e)
{
    pg_session_init(v, f);
    v->spool = spool;
    int rc = spool == NULL ? spool_open(&v->spool, f->path, false, e) : 0;
    if (rc == 0)
        rc = pg_session_load(v, e);
    if (rc == 0)
        rc = binary_columns_open(v, e);
    for (int i = 0; i < v->n_tables && rc == 0; i++)
        if (v->tables[i].withheld)
            rc = err_set(e, LEAT_ECONNECT, "the running version has yet to read the types of %s",
                         v->tables[i].table.plan->topic);
    return rc;
}

int spool_follower_check(struct pg_receiver *f, struct err *e)
{
    struct pg_session v;
    int rc = load(&v, f, NULL, e);

    if (rc == 0)
        rc = pg_session_open_connection(&v, &v.conn, e);
    if (rc == 0)
        rc = catalog_read(&v, e);
    for (int i = 0; i < v.n_tables && rc == 0; i++)
        rc = used_columns_check(&v, &v.tables[i], e);
    pg_session_deinit(&v);
    return rc;
}

int spool_follower_poll(struct pg_receiver *f, struct spool **reader, struct spool_stream *streams,
                        struct err *e)
{
    struct pg_session v;
    int rc = pg_receiver_poll_check(f, e);

    if (rc != 0)
        return rc;
    rc = load(&v, f, *reader, e);
    for (int i = 0; i < v.n_tables && rc == 0; i++)
        streams[i] = v.tables[i].table.stream;
    *reader = rc == 0 ? v.spool : NULL;
    if (rc == 0)
        v.spool = NULL;
    pg_session_deinit(&v);
    return rc;
}

// --- which versions can follow ---

static const struct plan_source *spooled_source(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && n->source.postgres.address != NULL ? &n->source : NULL;
}

static const struct plan_source *find_source(const struct plan *p, const struct plan_source *like)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_source *s = spooled_source(&p->nodes[i]);

        if (s != NULL && s->changelog == like->changelog && strcmp(s->topic, like->topic) == 0)
            return s;
    }
    return NULL;
}

static bool texts_differ(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a != b : strcmp(a, b) != 0;
}

static bool values_differ(const struct value *a, const struct value *b, struct arena *tmp)
{
    return a->type != b->type || (a->type != VALUE_MISSING && !value_eq(a, b, tmp));
}

// Names a changed setting that decides where the records come from or what they contain, or returns
// NULL. The other settings take effect when the new version's receiver starts.
static const char *changed_setting(const struct plan_source *a, const struct plan_source *b,
                                   struct arena *tmp)
{
    const struct plan_postgres *x = &a->postgres, *y = &b->postgres;
    const struct {
        const char *name;
        bool differs;
    } settings[] = {
        {"postgres", texts_differ(x->address, y->address)},
        {"messages", texts_differ(a->outbox.messages, b->outbox.messages)},
        {"table", texts_differ(x->table, y->table)},
        {"by", x->polls != y->polls},
        {"slot", texts_differ(x->slot, y->slot)},
        {"columns", values_differ(&x->selected, &y->selected, tmp) ||
                        values_differ(&x->columns, &y->columns, tmp)},
        {"from", x->changes_only != y->changes_only},
        {"value", a->outbox.payload_only != b->outbox.payload_only},
        {"format", a->format != b->format},
        {"headers", values_differ(&a->outbox.headers, &b->outbox.headers, tmp)},
    };

    for (size_t i = 0; i < ARRAY_LEN(settings); i++)
        if (settings[i].differs)
            return settings[i].name;
    return NULL;
}

const char *spool_follower_obstacle(const struct plan *p, const struct plan *running,
                                    const char *job_file, struct arena *a)
{
    const char *spool =
        arena_printf(a, "%.*s/" SPOOL_FILE, (int)(strrchr(job_file, '/') - job_file), job_file);

    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_source *is = spooled_source(&p->nodes[i]);
        const struct plan_source *was = is != NULL ? find_source(running, is) : NULL;
        const char *setting = was != NULL ? changed_setting(is, was, a) : NULL;

        if (is != NULL && was == NULL)
            return arena_printf(a, "adds the PostgreSQL source %s", is->topic);
        if (setting != NULL)
            return arena_printf(a, "changes `%s` of the source %s", setting, is->topic);
    }
    if (binary_columns_may_change(p, running->version, spool))
        return "may get bytea columns in another form";
    return NULL;
}

bool spool_follower_narrows(const struct plan *p, const struct plan *running)
{
    struct arena a = {0};
    bool narrows = false;

    for (int i = 0; i < p->n_nodes && !narrows; i++) {
        const struct plan_source *is = spooled_source(&p->nodes[i]);
        const struct plan_source *was = is != NULL ? find_source(running, is) : NULL;

        narrows = was != NULL && !column_set_covers(column_set_of(&is->postgres.selected, &a),
                                                    column_set_of(&was->postgres.selected, &a));
    }
    arena_deinit(&a);
    return narrows;
}
