// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/active_diagnostics.h"

#include <pthread.h>

#include "runtime/base/array.h"
#include "runtime/base/clock.h"
#include "runtime/base/heap.h"

enum { ALIKE_MAX = 16 }; // the entries of one kind and job, which bounds the list

struct entry {
    const struct diagnostic_kind *kind;
    const void *owner; // NULL unless it came with active_diagnostics_set
    char *job, *file, *message;
    int line;
    int64_t since_ms, count;
    bool is_acknowledged;
};

static struct {
    pthread_mutex_t lock;
    struct entry *entries;
    size_t n, cap;
    struct active_job *jobs; // with copies of their names
    size_t n_jobs, cap_jobs;
    int64_t events_version;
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

static struct entry *add(const struct diagnostic *d, const char *job, const void *owner)
{
    struct entry x = {.kind = d->kind,
                      .owner = owner,
                      .job = job != NULL ? heap_printf("%.*s", BYTES_FMT(job_of(job))) : NULL,
                      .file = copy_of(d->file),
                      .message = copy_of(d->message),
                      .line = d->line,
                      .since_ms = clock_wall_ms(clock_system()),
                      .count = 1};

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
    for (size_t i = 0; i < active.n_jobs; i++) {
        const struct active_job *j = &active.jobs[i];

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

// Returns whether to log the diagnostic.
static bool enter(const struct diagnostic *d, const char *job)
{
    bool recurs = d->kind->report == REPORT_EVENT;
    int n_alike = 0;

    if (!recurs && find_equal(d, job, active.n) != NULL)
        return false;
    for (size_t i = 0; i < active.n; i++) {
        struct entry *x = &active.entries[i];

        if (x->kind != d->kind || x->owner != NULL || !is_same_job(x->job, job))
            continue;
        n_alike++;
        if (recurs && x->line == d->line) {
            heap_free(x->message);
            x->message = heap_strdup(d->message);
            x->count++;
            return true;
        }
    }
    if (n_alike < ALIKE_MAX)
        (void)add(d, job, NULL);
    return recurs || n_alike < ALIKE_MAX;
}

void active_diagnostics_post(const struct diagnostic *d, struct trace_subject about)
{
    bool is_listed = d->kind->report == REPORT_CONDITION || d->kind->report == REPORT_EVENT;

    if (trace_is_muted())
        return;
    pthread_mutex_lock(&active.lock);
    bool is_logged = !is_allowed(d, about.job) && (!is_listed || enter(d, about.job));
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

// Drops the job's conditions without an owner. Its next run finds those again that still hold.
static void drop_reported_conditions(const char *job)
{
    for (size_t i = active.n; i-- > 0;) {
        const struct entry *x = &active.entries[i];

        if (x->owner == NULL && !is_event(x) && is_same_job(x->job, job))
            drop(i);
    }
}

// Counts the versions and shards of a job. With `source`, it counts only those with that code.
static int count_jobs(const char *name, struct bytes source)
{
    int n = 0;

    for (size_t i = 0; i < active.n_jobs; i++)
        n += is_same_job(active.jobs[i].name, name) &&
             (bytes_is_null(source) || bytes_eq(active.jobs[i].source, source));
    return n;
}

void active_diagnostics_add_job(const struct active_job *job)
{
    struct active_job copy = *job;
    bool is_known = false;

    pthread_mutex_lock(&active.lock);
    for (size_t i = 0; i < active.n_jobs; i++)
        is_known = is_known || active.jobs[i].owner == job->owner;
    if (count_jobs(job->name, job->source) == 0)
        drop_reported_conditions(job->name);
    if (!is_known) {
        copy.name = heap_strdup(job->name);
        ARRAY_PUSH(active.jobs, active.n_jobs, active.cap_jobs, copy);
    }
    pthread_mutex_unlock(&active.lock);
}

void active_diagnostics_remove(const void *owner)
{
    pthread_mutex_lock(&active.lock);
    for (size_t i = active.n; i-- > 0;)
        if (active.entries[i].owner == owner)
            drop(i);
    for (size_t i = active.n_jobs; i-- > 0;) {
        const char *name = active.jobs[i].name;

        if (active.jobs[i].owner != owner)
            continue;
        active.jobs[i] = active.jobs[--active.n_jobs];
        if (count_jobs(name, BYTES_NULL) == 0)
            drop_reported_conditions(name);
        heap_free((void *)(uintptr_t)name);
    }
    pthread_mutex_unlock(&active.lock);
}

// --- the status ---

static bool fails_check(const struct entry *x)
{
    for (size_t i = 0; i < active.n_jobs && x->kind->severity == SEVERITY_RESULT; i++)
        if (active.jobs[i].fails_check && is_same_job(active.jobs[i].name, x->job))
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
    ASSERT(event->d.kind->report == REPORT_EVENT);
    pthread_mutex_lock(&active.lock);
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
