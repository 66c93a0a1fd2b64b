// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/election.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/clock.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/minmax.h"
#include "runtime/base/number.h"
#include "runtime/base/thread_start.h"
#include "runtime/connect/kafka/election_internal.h"

enum {
    SESSION_MS = 10 * 1000,
    LEAVE_MS = 1500, // the time that a closing process waits for its LeaveGroup request
    FAREWELL_MS = 500,
    REPLY_MS = 300, // the time in which the others answer the first heartbeat of a process
};

// --- what the other processes have announced ---

static const struct announced_job *job_of(const struct announcement *a, const char *job)
{
    for (size_t i = 0; i < a->n_jobs; i++)
        if (strcmp(a->jobs[i].name, job) == 0)
            return &a->jobs[i];
    return NULL;
}

// Returns the other process that has most recently announced that it runs the shard, or NULL.
static const char *other_owner(const struct owner_group *g, int shard)
{
    for (size_t i = g->election->n_others; i-- > 0;) {
        const struct announcement *other = g->election->others[i];
        const struct announced_job *job = job_of(other, g->job);

        for (size_t k = 0; job != NULL && k < job->n_shards; k++)
            if (job->shards[k] == shard)
                return other->peer;
    }
    return NULL;
}

struct peer_levels election_peer_levels(struct election *election)
{
    pthread_mutex_lock(&election->lock);
    int64_t now = clock_mono_ms(clock_system());
    bool hears = election->hears_others && now - election->heard_at <= election->session_ms / 2;
    struct peer_levels levels = {
        .common = FEATURE_LEVEL,
        .have_replied = hears && now - election->heard_since >= REPLY_MS,
        .is_complete = hears && election->heard_at - election->heard_since >= election->session_ms};
    for (size_t i = 0; i < election->n_others; i++) {
        const struct announcement *other = election->others[i];

        if (other->used_level > levels.highest_used && other->used_level <= INT32_MAX)
            levels.highest_used = (int)other->used_level;
        levels.is_lower |= other->used_level < FEATURE_LEVEL;
        levels.is_held |= other->holds_level;
        if (other->known_level < levels.common) {
            levels.common = (int)max_i64(other->known_level, FEATURE_LEVEL_FIRST);
            snprintf(levels.outdated, sizeof levels.outdated, "%s", other->peer);
        }
    }
    pthread_mutex_unlock(&election->lock);
    return levels;
}

struct process_clocks election_clocks(struct election *election)
{
    pthread_mutex_lock(&election->lock);
    struct process_clocks clocks = election->clocks;
    pthread_mutex_unlock(&election->lock);
    return clocks;
}

size_t election_list_peers(struct election *election, struct buf *addresses)
{
    pthread_mutex_lock(&election->lock);
    size_t n = election->n_others;
    for (size_t i = 0; i < n; i++)
        buf_append(addresses, election->others[i]->peer, strlen(election->others[i]->peer) + 1);
    pthread_mutex_unlock(&election->lock);
    return n;
}

void election_set_disk(struct election *election, enum disk_health disk)
{
    pthread_mutex_lock(&election->lock);
    election->must_announce = election->must_announce || election->disk != disk;
    election->disk = disk;
    pthread_mutex_unlock(&election->lock);
}

uint32_t election_rank(const char *job, const char *peer)
{
    // A CRC is linear, so without the multiplication similar names would get similar orders.
    uint64_t both = (uint64_t)crc32c(bytes_str(job)) << 32 | crc32c(bytes_str(peer));

    both = (both ^ both >> 31) * UINT64_C(0x9e3779b97f4a7c15);
    return (uint32_t)((both ^ both >> 29) * UINT64_C(0x9e3779b97f4a7c15) >> 32);
}

// Returns the member that would get a shard of the job if this process left, provided that it has
// none of the job's shards; or else NULL.
static const struct announcement *idle_successor(const struct owner_group *g)
{
    const struct announcement *best = NULL;

    for (size_t i = 0; i < g->election->n_others; i++) {
        const struct announcement *other = g->election->others[i];
        const struct announced_job *job = job_of(other, g->job);

        if (job != NULL && job->member && job->n_shards == 0 && !other->has_bad_disk &&
            !other->has_wrong_clock &&
            (best == NULL ||
             election_rank(g->job, other->peer) < election_rank(g->job, best->peer)))
            best = other;
    }
    return best;
}

