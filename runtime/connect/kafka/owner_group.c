// SPDX-License-Identifier: Apache-2.0
//
// The thread that holds a process's membership in a job's owners' group, a consumer group with
// incremental cooperative rebalancing (KIP-429). It does nothing else, so a slow step cannot cost
// the membership. The consumer fetches nothing: it reports its assignment to the candidates, and
// gives librdkafka an empty one. Each membership has a consumer of its own, and ends by closing it.
//
// Each job has its own group because all members then subscribe to the same topic. With unequal
// subscriptions, the sticky assignor of librdkafka 2.0 can loop forever.
#include <stdio.h>

#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/number.h"
#include "runtime/base/trace.h"
#include "runtime/client/kafka/consumer_destroy.h"
#include "runtime/client/kafka/librdkafka_common_config.h"
#include "runtime/connect/kafka/election_internal.h"
#include "runtime/connect/kafka/job_resource_names.h"

enum {
    TURN_MS = 100,
    HEARTBEAT_MS = 300,      // members learn of a rebalance from their next heartbeat
    HANDOVER_MS = 60 * 1000, // the longest wait for a revoked shard, which then counts as lost
    JOIN_MS = 90 * 1000,     // the longest wait for a first assignment, before a new attempt
    CLOSE_MS = 5000,         // the longest wait for a consumer to close, beyond the session timeout
    RETRY_MS = 1000,
    DENIED_RETRY_MS = 5000,
};

struct member {
    struct owner_group *group;
    const struct rdk *rdk;
    char *group_id, *topic;
    struct membership membership;
    rd_kafka_t *rk;      // the consumer; NULL while the process is no member
    int64_t opened_at;   // the time at which the consumer was created
    int64_t retry_at;    // the earliest time to create another consumer; 0: this one has not failed
    bool has_assignment; // whether the consumer has had an assignment, even an empty one
    bool closing;
    int64_t reached_at; // the last time at which the cluster was reachable, or no shard was held
};

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

// Makes librdkafka's main thread run. Version 2.0 sends heartbeats and JoinGroup requests only when
// that thread wakes up, which it otherwise does once a second.
static void wake_library(const struct member *m)
{
    m->rdk->rd_kafka_mem_free(m->rk, m->rdk->rd_kafka_memberid(m->rk));
}

// Sets the claim of the listed shards, or of all shards if `list` is NULL.
static void set_claims(struct member *m, const rd_kafka_topic_partition_list_t *list,
                       enum state_log_claim claim)
{
    struct owner_group *g = m->group;

    pthread_mutex_lock(&g->election->lock);
    for (int i = 0; i < (list != NULL ? list->cnt : g->n_shards); i++) {
        int shard = list != NULL ? list->elems[i].partition : i;

        if (shard >= 0 && shard < g->n_shards)
            candidate_set_claim(&g->candidates[shard], claim);
    }
    pthread_mutex_unlock(&g->election->lock);
}

static bool has_claim(struct owner_group *g, enum state_log_claim claim)
{
    bool found = false;

    pthread_mutex_lock(&g->election->lock);
    for (int i = 0; i < g->n_shards; i++)
        found = found || g->candidates[i].assignment.claim == claim;
    pthread_mutex_unlock(&g->election->lock);
    return found;
}

static struct membership_view view_of(struct owner_group *g)
{
    pthread_mutex_lock(&g->election->lock);
    struct membership_view view = owner_group_view(g);
    pthread_mutex_unlock(&g->election->lock);
    return view;
}

// Returns whether shards may still stop in order. If the membership is lost, another process may
// own them already. On a sick disk they might never stop.
static bool may_stop_in_order(struct member *m)
{
    struct membership_view view = view_of(m->group);

    return !m->rdk->rd_kafka_assignment_lost(m->rk) && !membership_is_forfeited(&view);
}

