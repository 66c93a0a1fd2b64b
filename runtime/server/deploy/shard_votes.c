// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/deploy/shard_votes.h"

#include <stdlib.h>

#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/peers.h"

enum { REPORT_MS_MAX = 3000 }; // the age after which a report's votes are unknown

static bool is_here(const struct deployed_shard *shard)
{
    const struct replicated_shard *replica = shard->replica;

    return replica == NULL || replica->here;
}

static struct hosted_job *hosted(const struct deployed_job *job, int i)
{
    return job->server->jobs[job->shards[i].slot];
}

// --- the votes ---

// Returns the id of the switch that has led to the shard's running version. The file is read once.
static uint64_t stored_id(struct deployed_job *job, int i)
{
    struct shard_ballot *b = &job->shards[i].ballot;
    const struct plan *p = hosted(job, i)->plan;

    if (b->stored_version != p->version) {
        struct job_roles roles;

        job_roles_read(job->server->config.data_dir, plan_instance(p), &roles);
        b->stored_version = p->version;
        b->stored_id = fail_switch("switch_forgets_agreement") ? 0 : roles.accepted;
    }
    return b->stored_id;
}

static struct shard_vote vote_of(struct deployed_job *job, int i)
{
    if (i >= job->n_shards) // its slot has yet to be added
        return (struct shard_vote){.kind = VOTE_UNKNOWN};
    if (!is_here(&job->shards[i]))
        return job->shards[i].ballot.remote;

    const struct hosted_job *j = hosted(job, i);
    if (j->plan == NULL || j->placeholder)
        return (struct shard_vote){.kind = VOTE_RUNS};
    if (j->rebuild != NULL) {
        struct shard_vote vote = rebuild_vote(j->rebuild);

        if (vote.kind == VOTE_BUILDS || vote.version == j->plan->version)
            return vote;
    }
    return (struct shard_vote){VOTE_RUNS, j->plan->version, .id = stored_id(job, i)};
}

// Returns the number of shards that take part in the switch of the slot's build, or 0.
static int count_voters(const struct hosted_job *j)
{
    if (!rebuild_is_active(j->rebuild) || fail_switch("shards_switch_alone") ||
        fail_switch("shards_do_not_vote"))
        return 0;
    const struct plan *p = rebuild_wanted(j->rebuild)->plan;
    return plan_is_sharded(p) ? p->shard.count : 0;
}

struct shard_verdict shard_votes_verdict(struct server *s, size_t i)
{
    const struct hosted_job *j = s->jobs[i];
    struct shard_verdict verdict = {0};
    int n = count_voters(j);

    if (n == 0)
        return verdict;
    if (failpoint("shard_verdict") != 0)
        return (struct shard_verdict){.stance = STANCE_UNKNOWN};
    struct deployed_job *job = deployed_job_of_slot(s, i);
    struct shard_vote own = rebuild_vote(j->rebuild);
    for (int k = 0; k < n; k++) {
        struct shard_vote other = vote_of(job, k);

        if (k != j->shard)
            shard_verdict_add(&verdict, k, shard_stance_of(&own, &other));
    }
    return verdict;
}

struct shard_survey shard_votes_survey(struct server *s, size_t i)
{
    const struct hosted_job *j = s->jobs[i];
    struct shard_survey survey = {0};
    int n = count_voters(j);

    if (n == 0)
        return survey;
    struct deployed_job *job = deployed_job_of_slot(s, i);
    struct shard_vote own = rebuild_vote(j->rebuild);
    for (int k = 0; k < n; k++) {
        struct shard_vote other = vote_of(job, k);
        enum shard_stance stance = k != j->shard ? shard_stance_of(&own, &other) : STANCE_READY;

        survey.has_switched |= other.kind == VOTE_RUNS && other.version == own.version;
        survey.has_stopped |= stance == STANCE_STOPPED;
        survey.is_lacking |= stance == STANCE_LACKING;
        survey.is_unknown |= stance == STANCE_UNKNOWN || stance == STANCE_ABSTAINS;
        if (stance == STANCE_STOPPED || (stance == STANCE_LACKING && !survey.has_stopped))
            survey.shard = k;
    }
    int64_t since = job->shards[j->shard].ballot.deserted_ms;
    if (since != 0 && (survey.has_stopped || survey.is_lacking))
        survey.deserted_ms = clock_mono_ms(clock_system()) - since;
    return survey;
}

bool shard_votes_are_awaited(struct server *s)
{
    for (size_t i = 0; i < s->n_jobs; i++) {
        struct rebuild *r = s->jobs[i]->rebuild;

        if (count_voters(s->jobs[i]) > 0 && rebuild_vote(r).stance == STANCE_READY &&
            rebuild_is_advancing(r))
            return true;
    }
    return false;
}

// --- reports ---

void shard_votes_report(struct server *s, struct buf *json)
{
    if (fail_switch("shards_do_not_vote")) // as in release 0.3.0
        return;
    json_put_open(json, "votes", '[');
    for (struct replicated_shard *at = failover_first(s); at != NULL; at = failover_next(at)) {
        if (at->shard.count == 1 || !at->here)
            continue;
        struct shard_vote vote = vote_of(at->deployed, at->shard.index);
        json_put_open(json, NULL, '{');
        json_put_text(json, "job", at->job);
        json_put_int(json, "shard", at->shard.index);
        json_put_int(json, "version", vote.version);
        json_put_textf(json, "id", "%016llx", (unsigned long long)vote.id);
        if (vote.kind == VOTE_BUILDS)
            json_put_text(json, "build", shard_stance_name(vote.stance));
        json_put_close(json, '}');
    }
    json_put_close(json, ']');
}

