// SPDX-License-Identifier: Apache-2.0
//
// Heartbeat handling, in order: find the sender, check the limits, match its pattern, update the
// member, refresh the target, reconcile the member. Only the first three steps can reject, and a
// rejected heartbeat changes nothing.
#include "runtime/broker/groups/consumer_group.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/wire/wire.h"

#define WAITING_HEARTBEAT_MS 500 // heartbeat interval while a member awaits partitions
#define SAVE_RETRY_MS 1000
#define UNSAVED_REMOVALS_MAX 10000 // heartbeats fail if more removals await the disk
// Limit ID_BYTES_MAX (Broker, bytes): Length of a group, member, instance or rack id with
// `group.protocol=consumer`. A longer one gets 42 INVALID_REQUEST.
#define ID_BYTES_MAX 1024 // each stored record repeats the ids

struct beat {
    struct consumer_group *group;
    const struct consumer_heartbeat *heartbeat;
    const struct consumer_group_heartbeat_request *q;
    const struct consumer_env *env;
    struct consumer_group_heartbeat_response *out;
    struct consumer *member; // the sender; NULL if it is not yet in the group
    struct assignment owned; // the partitions that the heartbeat lists as owned
    bool reports;
};

static bool refuse(struct consumer_group_heartbeat_response *out, int16_t error, const char *why)
{
    out->error_code = error;
    out->error_message = bytes_str(why);
    return false;
}

// --- request validation ---
static bool is_given_empty(struct bytes b)
{
    return !bytes_is_null(b) && b.n == 0;
}

static const char *request_problem(const struct consumer_group_heartbeat_request *q)
{
    const struct bytes ids[] = {q->group_id, q->member_id, q->instance_id, q->rack_id};
    int64_t n_owned = 0;

    for (size_t i = 0; i < ARRAY_LEN(ids); i++)
        if (is_given_empty(ids[i]) || ids[i].n > ID_BYTES_MAX)
            return "the id of a group, member, instance or rack must have 1 to 1024 bytes";
    for (int32_t i = 0; i < q->topic_partitions.n; i++)
        n_owned += q->topic_partitions.items[i].partitions.n;
    if (n_owned > CONSUMER_PARTITIONS_MAX)
        return "the member reports more partitions than a group can have";
    if (q->member_epoch < EPOCH_AWAY)
        return "the member epoch is below -2";
    if (q->member_epoch == EPOCH_AWAY && bytes_is_null(q->instance_id))
        return "only a static member can leave with epoch -2";
    if (q->member_epoch != EPOCH_JOIN)
        return NULL;
    if (q->rebalance_timeout_ms < 0)
        return "a joining member must give its rebalance timeout";
    if (q->topic_partitions.n != 0)
        return "a joining member must report an empty list of partitions";
    if (q->subscribed_topic_names.n < 0 && bytes_is_null(q->subscribed_topic_regex))
        return "a joining member must subscribe to topic names or to a pattern";
    return NULL;
}

bool consumer_heartbeat_check(const struct consumer_group_heartbeat_request *q,
                              struct consumer_group_heartbeat_response *out)
{
    const char *problem = request_problem(q);

    if (problem != NULL)
        return refuse(out, KAFKA_INVALID_REQUEST, problem);
    if (!bytes_is_null(q->server_assignor) && assignor_named(q->server_assignor) == NULL)
        return refuse(out, KAFKA_UNSUPPORTED_ASSIGNOR,
                      "the supported assignors are uniform and range");
    return true;
}

// --- finding the sender ---
// Resolves a join. A member may rejoin under its id. A new process replaces a static member that
// left with EPOCH_AWAY, or at any time if either is classic, since that protocol has no such leave.
static bool find_joiner(struct beat *b)
{
    struct consumer *named = consumer_find(b->group, b->q->member_id);
    struct consumer *holder = consumer_by_instance(b->group, b->q->instance_id);

    b->member = holder != NULL ? holder : named;
    if (holder == NULL || holder == named)
        return true;
    if (named != NULL)
        return refuse(b->out, KAFKA_FENCED_INSTANCE_ID, "the member id belongs to another member");
    if (holder->epoch == EPOCH_AWAY || consumer_is_classic(holder) ||
        b->heartbeat->classic.session_ms > 0)
        return true;
    return refuse(b->out, KAFKA_UNRELEASED_INSTANCE_ID,
                  "another member has this instance id, and has neither left nor timed out");
}

