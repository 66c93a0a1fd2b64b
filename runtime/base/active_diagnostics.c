// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/active_diagnostics.h"

#include <pthread.h>

#include "runtime/base/array.h"
#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"

// The entries of one kind and job, which bound the list. A wide table has conditions by column.
enum { CONDITIONS_MAX = 2000, EVENTS_MAX = 16 };

struct entry {
    const struct diagnostic_kind *kind;
    const void *owner; // NULL unless it came with active_diagnostics_set
    char *job, *file, *message;
    int line;
    int64_t since_ms, count;
    int64_t serial; // of the job's newest version when this was reported
    bool is_acknowledged;
};

struct version {
    struct active_job job; // with a copy of its name
    int64_t serial;        // rises with each new source, so the shards of a version share one
};

static struct {
    pthread_mutex_t lock;
    struct entry *entries;
    size_t n, cap;
    struct version *versions;
    size_t n_versions, cap_versions;
    int64_t last_serial, events_version;
} active = {.lock = PTHREAD_MUTEX_INITIALIZER};

// Removes the shard from the name of an instance, such as "shop/0of2".
static struct bytes job_of(const char *name)
{
    return name != NULL ? bytes_of(name, strcspn(name, "/")) : BYTES_NULL;
}

static bool is_same_job(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : bytes_eq(job_of(a), job_of(b));
}

static char *copy_of(const char *text)
{
    return text != NULL ? heap_strdup(text) : NULL;
}

static bool is_event(const struct entry *x)
{
    return x->owner == NULL && x->kind->report == REPORT_EVENT;
}

static int64_t newest_serial(const char *job)
{
    int64_t newest = 0;

    for (size_t i = 0; i < active.n_versions; i++)
        if (is_same_job(active.versions[i].job.name, job))
            newest = max_i64(newest, active.versions[i].serial);
    return newest;
}

static struct entry *add(const struct diagnostic *d, const char *job, const void *owner)
{
    struct entry x = {.kind = d->kind,
                      .owner = owner,
                      .job = job != NULL ? heap_printf("%.*s", BYTES_FMT(job_of(job))) : NULL,
                      .file = copy_of(d->file),
                      .message = copy_of(d->message),
                      .line = d->line,
                      .since_ms = clock_wall_ms(clock_system()),
                      .count = 1,
                      .serial = newest_serial(job)};

    active.events_version += is_event(&x);
    ARRAY_PUSH(active.entries, active.n, active.cap, x);
    return &active.entries[active.n - 1];
}

static void drop(size_t i)
{
    struct entry *x = &active.entries[i];

    active.events_version += is_event(x);
    heap_free(x->job);
    heap_free(x->file);
    heap_free(x->message);
    memmove(x, x + 1, (--active.n - i) * sizeof *x);
}

static bool has_text(const struct entry *x, const struct diagnostic *d)
{
    return x->kind == d->kind && x->line == d->line && x->message != NULL &&
           strcmp(x->message, d->message) == 0;
}

// Returns an entry that says the same about the job, or NULL.
static const struct entry *find_equal(const struct diagnostic *d, const char *job, size_t end)
{
    for (const struct entry *x = active.entries; x != NULL && x < active.entries + end; x++)
        if (is_same_job(x->job, job) && has_text(x, d))
            return x;
    return NULL;
}

static bool is_allowed(const struct diagnostic *d, const char *job)
{
    for (size_t i = 0; i < active.n_versions; i++) {
        const struct active_job *j = &active.versions[i].job;

        if (is_same_job(j->name, job) &&
            diagnostic_is_allowed(d->kind, j->source, d->line != 0 ? d->line : j->line))
            return true;
    }
    return false;
}

static void log_line(const struct diagnostic *d, struct trace_subject about)
{
    struct buf text = BUF_EMPTY;

    diagnostic_write_text(d, &text);
    about.code = d->kind->code;
    trace_about(TRACE_WARN, about, "%s", buf_cstr(&text));
    buf_deinit(&text);
}

// --- reports ---

static bool is_alike(const struct entry *x, const struct diagnostic *d, const char *job)
{
    return x->kind == d->kind && x->owner == NULL && is_same_job(x->job, job);
}