// The reading of one job's votes. Only the report of a shard's elected owner counts.
struct vote_reading {
    struct deployed_job *job;
    const char *name;
    struct job_location *owners; // one for each shard
    struct arena arena;
};

static bool is_owner(const struct vote_reading *r, int64_t shard, const struct peer_report *report)
{
    return shard >= 0 && shard < r->job->n_shards && r->owners[shard].place == JOB_PLACE_PEER &&
           strcmp(r->owners[shard].peer.text, report->address) == 0;
}

static struct shard_vote decode_vote(const struct value *entry, struct arena *a)
{
    const char *build = json_get_text(entry, "build", NULL, a);

    return (struct shard_vote){.kind = build != NULL ? VOTE_BUILDS : VOTE_RUNS,
                               .version = (int)json_get_int(entry, "version", 0, a),
                               .id = strtoull(json_get_text(entry, "id", "0", a), NULL, 16),
                               .stance = shard_stance_parse(build != NULL ? build : "")};
}

static void read_votes(void *arg, const struct peer_report *report)
{
    struct vote_reading *r = arg;
    struct arena *a = &r->arena;
    struct value votes, entry;
    struct value_iter each;
    struct bytes none;

    if (report->error != NULL || report->age_ms > REPORT_MS_MAX || report->status.n == 0)
        return;
    for (int i = 0; i < r->job->n_shards && report->votes.n == 0; i++)
        if (is_owner(r, i, report))
            r->job->shards[i].ballot.remote.kind = VOTE_ABSTAINS;
    if (report->votes.n == 0 || value_decode(FORMAT_JSON, report->votes, a, &votes, NULL) != 0)
        return;
    value_iter_init(&each, &votes, a);
    while (value_iter_next(&each, &none, &entry, NULL) == 1) {
        int64_t shard = json_get_int(&entry, "shard", -1, a);

        if (is_owner(r, shard, report) && bytes_eq_str(json_get_bytes(&entry, "job", a), r->name))
            r->job->shards[shard].ballot.remote = decode_vote(&entry, a);
    }
}

static void read_reports(struct deployed_job *job, const char *name)
{
    struct vote_reading r = {job, name, .arena = {0}};

    r.owners = arena_alloc(&r.arena, (size_t)job->n_shards * sizeof *r.owners);
    for (int i = 0; i < job->n_shards; i++)
        r.owners[i] = server_locate(job->server, name, i);
    server_peers_visit(job->server, read_votes, &r);
    arena_deinit(&r.arena);
}

// --- the tick ---

// Tests whether another shard has left the i-th shard's version in a rollback of all shards.
static bool has_missed_rollback(struct deployed_job *job, int i)
{
    const struct hosted_job *j = hosted(job, i);
    const char *data_dir = job->server->config.data_dir;
    struct job_roles roles;

    for (int k = 0; k < job->n_shards; k++) {
        struct shard_vote other = vote_of(job, k);

        if (other.kind != VOTE_RUNS || other.version >= j->plan->version ||
            other.id != shard_switch_id(other.version, 0))
            continue;
        job_roles_read(data_dir, plan_instance(hosted(job, k)->plan), &roles);
        if (roles.declined != j->plan->version)
            continue;
        job_roles_read(data_dir, plan_instance(j->plan), &roles);
        return version_files_previous(&roles) == other.version;
    }
    return false;
}

// A restart ends the rollbacks of a job that is not replicated, but those that one shard has
// completed must go on. A takeover continues every rollback by itself.
static void resume_rollback(struct deployed_job *job, int i)
{
    const struct hosted_job *j = hosted(job, i);
    struct err e = {0};

    if (job->shards[i].ballot.has_resumed || j->plan == NULL || j->placeholder)
        return;
    job->shards[i].ballot.has_resumed = true;
    if (!rebuild_is_active(j->rebuild) && has_missed_rollback(job, i) &&
        server_go_back(job->server, job->shards[i].slot, &e) != 0)
        warn_job(CODE("switch-waits"), hosted_job_instance(j),
                 "other shards have been rolled back, and this one cannot follow: %s", e.text);
}

static void tick_job(struct deployed_job *job)
{
    const char *building = NULL;

    for (int i = 0; i < job->n_shards; i++) {
        struct shard_ballot *b = &job->shards[i].ballot;
        const struct hosted_job *j = hosted(job, i);

        b->remote = (struct shard_vote){.kind = VOTE_UNKNOWN};
        if (j->placeholder || j->rebuild != NULL)
            b->stored_version = 0;
        if (count_voters(j) > 0)
            building = hosted_job_name(j);
    }
    if (building != NULL && deployed_job_is_replicated(job))
        read_reports(job, building);
    for (int i = 0; i < job->n_shards; i++) {
        struct shard_survey survey = shard_votes_survey(job->server, job->shards[i].slot);
        struct shard_ballot *b = &job->shards[i].ballot;

        if (!survey.has_stopped && !survey.is_lacking)
            b->deserted_ms = 0;
        else if (b->deserted_ms == 0)
            b->deserted_ms = clock_mono_ms(clock_system());
        if (!deployed_job_is_replicated(job))
            resume_rollback(job, i);
    }
}

void shard_votes_tick(struct server *s)
{
    for (struct deployed_job *job = s->deployed; job != NULL; job = job->next)
        if (job->n_shards > 1 && !job->is_merged)
            tick_job(job);
}