// Takes shards away, and waits until their owners have stopped in order. Heartbeats continue
// meanwhile.
static void revoke(struct member *m, const rd_kafka_topic_partition_list_t *list)
{
    int64_t until = now_ms() + HANDOVER_MS;

    if (may_stop_in_order(m))
        set_claims(m, list, STATE_LOG_REVOKED);
    while (has_claim(m->group, STATE_LOG_REVOKED) && may_stop_in_order(m) && now_ms() < until &&
           wakeup_wait(&m->group->thread.wakeup, TURN_MS))
        wake_library(m);
    set_claims(m, list, STATE_LOG_UNASSIGNED);
}

static void set_member(struct owner_group *g, bool member)
{
    pthread_mutex_lock(&g->election->lock);
    g->election->must_announce = g->election->must_announce || g->member != member;
    g->member = member;
    if (member)
        owner_group_set_problem(g, NULL);
    pthread_mutex_unlock(&g->election->lock);
}

static void on_rebalance(rd_kafka_t *rk, rd_kafka_resp_err_t code,
                         rd_kafka_topic_partition_list_t *list, void *opaque)
{
    struct member *m = opaque;
    rd_kafka_topic_partition_list_t *nothing = m->rdk->rd_kafka_topic_partition_list_new(0);
    rd_kafka_error_t *error = NULL;

    if (code == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS) {
        m->has_assignment = true;
        if (!m->closing) {
            set_claims(m, list, STATE_LOG_ASSIGNED);
            set_member(m->group, true);
        }
        error = m->rdk->rd_kafka_incremental_assign(rk, nothing);
    } else {
        if (!m->closing)
            revoke(m, list);
        error = m->rdk->rd_kafka_incremental_unassign(rk, nothing);
    }
    if (error != NULL) {
        m->rdk->rd_kafka_error_destroy(error);
        m->retry_at = max_i64(m->retry_at, now_ms());
    }
    m->rdk->rd_kafka_topic_partition_list_destroy(nothing);
}

// Reports why there is no election, and ends this membership.
static void fail(struct member *m, const struct err *problem, int64_t retry_ms)
{
    pthread_mutex_lock(&m->group->election->lock);
    owner_group_set_problem(m->group, problem);
    pthread_mutex_unlock(&m->group->election->lock);
    m->retry_at = now_ms() + retry_ms;
}

static void handle_error(struct member *m, rd_kafka_resp_err_t code, const char *text)
{
    struct err problem;

    switch (code) {
    case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED:
        err_set(&problem, LEAT_EBUSY, "needs Read on group %s, which elects the job's owners",
                m->group_id);
        break;
    case RD_KAFKA_RESP_ERR_INVALID_SESSION_TIMEOUT:
        err_set(&problem, LEAT_EBUSY,
                "the cluster refuses a session timeout of %lld ms: set the client property "
                "session.timeout.ms between its group.min.session.timeout.ms and "
                "group.max.session.timeout.ms",
                (long long)m->group->election->session_ms);
        break;
    case RD_KAFKA_RESP_ERR_INCONSISTENT_GROUP_PROTOCOL:
        err_set(&problem, LEAT_EBUSY, "another program uses group %s: choose another --prefix",
                m->group_id);
        break;
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART: // a new topic that this broker does not know yet
    case RD_KAFKA_RESP_ERR__FATAL:
        m->retry_at = now_ms() + RETRY_MS;
        return;
    default: // librdkafka tries again by itself
        trace_job(TRACE_DEBUG, m->group->job, "group %s: %s", m->group_id, text);
        return;
    }
    fail(m, &problem, DENIED_RETRY_MS);
}