// Checks the heartbeat's member epoch. The previous epoch is accepted too if the member owns only
// partitions that are still assigned to it: it has merely missed a response.
static bool has_good_epoch(const struct beat *b)
{
    const struct consumer *m = b->member;

    return b->q->member_epoch == m->epoch ||
           (m->epoch != EPOCH_AWAY && b->q->member_epoch == m->previous_epoch && b->reports &&
            assignment_shared(&b->owned, &m->assigned) == b->owned.n);
}

static bool find_sender(struct beat *b)
{
    if (b->q->member_epoch == EPOCH_JOIN)
        return find_joiner(b);
    int16_t error = consumer_identify(b->group, b->q->member_id, b->q->instance_id, &b->member);
    if (error != KAFKA_OK)
        return refuse(b->out, error, "the member is not in the group");
    if (b->q->member_epoch > 0 && !has_good_epoch(b))
        return refuse(b->out, KAFKA_FENCED_MEMBER_EPOCH,
                      "wrong member epoch: the member must give up its partitions and rejoin");
    return true;
}

// --- subscriptions ---
static bool check_limits(struct beat *b)
{
    const struct consumer_group *g = b->group;
    struct bytes pattern = b->q->subscribed_topic_regex;

    if (g->n_gone >= UNSAVED_REMOVALS_MAX)
        return refuse(b->out, KAFKA_COORDINATOR_NOT_AVAILABLE, "cannot store the group's state");
    if (b->member == NULL && g->n_members >= b->env->members_max)
        return refuse(b->out, KAFKA_GROUP_MAX_SIZE_REACHED, "the group has too many members");
    if (!consumer_fits(g, b->member, b->heartbeat))
        return refuse(b->out, KAFKA_GROUP_MAX_SIZE_REACHED, "the subscriptions are too large");
    if (pattern.n > 0 && g->n_patterns >= CONSUMER_PATTERNS_MAX &&
        consumer_pattern_find(g, pattern) == NULL)
        return refuse(b->out, KAFKA_GROUP_MAX_SIZE_REACHED, "the group has too many patterns");
    return true;
}

// Recomputes which topics match the member's regex, if the regex is new, or the topic list or the
// ACLs have changed. Members with the same regex share the result, as in Kafka.
static bool match_pattern(struct beat *b, bool *changed)
{
    bool keeps = bytes_is_null(b->q->subscribed_topic_regex) && b->q->member_epoch != EPOCH_JOIN;
    struct bytes text = keeps ? b->member->pattern : b->q->subscribed_topic_regex;
    struct consumer_pattern *p = consumer_pattern_find(b->group, text);
    struct topic_names found = {0};
    struct err e;

    if (text.n == 0 || (p != NULL && p->topics_version == b->env->topics->version &&
                        p->generation == b->env->visible.generation))
        return true;
    int rc = topic_pattern_match(text, b->env->topics, &b->env->visible, &found, &e);
    if (rc < 0)
        return refuse(b->out,
                      rc == LEAT_ENOMEM ? KAFKA_COORDINATOR_NOT_AVAILABLE
                                        : KAFKA_INVALID_REGULAR_EXPRESSION,
                      arena_strdup(b->env->arena, e.text));
    p = consumer_pattern_ensure(b->group, text);
    *changed = !topic_names_eq(&p->topics, &found);
    if (*changed)
        p->changed = ++b->group->changes;
    topic_names_clear(&p->topics);
    p->topics = found;
    p->topics_version = b->env->topics->version;
    p->generation = b->env->visible.generation;
    return true;
}

// --- reconciliation ---
static void move(struct beat *b, enum consumer_state state, int32_t epoch)
{
    struct consumer *m = b->member;

    if (epoch != m->epoch)
        m->previous_epoch = m->epoch;
    m->epoch = epoch;
    m->state = state;
    m->state_changed = ++b->group->changes;
    m->rebalance_deadline = state == CONSUMER_REVOKING ? b->env->now + m->rebalance_ms : INT64_MAX;
    if (state != CONSUMER_REVOKING)
        assignment_clear(&m->revoking);
}