// Returns whether to log the condition.
static bool enter_condition(const struct diagnostic *d, const char *job)
{
    bool is_new = find_equal(d, job, active.n) == NULL;
    int64_t serial = newest_serial(job);
    int n_alike = 0;

    for (size_t i = 0; i < active.n; i++) {
        const struct entry *x = &active.entries[i];

        if (!is_alike(x, d, job) || x->serial != serial)
            continue;
        if (has_text(x, d) || ++n_alike == CONDITIONS_MAX)
            return false;
    }
    (void)add(d, job, NULL);
    return is_new;
}

// Without a line, only the text tells two events apart.
static void enter_event(const struct diagnostic *d, const char *job)
{
    int n_alike = 0;

    for (size_t i = 0; i < active.n; i++) {
        struct entry *x = &active.entries[i];

        if (!is_alike(x, d, job))
            continue;
        n_alike++;
        if (x->line == d->line &&
            (d->line != 0 || x->message == NULL || has_text(x, d) || n_alike == EVENTS_MAX)) {
            heap_free(x->message);
            x->message = heap_strdup(d->message);
            x->count++;
            return;
        }
    }
    if (n_alike < EVENTS_MAX)
        (void)add(d, job, NULL);
}

void active_diagnostics_post(const struct diagnostic *d, struct trace_subject about)
{
    if (trace_is_muted())
        return;
    pthread_mutex_lock(&active.lock);
    bool is_logged = !is_allowed(d, about.job);

    if (is_logged && d->kind->report == REPORT_CONDITION)
        is_logged = enter_condition(d, about.job);
    else if (is_logged && d->kind->report == REPORT_EVENT)
        enter_event(d, about.job);
    pthread_mutex_unlock(&active.lock);
    if (is_logged)
        log_line(d, about);
}

// --- owners ---

static bool is_among(const struct entry *x, const struct diagnostics *list)
{
    for (size_t i = 0; i < list->n; i++)
        if (has_text(x, &list->items[i]))
            return true;
    return false;
}

// Returns whether to log the condition. Its text may have a number that changes, so it is new only
// if the owner had none of its kind at that line. Another shard or version may have logged it.
static bool enter_owned(const void *owner, const char *job, const struct diagnostic *d,
                        const struct diagnostics *all)
{
    for (size_t i = 0; i < active.n; i++)
        if (active.entries[i].owner == owner && has_text(&active.entries[i], d))
            return false;
    for (size_t i = 0; i < active.n; i++) {
        struct entry *x = &active.entries[i];

        if (x->owner == owner && x->kind == d->kind && x->line == d->line && !is_among(x, all)) {
            heap_free(x->message);
            x->message = heap_strdup(d->message);
            return false;
        }
    }
    bool is_new = find_equal(d, job, active.n) == NULL;
    (void)add(d, job, owner);
    return is_new;
}

void active_diagnostics_set(const void *owner, const char *name,
                            const struct diagnostics *conditions)
{
    struct diagnostics news = {0};

    if (trace_is_muted())
        return;
    pthread_mutex_lock(&active.lock);
    for (size_t i = 0; i < conditions->n; i++) {
        const struct diagnostic *d = &conditions->items[i];

        if (!is_allowed(d, name) && enter_owned(owner, name, d, conditions))
            (void)diagnostics_add(&news, d);
    }
    for (size_t i = active.n; i-- > 0;)
        if (active.entries[i].owner == owner && !is_among(&active.entries[i], conditions))
            drop(i);
    pthread_mutex_unlock(&active.lock);
    for (size_t i = 0; i < news.n; i++)
        log_line(&news.items[i], (struct trace_subject){.job = name});
    diagnostics_deinit(&news);
}

static bool has_serial(int64_t serial)
{
    for (size_t i = 0; i < active.n_versions; i++)
        if (active.versions[i].serial == serial)
            return true;
    return false;
}

// Drops the job's conditions without an owner whose version has ended. Another version finds those
// again that hold for it.
static void drop_ended_conditions(const char *job)
{
    for (size_t i = active.n; i-- > 0;) {
        const struct entry *x = &active.entries[i];

        if (x->owner == NULL && !is_event(x) && is_same_job(x->job, job) && !has_serial(x->serial))
            drop(i);
    }
}