static size_t count_running(const struct owner_group *g)
{
    size_t n = 0;

    for (int i = 0; i < g->n_shards; i++)
        n += candidate_runs(&g->candidates[i]);
    return n;
}

// Decides whether to pass the job's shard to another process. Kafka balances each group by itself,
// so all jobs with fewer shards than processes would stay on the process that started first. A
// process passes on its first such jobs, as many as make the two numbers of shards about equal.
static bool is_overloaded(const struct owner_group *g)
{
    const struct announcement *successor = idle_successor(g);
    size_t here = 0, there = 0, passed_before = 0;
    bool before = true;

    if (successor == NULL || count_running(g) != 1)
        return false;
    for (size_t i = 0; i < successor->n_jobs; i++)
        there += successor->jobs[i].n_shards;
    for (size_t i = 0; i < g->election->n_groups; i++) {
        const struct owner_group *each = g->election->groups[i];
        size_t running = count_running(each);

        here += running;
        before = before && each != g;
        passed_before += before && running == 1 && idle_successor(each) != NULL;
    }
    return here >= there + 2 * (passed_before + 1);
}

struct membership_view owner_group_view(const struct owner_group *g)
{
    const struct election *election = g->election;
    struct membership_view view = {.alone = election->hears_others,
                                   .first = true,
                                   .overloaded = is_overloaded(g),
                                   .disk = election->disk};

    ASSERT_LOCKED(&g->election->lock);
    for (size_t i = 0; i < election->n_others; i++) {
        const struct announced_job *job = job_of(election->others[i], g->job);

        if (job == NULL || !job->member)
            continue;
        view.alone = false;
        view.has_successor = view.has_successor || !election->others[i]->has_bad_disk;
        view.has_better_clock |= process_clocks_is_wrong(&election->clocks) &&
                                 !election->others[i]->has_bad_disk &&
                                 !election->others[i]->has_wrong_clock;
        view.first = view.first && election_rank(g->job, election->peer) <
                                       election_rank(g->job, election->others[i]->peer);
    }
    if (disk_is_sick(view.disk) && fail_switch("sick_owner_stays")) // negative control
        view.has_successor = false;
    for (int i = 0; i < g->n_shards; i++) {
        const struct candidate *c = &g->candidates[i];

        view.preparing += c->readiness == STATE_LOG_PREPARING;
        view.willing += c->readiness == STATE_LOG_WILLING;
        if (c->readiness != STATE_LOG_UNABLE)
            continue;
        view.holds_unable = view.holds_unable || c->assignment.claim == STATE_LOG_ASSIGNED;
        view.unable_runs = view.unable_runs || other_owner(g, i) != NULL;
    }
    return view;
}

// --- changes of a candidate, under the lock ---

static void notify(const struct candidate *c)
{
    if (c->changed != NULL)
        c->changed(c->arg);
}

// Recomputes the address of the shard's owner, and returns whether it has changed.
static bool update_owner(struct candidate *c)
{
    const struct owner_group *g = c->group;
    const char *owner =
        candidate_runs(c) ? g->election->peer : other_owner(g, (int)(c - g->candidates));

    if (strcmp(c->assignment.owner, owner != NULL ? owner : "") == 0)
        return false;
    snprintf(c->assignment.owner, sizeof c->assignment.owner, "%s", owner != NULL ? owner : "");
    return true;
}

void election_update_owners(struct election *election)
{
    ASSERT_LOCKED(&election->lock);
    for (size_t i = 0; i < election->n_groups; i++)
        for (int k = 0; k < election->groups[i]->n_shards; k++)
            if (update_owner(&election->groups[i]->candidates[k]))
                notify(&election->groups[i]->candidates[k]);
}

bool candidate_runs(const struct candidate *c)
{
    return c->assignment.claim != STATE_LOG_UNASSIGNED && c->readiness != STATE_LOG_UNABLE;
}

void candidate_set_claim(struct candidate *c, enum state_log_claim claim)
{
    ASSERT_LOCKED(&c->group->election->lock);
    if (claim == STATE_LOG_REVOKED && (!c->writing || c->assignment.claim == STATE_LOG_UNASSIGNED))
        claim = STATE_LOG_UNASSIGNED;
    if (claim == c->assignment.claim)
        return;
    c->assignment.claim = claim;
    c->assignment.generation += claim == STATE_LOG_ASSIGNED;
    if (claim == STATE_LOG_UNASSIGNED) {
        c->writing = false;
        c->term = (struct owner_term){0};
    }
    c->group->election->must_announce = true;
    update_owner(c);
    notify(c);
    wakeup_signal(&c->group->thread.wakeup);
}