static bool has_revoked(const struct beat *b)
{
    return b->member->revoking.n == 0 || fail_switch("group_no_revoke") ||
           (b->reports && assignment_shared(&b->owned, &b->member->revoking) == 0);
}

// Moves the member towards its target assignment. Returns whether the member's partitions changed.
static bool reconcile(struct beat *b)
{
    struct consumer *m = b->member;
    int32_t epoch = b->group->target_epoch;
    struct assignment gained = {0};

    if ((m->state == CONSUMER_STABLE && m->epoch == epoch) || !has_revoked(b))
        return false;
    assignment_clear(&m->revoking);
    assignment_add_all(&m->revoking, &m->assigned);
    assignment_remove_all(&m->revoking, &m->target);
    assignment_remove_all(&m->assigned, &m->revoking);
    if (!has_revoked(b)) {
        move(b, CONSUMER_REVOKING, m->epoch);
        return true;
    }
    assignment_add_all(&gained, &m->target);
    consumer_group_keep_free(b->group, &gained);
    assignment_add_all(&m->assigned, &gained);
    bool changed = gained.n > 0 || m->revoking.n > 0;
    assignment_clear(&gained);
    enum consumer_state state = m->assigned.n == m->target.n ? CONSUMER_STABLE : CONSUMER_WAITING;
    if (changed || state != m->state || epoch != m->epoch)
        move(b, state, epoch);
    return changed;
}

// Returns whether this is a full heartbeat, which a client sends after an error, when it may have
// missed a response.
static bool is_full_heartbeat(const struct beat *b)
{
    return b->reports && b->q->rebalance_timeout_ms >= 0 &&
           (b->q->subscribed_topic_names.n >= 0 || !bytes_is_null(b->q->subscribed_topic_regex));
}

static void respond(struct beat *b, bool with_assignment)
{
    const struct consumer *m = b->member;
    struct consumer_group_heartbeat_response *out = b->out;

    out->member_id = b->q->member_id;
    out->member_epoch = m->epoch;
    out->heartbeat_interval_ms = b->env->heartbeat_ms;
    if (m->state == CONSUMER_WAITING && out->heartbeat_interval_ms > WAITING_HEARTBEAT_MS)
        out->heartbeat_interval_ms = WAITING_HEARTBEAT_MS;
    if (!with_assignment)
        return;
    out->assignment = WIRE_NEW(b->env->arena, consumer_group_heartbeat_response_assignment, 1);
    ASSIGNMENT_TO_WIRE(&m->assigned, b->env->arena, out->assignment->topic_partitions);
}

static void join_or_update(struct beat *b)
{
    struct consumer_group *g = b->group;
    bool is_new = b->member == NULL, matches_changed = false, epoch_is_old;

    if (!check_limits(b) || !match_pattern(b, &matches_changed))
        return;
    if (is_new)
        b->member = consumer_add(g, b->q->member_id);
    else if (!bytes_eq(b->member->id, b->q->member_id))
        consumer_rename(g, b->member, b->q->member_id);
    if (consumer_update(g, b->member, b->heartbeat) || is_new || matches_changed) {
        consumer_patterns_remove_unused(g);
        consumer_group_bump_epoch(g);
    }
    consumer_touch(b->member, b->env);
    consumer_target_refresh(g, b->env->topics);
    epoch_is_old = b->q->member_epoch != b->member->epoch;
    respond(b, reconcile(b) || epoch_is_old || is_full_heartbeat(b));
}

// Removes a leaving member. A static member that will return keeps its partitions until timeout.
static void leave(struct beat *b)
{
    if (b->q->member_epoch == EPOCH_AWAY) {
        move(b, CONSUMER_STABLE, EPOCH_AWAY);
        consumer_touch(b->member, b->env);
    } else {
        consumer_remove(b->group, b->member);
    }
    b->out->member_id = b->q->member_id;
    b->out->member_epoch = b->q->member_epoch;
}

void consumer_step_heartbeat(struct consumer_group *g, const struct consumer_heartbeat *h,
                             const struct consumer_env *w,
                             struct consumer_group_heartbeat_response *out)
{
    struct beat b = {g, h, &h->q, w, out, .reports = h->q.topic_partitions.n >= 0};
    int64_t changes = g->changes;

