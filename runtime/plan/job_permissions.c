// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/job_permissions.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/path_resolve.h"
#include "runtime/base/suggest.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/schema/subject_topic.h"

// The names of the lists in leat.lua.
static const char *const job_access_names[JOB_ACCESS_KINDS] = {
    [JOB_ACCESS_READ] = "read",       [JOB_ACCESS_WRITE] = "write",
    [JOB_ACCESS_OUTBOX] = "outbox",   [JOB_ACCESS_POSTGRES] = "postgres",
    [JOB_ACCESS_SCHEMAS] = "schemas", [JOB_ACCESS_SINKS] = "sinks",
};

struct check {
    const struct job_permissions *all;
    const struct job_permission *entry;
    const struct plan *plan;
    struct arena arena;
    struct err *e;
};

static const struct job_permission *find(const struct job_permissions *all, const char *job)
{
    for (size_t i = 0; i < all->n; i++)
        if (strcmp(all->entries[i].job, job) == 0)
            return &all->entries[i];
    return NULL;
}

static const char *place_of(const struct job_permissions *all, const struct job_permission *entry,
                            struct arena *a)
{
    return entry->line > 0 ? arena_printf(a, "%s:%d", all->file, entry->line) : all->file;
}

// --- patterns ---

// Returns the part of the name that the pattern's "*" stands for, or NULL if it does not match.
static const char *match(const char *pattern, const char *name)
{
    size_t n = strlen(pattern);
    bool is_prefix = n > 0 && pattern[n - 1] == '*';

    n -= is_prefix;
    return strncmp(pattern, name, n) == 0 && (is_prefix || name[n] == 0) ? name + n : NULL;
}

// Compares real paths, so that neither ".." nor a symbolic link leads out of a directory.
static bool matches_file(const char *pattern, const char *path, struct arena *a)
{
    return match(path_resolve(a, pattern), path_resolve(a, path)) != NULL;
}

// In an address, "*" stands for a plain name only: "?host=" or a second host would lead elsewhere.
static bool matches_address(const char *pattern, const char *address)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    const char *rest = match(pattern, address);

    return rest != NULL && rest[strspn(rest, plain)] == 0;
}

static bool allows(struct check *c, enum job_access kind, const char *name)
{
    const struct job_patterns *list = &c->entry->lists[kind];

    for (size_t i = 0; i < list->n; i++) {
        const char *pattern = list->at[i];

        if (strcmp(pattern, "*") == 0 ||
            (kind == JOB_ACCESS_OUTBOX     ? matches_file(pattern, name, &c->arena)
             : kind == JOB_ACCESS_POSTGRES ? matches_address(pattern, name)
                                           : match(pattern, name) != NULL))
            return true;
    }
    return false;
}

// --- a plan ---

static int require(struct check *c, enum job_access kind, const char *what, const char *name,
                   int line)
{
    if (allows(c, kind, name))
        return 0;
    return plan_reject(c->plan, line, c->e,
                       "job %s may not %s \"%s\": its entry in `rights` (%s) has no such pattern "
                       "in `%s`",
                       c->plan->job, what, name, place_of(c->all, c->entry, &c->arena),
                       job_access_names[kind]);
}

static int check_source(struct check *c, const struct plan_source *s, int line)
{
    if (s->outbox.path != NULL)
        return require(c, JOB_ACCESS_OUTBOX, "open the outbox file", s->outbox.path, line);
    if (s->postgres.address != NULL)
        return require(c, JOB_ACCESS_POSTGRES, "connect to", s->postgres.address, line);
    return require(c, JOB_ACCESS_READ, "read the topic", s->topic, line);
}

static bool is_subject_of_writable_topic(struct check *c, const char *subject)
{
    struct bytes topic = subject_topic(bytes_str(subject));

    return !bytes_is_null(topic) &&
           allows(c, JOB_ACCESS_WRITE, arena_printf(&c->arena, "%.*s", BYTES_FMT(topic)));
}

static int check_output(struct check *c, const struct plan_node *n)
{
    int rc = require(c, JOB_ACCESS_WRITE, "write the topic", n->to.topic, n->line);

    for (int k = 0; k < PLAN_SCHEMAS && rc == 0; k++) {
        const struct plan_schema *s = plan_node_schema(n, k);

        if (!plan_schema_is_subject(s) || s->subject->entry.id != 0) // nothing to register
            continue;
        if (c->entry->lists[JOB_ACCESS_SCHEMAS].given || !is_subject_of_writable_topic(c, s->name))
            rc = require(c, JOB_ACCESS_SCHEMAS, "register the subject", s->name, n->line);
    }
    return rc;
}

static int check_sink(struct check *c, const struct plan_sink *s, int line)
{
    int rc = require(c, JOB_ACCESS_SINKS, "send to the sink", s->name, line);

    if (rc == 0 && s->reply != NULL)
        rc = require(c, JOB_ACCESS_WRITE, "write replies to", s->reply, line);
    return rc;
}

int job_permissions_check(const struct job_permissions *all, const struct plan *p, struct err *e)
{
    struct check c = {.all = all, .plan = p, .e = e};
    int rc = 0;

    if (p->job == NULL) // only an unfinished plan can lack its name
        return plan_reject(p, 1, e, "the file declares no job");
    c.entry = find(all, p->job);
    if (c.entry == NULL)
        c.entry = find(all, JOB_PERMISSIONS_DEFAULT);
    if (c.entry == NULL || fail_switch("jobs_may_do_anything")) // a deliberate bug for tests
        return 0;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && rc == 0; n++)
        if (n->kind == NODE_SOURCE)
            rc = check_source(&c, &n->source, n->line);
        else if (n->kind == NODE_TO)
            rc = check_output(&c, n);
        else if (plan_node_sink(n) != NULL)
            rc = check_sink(&c, plan_node_sink(n), n->line);
    for (int i = 0; i < p->n_mirrors && rc == 0; i++)
        rc = check_sink(&c, plan_node_sink(&p->mirrors[i]), p->mirrors[i].line);
    if (rc == 0 && p->errors.dead != NULL)
        rc = require(&c, JOB_ACCESS_WRITE, "write dead letters to", p->errors.dead, p->errors.line);
    arena_deinit(&c.arena);
    return rc;
}

int job_permissions_check_name(const struct job_permissions *all, size_t i, const char *const *jobs,
                               size_t n, struct err *e)
{
    const struct job_permission *entry = &all->entries[i];
    struct suggestion near = {.name = entry->job};
    struct arena a = {0};

    if (strcmp(entry->job, JOB_PERMISSIONS_DEFAULT) == 0)
        return 0;
    for (size_t k = 0; k < n; k++) {
        if (strcmp(jobs[k], entry->job) == 0)
            return 0;
        if (find(all, jobs[k]) == NULL)
            suggest(&near, jobs[k]);
    }
    const char *hint = suggest_text(&near);
    int rc =
        err_set(e, hint[0] != 0 ? LEAT_ELOAD : LEAT_ENOTFOUND,
                "%s: rights: there is no job '%s'%s%s", place_of(all, entry, &a), entry->job, hint,
                hint[0] != 0 ? ": correct the name, or give that job an entry of its own" : "");
    arena_deinit(&a);
    return rc;
}
