// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/storage/retention_holds.h"

#include "runtime/auth/state_log_access.h"
#include "runtime/base/array.h"
#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/broker/core.h"

enum { MINUTE_MS = 60 * 1000, KIB = 1024, MIB = 1024 * KIB };

void retention_holds_init(struct retention_holds *h, struct broker *b)
{
    static const struct holding_job any_job;

    *h = (struct retention_holds){.deployed = &any_job,
                                  .n_deployed = 1,
                                  .broker = b,
                                  .unknown = {.reader = "a job", .holds = true}};
    positions_init(&h->positions, b);
    h->positions.for_retention = h->positions.with_kept = true;
    pthread_mutex_init(&h->lock, NULL);
}

static void notes_clear(struct retention_notes *notes)
{
    arena_deinit(&notes->arena);
    heap_free(notes->list);
    *notes = (struct retention_notes){0};
}

void retention_holds_deinit(struct retention_holds *h)
{
    positions_deinit(&h->positions);
    notes_clear(&h->found);
    notes_clear(&h->notes);
    arena_deinit(&h->names);
    heap_free(h->overdue);
    heap_free(h->readers);
    pthread_mutex_destroy(&h->lock);
}

// --- readers ---

static const struct holding_job *copy_jobs(const struct holding_job *jobs, size_t n,
                                           struct arena *a)
{
    struct holding_job *copy = arena_zalloc(a, (n + 1) * sizeof *copy);

    for (size_t i = 0; i < n; i++) {
        copy[i].name = jobs[i].name != NULL ? arena_strdup(a, jobs[i].name) : NULL;
        copy[i].topic = jobs[i].topic != NULL ? arena_strdup(a, jobs[i].topic) : NULL;
    }
    return copy;
}

void broker_set_deployed_jobs(struct broker *b, const struct holding_job *jobs, size_t n)
{
    struct retention_holds *h = &b->keeper.holds;

    pthread_mutex_lock(&h->lock);
    arena_reset(&h->names);
    h->deployed = copy_jobs(jobs, n, &h->names);
    h->n_deployed = n;
    pthread_mutex_unlock(&h->lock);
}

// Returns the names of the deployed jobs, or NULL if one is unknown.
static const char **job_names_of(struct retention_holds *h)
{
    const char **names = arena_zalloc(&h->found.arena, (h->n_jobs + 1) * sizeof *names);

    for (size_t i = 0; i < h->n_jobs; i++) {
        if (h->jobs[i].name == NULL)
            return NULL;
        names[i] = h->jobs[i].name;
    }
    return names;
}

// Lists the jobs that a cluster runs, whether or not this node has their files.
static const char **jobs_with_state_logs(struct broker *b, struct arena *a)
{
    size_t n_topics, n = 0, prefix = strlen(JOB_STATE_TOPIC_PREFIX);

    pthread_mutex_lock(&b->slots.lock);
    struct topic **all = metadata_topics(&b->metadata, &n_topics);
    const char **names = arena_zalloc(a, (n_topics + 1) * sizeof *names);
    for (size_t i = 0; i < n_topics; i++)
        if (all[i]->internal && strncmp(all[i]->name, JOB_STATE_TOPIC_PREFIX, prefix) == 0)
            names[n++] = arena_strdup(a, all[i]->name + prefix);
    pthread_mutex_unlock(&b->slots.lock);
    heap_free(all);
    return names;
}

void retention_holds_begin(struct retention_holds *h)
{
    struct broker *b = h->broker;
    struct fs *fs = fs_posix();
    int64_t total;

    pthread_mutex_lock(&b->slots.lock);
    int64_t setting = b->config.retention_min_free_bytes;
    pthread_mutex_unlock(&b->slots.lock);
    if (fs->space(fs, b->data_path, &total, &h->space.free, NULL) == 0)
        h->space.floor = retention_floor(setting, total);
    else
        h->space = (struct retention_space){0};
    pthread_mutex_lock(&h->lock);
    h->jobs = copy_jobs(h->deployed, h->n_deployed, &h->found.arena);
    h->n_jobs = h->n_deployed;
    pthread_mutex_unlock(&h->lock);
    h->positions.jobs = job_names_of(h);
    h->positions.required = b->slots.replicated ? jobs_with_state_logs(b, &h->found.arena) : NULL;
    positions_expire(&h->positions);
    h->why_unknown.code = 0;
    h->n_overdue = 0;
}

// Returns the name of a reader's job, without its shard.
static struct bytes job_of(const struct position *at)
{
    const char *instance = at->reader + strlen("job ");

    return bytes_of(instance, strcspn(instance, "/"));
}

static bool has_position(const char *job, const struct position *list, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (list[i].kept == 0 && bytes_eq_str(job_of(&list[i]), job))
            return true;
    return false;
}