void owner_group_set_problem(struct owner_group *g, const struct err *problem)
{
    struct err now = problem != NULL ? *problem : (struct err){0};

    ASSERT_LOCKED(&g->election->lock);
    for (int i = 0; i < g->n_shards; i++) {
        struct candidate *c = &g->candidates[i];

        if (strcmp(c->assignment.problem.text, now.text) == 0)
            continue;
        c->assignment.problem = now;
        notify(c);
    }
}

// --- candidates ---

static void lock(const struct candidate *c)
{
    pthread_mutex_lock(&c->group->election->lock);
}

static void unlock(const struct candidate *c)
{
    pthread_mutex_unlock(&c->group->election->lock);
}

void candidate_watch(struct candidate *c, void (*changed)(void *arg), void *arg)
{
    lock(c);
    c->changed = changed;
    c->arg = arg;
    unlock(c);
}

void candidate_assignment(struct candidate *c, struct state_log_assignment *out)
{
    lock(c);
    *out = c->assignment;
    unlock(c);
}

void candidate_volunteer(struct candidate *c, enum state_log_readiness readiness)
{
    lock(c);
    if (readiness != c->readiness) {
        c->readiness = readiness;
        c->group->election->must_announce = true;
        update_owner(c);
        wakeup_signal(&c->group->thread.wakeup);
    }
    unlock(c);
}

void candidate_release(struct candidate *c)
{
    lock(c);
    c->writing = false;
    if (c->assignment.claim == STATE_LOG_REVOKED)
        candidate_set_claim(c, STATE_LOG_UNASSIGNED);
    unlock(c);
}

bool candidate_begin_writing(struct candidate *c)
{
    lock(c);
    bool assigned = c->assignment.claim != STATE_LOG_UNASSIGNED;
    c->writing = assigned;
    unlock(c);
    return assigned;
}

void candidate_set_term(struct candidate *c, struct owner_term term)
{
    lock(c);
    if (c->term.offset != term.offset)
        c->superseded_at = 0;
    if (c->writing)
        c->term = term;
    unlock(c);
}

bool candidate_term(struct candidate *c, struct owner_term *out)
{
    lock(c);
    *out = c->term;
    unlock(c);
    return !uuid_is_zero(out->log);
}

void candidate_superseded(struct candidate *c)
{
    int64_t now = clock_mono_ms(clock_system());

    lock(c);
    if (c->superseded_at == 0) {
        c->superseded_at = now;
    } else if (now - c->superseded_at > c->group->election->session_ms &&
               c->assignment.claim == STATE_LOG_ASSIGNED) {
        c->superseded_at = 0;
        c->assignment.generation++;
        notify(c);
    }
    unlock(c);
}

// --- lifecycle ---

static int start_thread(struct thread *t, const char *name, void *(*run)(void *), void *arg,
                        struct err *e)
{
    t->started = thread_start(&t->id, name, run, arg) == 0;
    return t->started ? 0 : err_set(e, LEAT_ENOMEM, "cannot start a thread for the election");
}

static struct owner_group *find_group(const struct election *election, const char *job)
{
    for (size_t i = 0; i < election->n_groups; i++)
        if (strcmp(election->groups[i]->job, job) == 0)
            return election->groups[i];
    return NULL;
}

static void owner_group_free(struct owner_group *g)
{
    wakeup_deinit(&g->thread.wakeup);
    heap_free(g->candidates);
    heap_free(g->job);
    heap_free(g);
}

static int start_heartbeats(struct election *election, struct err *e)
{
    if (election->heartbeats.started)
        return 0;
    if (start_thread(&election->heartbeats, "kafka-heartbeat", process_heartbeats_run, election,
                     e) != 0)
        return LEAT_ENOMEM;
    election->refs++;
    return 0;
}

int election_announce(struct election *election, struct err *e)
{
    pthread_mutex_lock(&election->lock);
    int rc = start_heartbeats(election, e);
    pthread_mutex_unlock(&election->lock);
    return rc;
}