static int configure(struct member *m, rd_kafka_conf_t **conf, struct err *e)
{
    const struct election *election = m->group->election;
    const struct kafka_access *access = &external_config_of(election->external)->access;
    char session[NUMBER_TEXT_SIZE], heartbeat[NUMBER_TEXT_SIZE], client[256];
    const struct kafka_property defaults[] = {
        {"session.timeout.ms", session},
        {"heartbeat.interval.ms", heartbeat},
        {"topic.metadata.refresh.interval.ms", "10000"},
        {NULL, NULL},
    };
    const struct kafka_property fixed[] = {
        {"group.id", m->group_id},
        {"client.id", client},
        {"partition.assignment.strategy", "cooperative-sticky"},
        {"enable.auto.commit", "false"},
        {"allow.auto.create.topics", "false"},
        {NULL, NULL},
    };

    number_format_int(election->session_ms, session);
    number_format_int(max_i64(1, min_i64(HEARTBEAT_MS, election->session_ms / 5)), heartbeat);
    // A member's id begins with its client id, and the assignor breaks ties by member id.
    snprintf(client, sizeof client, "%08x-%.200s", election_rank(m->group->job, election->peer),
             kafka_access_get(access, "client.id", "leat"));
    return kafka_conf_new(m->rdk, access, defaults, fixed, conf, e);
}

static int join(struct member *m, struct err *e)
{
    rd_kafka_conf_t *conf = NULL;
    char text[256];
    int rc = configure(m, &conf, e);

    if (rc != 0)
        return rc;
    m->rdk->rd_kafka_conf_set_opaque(conf, m);
    m->rdk->rd_kafka_conf_set_rebalance_cb(conf, on_rebalance);
    m->rk = m->rdk->rd_kafka_new(RD_KAFKA_CONSUMER, conf, text, sizeof text);
    if (m->rk == NULL) {
        m->rdk->rd_kafka_conf_destroy(conf);
        return err_set(e, LEAT_EBUSY, "librdkafka cannot create a member of group %s: %s",
                       m->group_id, text);
    }
    m->opened_at = now_ms();
    m->retry_at = 0;
    m->has_assignment = false;
    m->rdk->rd_kafka_poll_set_consumer(m->rk);
    rd_kafka_topic_partition_list_t *topics = m->rdk->rd_kafka_topic_partition_list_new(1);
    m->rdk->rd_kafka_topic_partition_list_add(topics, m->topic, RD_KAFKA_PARTITION_UA);
    rd_kafka_resp_err_t code = m->rdk->rd_kafka_subscribe(m->rk, topics);
    m->rdk->rd_kafka_topic_partition_list_destroy(topics);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
        return err_set(e, LEAT_EBUSY, "cannot join group %s: %s", m->group_id,
                       m->rdk->rd_kafka_err2str(code));
    return 0;
}

// Waits until the consumer can be destroyed, and returns whether it can. Older releases of
// librdkafka abort if that happens between the first JoinGroup response and the first assignment.
static bool await_first_assignment(struct member *m)
{
    int64_t until = now_ms() + m->group->election->session_ms;

    while (!m->has_assignment) {
        const char *protocol = m->rdk->rd_kafka_rebalance_protocol(m->rk);

        if (protocol != NULL && strcmp(protocol, "NONE") == 0) // no JoinGroup has succeeded
            return true;
        if (now_ms() > until)
            return false;
        rd_kafka_message_t *event = m->rdk->rd_kafka_consumer_poll(m->rk, TURN_MS);
        if (event != NULL)
            m->rdk->rd_kafka_message_destroy(event);
    }
    return true;
}

// Leaves the group, with a timeout. Before librdkafka 2.4.0, a cooperative consumer may never close
// if an assignment arrives meanwhile (github.com/confluentinc/librdkafka/issues/4527).
static void close_consumer(struct member *m)
{
    int64_t timeout = m->group->election->session_ms + CLOSE_MS, until = now_ms() + timeout;
    rd_kafka_queue_t *events = m->rdk->rd_kafka_queue_new(m->rk);
    rd_kafka_error_t *error = m->rdk->rd_kafka_consumer_close_queue(m->rk, events);

    while (error == NULL && !m->rdk->rd_kafka_consumer_closed(m->rk)) {
        if (now_ms() > until || failpoint("owner_group_close") != 0) {
            warn_job(CODE("handover-disturbed"), m->group->job,
                     "leaving group %s took more than %lld ms, so the other members wait for the "
                     "session to expire",
                     m->group_id, (long long)timeout);
            break;
        }
        m->rdk->rd_kafka_queue_poll_callback(events, TURN_MS);
    }
    if (error != NULL) // after a fatal error, the consumer cannot leave
        m->rdk->rd_kafka_error_destroy(error);
    m->rdk->rd_kafka_queue_destroy(events);
}