// Returns the jobs that read the partition, the furthest behind first. One that has not opened it
// yet is at offset 0.
static size_t readers_of(struct retention_holds *h, struct slot *slot, const struct position **out)
{
    struct partition *p = slot->partition;
    const struct position *stored = NULL;
    size_t n = 0, n_stored = 0;
    struct err e = {0};

    if (h->why_unknown.code == 0) {
        int rc =
            positions_of(&h->positions, slot->topic_id, partition_index(p), &stored, &n_stored, &e);
        if (rc != 0)
            err_set(&h->why_unknown, rc, "%s", e.text);
    }
    *out = &h->unknown;
    if (h->why_unknown.code != 0)
        return 1;
    for (const struct holding_job *j = h->jobs; j < h->jobs + h->n_jobs; j++) {
        if (j->topic == NULL || strcmp(j->topic, partition_topic(p)) != 0 ||
            has_position(j->name, stored, n_stored))
            continue;
        struct position at = {.reader = arena_printf(&h->found.arena, "job %s", j->name)};
        ARRAY_PUSH(h->readers, n, h->cap_readers, at);
    }
    for (size_t i = 0; i < n_stored; i++)
        ARRAY_PUSH(h->readers, n, h->cap_readers, stored[i]);
    *out = h->readers;
    return n;
}

// Decides about the first segment that has records from `offset` on.
static struct retention_decision decide(const struct retention_holds *h, struct slot *slot,
                                        int64_t offset, struct retention_outlook *segment)
{
    if (!partition_retention_outlook(slot->partition, offset, segment))
        return (struct retention_decision){.safe_ms = INT64_MAX};
    return retention_step(segment, h->space);
}

int64_t retention_holds_limit(struct retention_holds *h, struct slot *slot)
{
    struct retention_outlook oldest;
    const struct position *readers;

    if (!decide(h, slot, 0, &oldest).is_overdue)
        return 0;
    return readers_of(h, slot, &readers) > 0 ? readers[0].next : INT64_MAX;
}

// --- notes ---

static const char *reader_text(const struct position *at, struct arena *a)
{
    return at->kept == 0 ? at->reader
                         : arena_printf(a, "the kept version %d of %s", at->kept, at->reader);
}

static const char *size_text(int64_t bytes, struct arena *a)
{
    return bytes >= INT64_C(10) * MIB ? arena_printf(a, "%lld MiB", (long long)(bytes / MIB))
                                      : arena_printf(a, "%lld KiB", (long long)(bytes / KIB));
}

static const char *note_text(struct retention_holds *h, const char *topic,
                             const struct position *at, struct retention_decision d)
{
    struct arena *a = &h->found.arena;
    const char *reader = reader_text(at, a);
    char time[32];

    if (d.verdict == RETENTION_NEARS_AGE) {
        duration_format(d.left > MINUTE_MS ? d.left / MINUTE_MS * MINUTE_MS : d.left, time);
        return arena_printf(a,
                            "In %s, retention deletes records of topic %s that %s has not read: "
                            "let the job catch up, or raise the topic's retention",
                            time, topic, reader);
    }
    if (d.verdict == RETENTION_NEARS_SIZE)
        return arena_printf(a,
                            "After another %s, retention deletes records of topic %s that %s has "
                            "not read: let the job catch up, or raise the topic's retention.bytes",
                            size_text(d.left, a), topic, reader);
    if (at == &h->unknown)
        return arena_printf(a, "Retention waits until the disk has %s less free space, because %s",
                            size_text(d.left, a), h->why_unknown.text);
    return arena_printf(a,
                        "Retention keeps expired records of topic %s that %s has not read, until "
                        "the disk has %s less free space: %s",
                        topic, reader, size_text(d.left, a),
                        d.verdict == RETENTION_WAITS ? "let the job catch up, or remove it"
                                                     : "free some space, or they will be deleted");
}

static struct retention_note *note_of(const struct retention_notes *notes, struct bytes job)
{
    for (size_t i = 0; i < notes->n; i++)
        if (bytes_eq_str(job, notes->list[i].job))
            return &notes->list[i];
    return NULL;
}

static void note(struct retention_holds *h, const char *topic, const struct position *at,
                 struct retention_decision d)
{
    bool is_about_disk = d.verdict >= RETENTION_NEARS_FLOOR;

    // A kept version never catches up. An unknown reader may not read this topic at all.
    if ((at->kept != 0 && !is_about_disk) || (at == &h->unknown && !d.is_overdue))
        return;
    if (at == &h->unknown && !is_about_disk)
        d = (struct retention_decision){RETENTION_WAITS, .left = h->space.free - h->space.floor};
    struct bytes job = at == &h->unknown ? BYTES_LIT("") : job_of(at);
    struct retention_note *n = note_of(&h->found, job);

    if (n == NULL) {
        struct retention_note first = {arena_printf(&h->found.arena, "%.*s", BYTES_FMT(job)),
                                       .is_lasting = note_of(&h->notes, job) != NULL};
        ARRAY_PUSH(h->found.list, h->found.n, h->found.cap, first);
        n = &h->found.list[h->found.n - 1];
    }
    if (d.verdict < n->verdict || (d.verdict == n->verdict && d.left >= n->left))
        return;
    n->verdict = d.verdict;
    n->left = d.left;
    n->is_urgent = d.verdict != RETENTION_WAITS;
    n->text = note_text(h, topic, at, d);
}