static int add_group(struct election *election, const char *job, int count, struct err *e)
{
    if (start_heartbeats(election, e) != 0)
        return LEAT_ENOMEM;
    struct owner_group *g = heap_alloc(sizeof *g);
    *g = (struct owner_group){.election = election,
                              .refs = 2,
                              .job = heap_strdup(job),
                              .candidates = heap_alloc((size_t)count * sizeof *g->candidates),
                              .n_shards = count};
    for (int i = 0; i < count; i++)
        g->candidates[i] = (struct candidate){.group = g};
    wakeup_init(&g->thread.wakeup);
    if (start_thread(&g->thread, "kafka-owners", owner_group_run, g, e) != 0) {
        owner_group_free(g);
        return LEAT_ENOMEM;
    }
    election->refs++;
    ARRAY_RESERVE(election->groups, election->groups_cap, election->n_groups + 1);
    election->groups[election->n_groups++] = g;
    return 0;
}

int election_enter(struct election *election, const char *job, int index, int count,
                   struct candidate **out, struct err *e)
{
    ASSERT(index >= 0 && index < count);
    pthread_mutex_lock(&election->lock);
    int rc = find_group(election, job) == NULL ? add_group(election, job, count, e) : 0;
    struct owner_group *g = find_group(election, job);
    if (rc == 0 && (g->n_shards != count || g->candidates[index].entered))
        rc = err_set(e, LEAT_EEXISTS, "this process already replicates a job named %s", job);
    if (rc == 0) {
        *out = &g->candidates[index];
        (*out)->entered = true;
        (*out)->readiness = STATE_LOG_PREPARING;
        g->n_entered++;
        update_owner(*out);
    }
    pthread_mutex_unlock(&election->lock);
    return rc;
}

struct candidate *election_find(struct election *election, const char *job, int index)
{
    pthread_mutex_lock(&election->lock);
    struct owner_group *g = find_group(election, job);
    bool found = g != NULL && index < g->n_shards && g->candidates[index].entered;
    pthread_mutex_unlock(&election->lock);
    return found ? &g->candidates[index] : NULL;
}

void candidate_close(struct candidate *c)
{
    struct owner_group *g = c->group;
    struct election *election = g->election;
    size_t kept = 0;

    candidate_watch(c, NULL, NULL);
    candidate_volunteer(c, STATE_LOG_UNABLE);
    candidate_release(c);
    pthread_mutex_lock(&election->lock);
    c->entered = false;
    bool last = --g->n_entered == 0;
    for (size_t i = 0; i < election->n_groups; i++)
        if (!last || election->groups[i] != g)
            election->groups[kept++] = election->groups[i];
    election->n_groups = kept;
    pthread_mutex_unlock(&election->lock);
    if (!last)
        return;
    thread_end(&g->thread, LEAVE_MS);
    owner_group_unref(g);
}

void owner_group_unref(struct owner_group *g)
{
    struct election *election = g->election;

    pthread_mutex_lock(&election->lock);
    bool last = --g->refs == 0;
    pthread_mutex_unlock(&election->lock);
    if (!last)
        return;
    owner_group_free(g);
    election_unref(election);
}

void announcement_free(struct announcement *a)
{
    arena_deinit(&a->arena);
    heap_free(a);
}

struct election *election_new(struct external *x, const char *peer)
{
    const char *session =
        kafka_access_get(&external_config_of(x)->access, "session.timeout.ms", "");
    struct election *election = heap_alloc(sizeof *election);

    *election =
        (struct election){.external = external_ref(x), .peer = heap_strdup(peer), .refs = 1};
    if (number_parse_int(bytes_str(session), &election->session_ms) != 0)
        election->session_ms = SESSION_MS;
    pthread_mutex_init(&election->lock, NULL);
    wakeup_init(&election->heartbeats.wakeup);
    return election;
}

void election_free(struct election *election)
{
    if (election == NULL)
        return;
    ASSERT(election->n_groups == 0);
    thread_end(&election->heartbeats, FAREWELL_MS);
    election_unref(election);
}

void election_unref(struct election *election)
{
    pthread_mutex_lock(&election->lock);
    bool last = --election->refs == 0;
    pthread_mutex_unlock(&election->lock);
    if (!last)
        return;
    for (size_t i = 0; i < election->n_others; i++)
        announcement_free(election->others[i]);
    heap_free(election->others);
    heap_free(election->groups);
    heap_free(election->peer);
    wakeup_deinit(&election->heartbeats.wakeup);
    pthread_mutex_destroy(&election->lock);
    external_unref(election->external);
    heap_free(election);
}