void active_diagnostics_add_job(const struct active_job *job)
{
    bool is_known = false;

    pthread_mutex_lock(&active.lock);
    struct version v = {*job, ++active.last_serial};

    for (size_t i = 0; i < active.n_versions; i++) {
        const struct active_job *other = &active.versions[i].job;

        is_known = is_known || other->owner == job->owner;
        if (is_same_job(other->name, job->name) && bytes_eq(other->source, job->source))
            v.serial = active.versions[i].serial;
    }
    if (!is_known) {
        v.job.name = heap_strdup(job->name);
        ARRAY_PUSH(active.versions, active.n_versions, active.cap_versions, v);
    }
    drop_ended_conditions(job->name);
    pthread_mutex_unlock(&active.lock);
}

void active_diagnostics_remove(const void *owner)
{
    pthread_mutex_lock(&active.lock);
    for (size_t i = active.n; i-- > 0;)
        if (active.entries[i].owner == owner)
            drop(i);
    for (size_t i = active.n_versions; i-- > 0;) {
        const char *name = active.versions[i].job.name;

        if (active.versions[i].job.owner != owner)
            continue;
        active.versions[i] = active.versions[--active.n_versions];
        drop_ended_conditions(name);
        heap_free((void *)(uintptr_t)name);
    }
    pthread_mutex_unlock(&active.lock);
}

// --- the status ---

static bool fails_check(const struct entry *x)
{
    for (size_t i = 0; i < active.n_versions && x->kind->severity == SEVERITY_RESULT; i++)
        if (active.versions[i].job.fails_check && is_same_job(active.versions[i].job.name, x->job))
            return true;
    return false;
}

static const char *copy_to(struct arena *a, const char *text)
{
    return text != NULL ? arena_strdup(a, text) : NULL;
}

struct active_diagnostic *active_diagnostics_list(const char *job, struct arena *a, size_t *n)
{
    pthread_mutex_lock(&active.lock);
    struct active_diagnostic *all = arena_alloc(a, (active.n + 1) * sizeof *all);

    *n = 0;
    for (size_t i = 0; i < active.n; i++) {
        const struct entry *x = &active.entries[i];
        struct diagnostic d = {x->kind, x->file, x->line, .message = x->message};

        if (x->is_acknowledged || (job != NULL && !is_same_job(x->job, job)) ||
            (x->message != NULL && find_equal(&d, x->job, i) != NULL))
            continue;
        d.file = copy_to(a, x->file);
        d.message = copy_to(a, x->message);
        all[(*n)++] = (struct active_diagnostic){d, copy_to(a, x->job), x->since_ms, x->count,
                                                 fails_check(x)};
    }
    pthread_mutex_unlock(&active.lock);
    return all;
}

int active_diagnostics_acknowledge(const struct diagnostic_kind *kind, const char *job)
{
    int n = 0;

    pthread_mutex_lock(&active.lock);
    for (size_t i = active.n; i-- > 0;) {
        struct entry *x = &active.entries[i];

        if (x->kind != kind || x->is_acknowledged || (job != NULL && !is_same_job(x->job, job)))
            continue;
        n++;
        x->is_acknowledged = true;
        if (is_event(x))
            drop(i);
    }
    pthread_mutex_unlock(&active.lock);
    return n;
}

void active_diagnostics_forget_texts(const char *job)
{
    pthread_mutex_lock(&active.lock);
    for (size_t i = 0; i < active.n; i++) {
        struct entry *x = &active.entries[i];

        if (x->owner == NULL && is_same_job(x->job, job)) {
            heap_free(x->message);
            x->message = NULL;
        }
    }
    pthread_mutex_unlock(&active.lock);
}

void active_diagnostics_restore(const struct active_diagnostic *event)
{
    bool is_known = false; // as after the private run of a restored server

    ASSERT(event->d.kind->report == REPORT_EVENT);
    pthread_mutex_lock(&active.lock);
    for (size_t i = 0; i < active.n; i++)
        is_known = is_known || (is_alike(&active.entries[i], &event->d, event->job) &&
                                active.entries[i].line == event->d.line);
    if (!is_known)
        add(&event->d, event->job, NULL)->since_ms = event->since_ms;
    pthread_mutex_unlock(&active.lock);
}

int64_t active_diagnostics_events_version(void)
{
    pthread_mutex_lock(&active.lock);
    int64_t version = active.events_version;
    pthread_mutex_unlock(&active.lock);
    return version;
}