int64_t retention_holds_review(struct retention_holds *h, struct slot *slot)
{
    struct retention_outlook segment;
    struct retention_decision d = decide(h, slot, 0, &segment);
    int64_t now = clock_wall_ms(slot->slots->clock), due_ms = INT64_MAX;
    const struct position *readers;

    if (d.verdict == RETENTION_SAFE)
        return d.safe_ms < INT64_MAX - now ? now + d.safe_ms : INT64_MAX;
    if (d.verdict == RETENTION_GIVES_UP) {
        struct retention_overdue o = {slot->topic_id, partition_index(slot->partition),
                                      segment.age_ms};
        ARRAY_PUSH(h->overdue, h->n_overdue, h->cap_overdue, o);
    }
    for (size_t i = 0, n = readers_of(h, slot, &readers); i < n; i++) {
        d = decide(h, slot, readers[i].next, &segment);
        if (d.verdict != RETENTION_SAFE)
            note(h, partition_topic(slot->partition), &readers[i], d);
        if (d.safe_ms < INT64_MAX - now)
            due_ms = min_i64(due_ms, now + d.safe_ms);
    }
    return due_ms;
}

const struct retention_note *broker_retention_notes(struct broker *b, struct arena *a, size_t *n)
{
    struct retention_holds *h = &b->keeper.holds;

    pthread_mutex_lock(&h->lock);
    struct retention_note *list = arena_alloc(a, (h->notes.n + 1) * sizeof *list);
    *n = 0;
    for (size_t i = 0; i < h->notes.n; i++) {
        struct retention_note copy = h->notes.list[i];

        copy.job = arena_strdup(a, copy.job);
        copy.text = arena_strdup(a, copy.text);
        if (copy.is_lasting)
            list[(*n)++] = copy;
    }
    pthread_mutex_unlock(&h->lock);
    return list;
}

// --- below the floor ---

static void log_losses(struct retention_holds *h, struct slot *slot, int64_t old_start)
{
    struct partition *p = slot->partition;
    int64_t start = partition_start(p);
    const struct position *readers;
    struct arena a = {0};

    for (size_t i = 0, n = readers_of(h, slot, &readers); i < n && readers[i].next < start; i++)
        warn_about(
            CODE("records-removed"),
            trace_partition("broker", partition_topic(p), partition_index(p)),
            "topic %s/%d: retention has deleted offsets %lld to %lld, which %s %s read, because "
            "the disk had less than %s free (log.retention.min.free.bytes)",
            partition_topic(p), partition_index(p), (long long)max_i64(readers[i].next, old_start),
            (long long)start - 1, reader_text(&readers[i], &a),
            &readers[i] == &h->unknown ? "may not have" : "has not", size_text(h->space.floor, &a));
    arena_deinit(&a);
}

// Deletes the partition's oldest segment. Returns whether the next one is overdue too.
static bool give_up_segment(struct retention_holds *h, struct retention_overdue *o)
{
    struct slots *s = &h->broker->slots;
    struct retention_outlook segment;
    struct slot *slot;

    if (slot_get_by_id(s, o->topic, o->partition, &slot, NULL) != 0)
        return false;
    int64_t start = partition_start(slot->partition);
    if (decide(h, slot, 0, &segment).verdict == RETENTION_GIVES_UP)
        h->space.free += slots_retain_below(s, slot->partition, segment.end_offset);
    bool has_deleted = partition_start(slot->partition) > start;
    if (has_deleted)
        log_losses(h, slot, start);
    bool more = has_deleted && decide(h, slot, 0, &segment).is_overdue;
    o->age_ms = segment.age_ms;
    slot_unref(slot);
    slot_close_unused(s, o->topic, o->partition);
    return more;
}

// Counts the space that the pass has freed without a loss.
static void recount_space(struct retention_holds *h)
{
    struct fs *fs = fs_posix();
    int64_t total, usable;

    if (h->n_overdue > 0 && fs->space(fs, h->broker->data_path, &total, &usable, NULL) == 0)
        h->space.free = usable;
}

void retention_holds_end(struct retention_holds *h)
{
    recount_space(h);
    while (h->n_overdue > 0 && h->space.free < h->space.floor && !h->broker->keeper.stopping) {
        struct retention_overdue *oldest = h->overdue;

        for (size_t i = 1; i < h->n_overdue; i++)
            oldest = h->overdue[i].age_ms > oldest->age_ms ? &h->overdue[i] : oldest;
        if (!give_up_segment(h, oldest))
            *oldest = h->overdue[--h->n_overdue];
    }
    h->positions.jobs = h->positions.required = NULL;
    pthread_mutex_lock(&h->lock);
    notes_clear(&h->notes);
    h->notes = h->found;
    pthread_mutex_unlock(&h->lock);
    h->found = (struct retention_notes){0};
}