    ASSIGNMENT_FROM_WIRE(&b.owned, h->q.topic_partitions);
    if (find_sender(&b)) {
        if (h->q.member_epoch < 0)
            leave(&b);
        else
            join_or_update(&b);
    }
    assignment_clear(&b.owned);
    ASSERT(out->error_code == KAFKA_OK || g->changes == changes);
    DEBUG_ASSERT(g->changes == changes || consumer_group_is_valid(g));
}

static int64_t member_deadline(const struct consumer *m)
{
    return min_i64(m->session_deadline, m->rebalance_deadline);
}

void consumer_step_tick(struct consumer_group *g, int64_t now)
{
    for (int i = g->n_members - 1; i >= 0; i--)
        if (member_deadline(g->members[i]) <= now && !fail_switch("group_no_timeouts"))
            consumer_remove(g, g->members[i]);
}

int64_t consumer_group_deadline(const struct consumer_group *g)
{
    int64_t at = g->retry_at;

    for (int i = 0; i < g->n_members; i++)
        at = min_i64(at, member_deadline(g->members[i]));
    return at;
}

// --- queries ---
int16_t consumer_check_epoch(const struct consumer_group *g, struct bytes id, int32_t epoch)
{
    const struct consumer *m = consumer_find(g, id);

    if (m == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    if (epoch == m->epoch && epoch != EPOCH_AWAY)
        return KAFKA_OK;
    return consumer_is_classic(m) ? KAFKA_ILLEGAL_GENERATION : KAFKA_STALE_MEMBER_EPOCH;
}

const char *consumer_group_state_name(const struct consumer_group *g)
{
    if (g->n_members == 0)
        return "Empty";
    if (g->epoch != g->target_epoch)
        return "Assigning";
    for (int i = 0; i < g->n_members; i++)
        if (g->members[i]->state != CONSUMER_STABLE || g->members[i]->epoch != g->target_epoch)
            return "Reconciling";
    return "Stable";
}

bool consumer_group_is_valid(const struct consumer_group *g)
{
    struct assignment held = {0};
    bool valid = g->saved <= g->changes;

    for (int i = 0; i < g->n_members; i++) {
        const struct consumer *m = g->members[i];

        valid = valid && (m->state == CONSUMER_REVOKING) == (m->revoking.n > 0);
        if (m->state == CONSUMER_STABLE && m->epoch == g->target_epoch)
            valid = valid && assignment_eq(&m->assigned, &m->target);
        for (size_t k = 0; k < m->assigned.n; k++)
            assignment_add(&held, m->assigned.items[k].topic, &m->assigned.items[k].partition, 1);
        for (size_t k = 0; k < m->revoking.n; k++)
            assignment_add(&held, m->revoking.items[k].topic, &m->revoking.items[k].partition, 1);
    }
    size_t n_held = held.n;
    assignment_sort(&held);
    valid = valid && held.n == n_held; // sorting removed no duplicate partition
    assignment_clear(&held);
    return valid;
}

// --- saving ---
bool consumer_group_hold(struct consumer_group *g, struct consumer_held *h)
{
    if (g->saved == g->changes || fail_switch("group_answer_unsaved"))
        return false;
    h->change = g->changes;
    list_push(&g->held, &h->link);
    return true;
}

bool consumer_step_save(struct consumer_group *g)
{
    if (g->saving != 0 || g->saved == g->changes)
        return false;
    g->saving = g->changes;
    g->retry_at = INT64_MAX;
    return true;
}

void consumer_step_saved(struct consumer_group *g, bool ok, int64_t now, struct link *ready)
{
    ASSERT(g->saving > g->saved);
    if (ok || fail_switch("group_ignore_failed_save"))
        g->saved = g->saving;
    else
        g->retry_at = now + SAVE_RETRY_MS;
    g->saving = 0;
    consumer_group_prune(g);
    list_init(ready);
    while (!list_empty(&g->held) &&
           (!ok || container_of(g->held.next, struct consumer_held, link)->change <= g->saved))
        list_push(ready, list_pop(&g->held));
}