static void leave(struct member *m)
{
    revoke(m, NULL);
    set_member(m->group, false);
    m->closing = true;
    bool may_destroy = await_first_assignment(m);
    close_consumer(m);
    if (may_destroy || m->has_assignment)
        consumer_destroy(m->rdk, m->rk);
    else
        warn_job(CODE("operation-failed"), m->group->job,
                 "group %s did not complete a rebalance, so a closed client stays in memory",
                 m->group_id);
    m->closing = false;
    m->rk = NULL;
}

// Gives up all shards once the cluster has been unreachable for longer than the session. librdkafka
// does that too, but not during a rebalance. The process would then keep answering queries, and
// keep the locks in PostgreSQL that the new owner needs.
static void expire_session(struct member *m)
{
    const struct election *election = m->group->election;
    struct external_status cluster;

    external_status(election->external, &cluster);
    if (cluster.why[0] == 0 || !has_claim(m->group, STATE_LOG_ASSIGNED))
        m->reached_at = now_ms();
    if (now_ms() - m->reached_at <= election->session_ms + RETRY_MS ||
        fail_switch("session_never_expires")) // negative control
        return;
    set_claims(m, NULL, STATE_LOG_UNASSIGNED);
    m->retry_at = now_ms();
}

static void poll_group(struct member *m)
{
    struct err problem;

    expire_session(m);
    wake_library(m);
    rd_kafka_message_t *event = m->rdk->rd_kafka_consumer_poll(m->rk, TURN_MS);
    if (event != NULL) {
        handle_error(m, event->err, m->rdk->rd_kafka_message_errstr(event));
        m->rdk->rd_kafka_message_destroy(event);
    }
    // Only this thread writes `member`.
    if (m->group->member || now_ms() - m->opened_at < JOIN_MS + m->group->election->session_ms)
        return;
    err_set(&problem, LEAT_EBUSY,
            "the coordinator of group %s does not respond: are as many brokers up as "
            "offsets.topic.replication.factor requires?",
            m->group_id);
    fail(m, &problem, RETRY_MS);
}

static bool wants_membership(struct member *m)
{
    struct membership_view view = view_of(m->group);
    bool was_member = m->membership.member;
    bool member = election_step(&m->membership, &view, now_ms());

    if (was_member && view.has_better_clock)
        warn_job(CODE("clock-skew"), m->group->job,
                 "is left to another process, because the clock of this one is wrong");
    if (was_member && !member && view.willing > 0 && !membership_is_forfeited(&view))
        trace_job(TRACE_INFO, m->group->job, "hands over to another process, %s",
                  view.overloaded ? "which runs fewer shards"
                                  : "because this one cannot run a shard that it was assigned");
    return member;
}

void *owner_group_run(void *group)
{
    struct owner_group *g = group;
    const char *prefix = external_config_of(g->election->external)->prefix;
    struct member m = {.group = g,
                       .rdk = external_rdk(g->election->external),
                       .group_id = heap_printf(NAME_OF_OWNERS_GROUP, prefix, g->job),
                       .topic = heap_printf(NAME_OF_STATE_TOPIC, prefix, g->job)};

    while (wakeup_wait(&g->thread.wakeup, m.rk != NULL ? 0 : RETRY_MS / 2)) {
        bool member = wants_membership(&m);
        struct err problem;

        if (m.rk != NULL && (!member || m.retry_at != 0))
            leave(&m);
        else if (m.rk != NULL)
            poll_group(&m);
        else if (member && now_ms() >= m.retry_at && join(&m, &problem) != 0)
            fail(&m, &problem, DENIED_RETRY_MS);
    }
    if (m.rk != NULL)
        leave(&m);
    heap_free(m.group_id);
    heap_free(m.topic);
    owner_group_unref(g);
    return NULL;
}
