// SPDX-License-Identifier: Apache-2.0
//
// The simulated server: it passes requests to the step functions, and stores their records on a
// disk that is slow and sometimes fails a write.
#include "tests/fault/sim/consumer_groups_sim.h"

#include "runtime/base/endian.h"
#include "runtime/base/heap.h"

struct write {
    struct link link;
    enum write_kind { CLASSIC_SAVE, CONSUMER_SAVE, CONSUMER_END } kind;
    struct bytes batch;
    int64_t due;
    bool refused;
    int32_t generation;
    struct call *waiter;
    uint64_t digest;
};

static struct consumer_env world_of(struct sim *s)
{
    return (struct consumer_env){.topics = &s->topics,
                                 .now = s->now,
                                 .session_ms = SESSION_MS,
                                 .heartbeat_ms = HEARTBEAT_MS,
                                 .members_max = s->server.config.members_max,
                                 .arena = &s->arena};
}

static void respond(struct sim *s, struct call *c)
{
    c->answered = true;
    sim_send(s, c);
}

// --- what must survive a restart ---
static uint64_t digest_names(const struct topic_names *names, uint64_t h)
{
    for (int32_t i = 0; i < names->n; i++)
        h = bytes_hash(names->items[i], h);
    return h;
}

static uint64_t digest_member(const struct consumer *m)
{
    int32_t numbers[] = {m->epoch, m->previous_epoch, (int32_t)m->state, m->rebalance_ms,
                         m->classic.session_ms};
    struct bytes parts[] = {m->id,
                            m->instance,
                            m->pattern,
                            m->assignor,
                            bytes_of(numbers, sizeof numbers),
                            bytes_of(m->target.items, m->target.n * sizeof(struct assigned)),
                            bytes_of(m->assigned.items, m->assigned.n * sizeof(struct assigned)),
                            bytes_of(m->revoking.items, m->revoking.n * sizeof(struct assigned))};
    uint64_t h = 0;

    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        h = parts[i].n > 0 ? bytes_hash(parts[i], h + i) : h;
    return digest_names(&m->topics, h);
}

// Hashes the group, ignoring member order. Returns 0 for a missing or empty group.
static uint64_t digest(const struct consumer_group *g)
{
    uint64_t h;

    if (g == NULL || g->n_members == 0)
        return 0;
    h = (uint64_t)g->topics_hash + ((uint64_t)g->epoch << 32) + (uint64_t)g->target_epoch;
    for (int i = 0; i < g->n_members; i++)
        h += digest_member(g->members[i]);
    for (int i = 0; i < g->n_patterns; i++)
        h += digest_names(&g->patterns[i].topics, bytes_hash(g->patterns[i].text, 0));
    return h;
}

// --- the disk ---
static struct write *write_begin(struct sim *s, enum write_kind kind)
{
    struct write *w = arena_zalloc(&s->arena, sizeof *w);
    struct journal_batch b;

    journal_batch_init(&b, s->now);
    if (kind == CLASSIC_SAVE)
        group_records_add_group(&b, &s->server.classic);
    else if (kind == CONSUMER_SAVE)
        consumer_records_add(&b, GROUP_ID, s->server.consumer);
    else
        consumer_records_add_gone(&b, GROUP_ID);
    ASSERT(batch_builder_finish(&b.builder, CODEC_NONE, &w->batch, NULL) == 0);
    w->batch = arena_copy(&s->arena, w->batch);
    journal_batch_deinit(&b);
    w->kind = kind;
    w->generation = s->server.classic.generation;
    w->digest = digest(s->server.consumer);
    w->due = s->now + sim_below(s, sim_fault(s, 10) ? 2000 : TICK_MS);
    w->refused = sim_fault(s, 20);
    s->counters->refused_writes += w->refused;
    list_push(&s->server.writes, &w->link);
    return w;
}

static void write_store(struct sim *s, const struct write *w)
{
    struct server *v = &s->server;
    struct batch_iter it;

    if (w->refused)
        return;
    ASSERT(batch_iter_init(&it, w->batch, BATCH_INFLATED_MAX, &s->arena, NULL) == 0);
    while (batch_iter_next(&it, &v->records[v->n_records], NULL) == 1) {
        v->n_records++;
        ASSERT(v->n_records < RECORDS_MAX);
    }
    v->durable_digest = w->digest;
}

static bool has_key(const struct batch_record *records, int from, int to, struct bytes key)
{
    while (from < to && !bytes_eq(records[from].key, key))
        from++;
    return from < to;
}

// Drops records that a later one with the same key supersedes, and tombstones that hide nothing.
static void compact(struct sim *s)
{
    struct server *v = &s->server;
    int n = 0, end = sim_below(s, 2) == 0 ? v->n_records : sim_below(s, v->n_records + 1);

    for (int i = 0; i < v->n_records; i++) {
        struct batch_record r = v->records[i];

        if (i < end && (has_key(v->records, i + 1, v->n_records, r.key) ||
                        (bytes_is_null(r.value) && sim_below(s, 2) == 0)))
            s->counters->compacted++;
        else
            v->records[n++] = r;
    }
    v->n_records = n;
}

static void replay(struct sim *s, const struct batch_record *r)
{
    struct group_metadata_value value;
    struct consumer_record record;

    if (load_be16(r->key.p) != JOURNAL_KEY_GROUP) {
        ASSERT(consumer_record_read(r, &s->arena, &record, NULL) == 0);
        consumer_record_apply(&s->server.consumer, &record);
        return;
    }
    group_reset(&s->server.classic);
    if (bytes_is_null(r->value))
        return;
    ASSERT(wire_decode(&wire_group_metadata_value, load_be16(r->value.p),
                       bytes_of(r->value.p + 2, r->value.n - 2), &s->arena, &value, NULL) == 0);
    group_restore(&s->server.classic, &value, s->now);
}

// --- the classic group ---
static void fill_joined(struct sim *s, const struct group_reply *r, struct join_group_response *out)
{
    const struct group *g = &s->server.classic;

    out->member_id = arena_copy(&s->arena, r->member_id);
    out->generation_id = g->generation;
    if (!r->tell_members || r->skip_assignment)
        return;
    out->members.items = WIRE_NEW(&s->arena, join_group_response_member, (size_t)g->n_members);
    for (struct link *l = g->members.next; l != &g->members; l = l->next) {
        const struct group_member *m = container_of(l, struct group_member, link);

        out->members.items[out->members.n].member_id = arena_copy(&s->arena, m->id);
        out->members.items[out->members.n++].metadata =
            arena_copy(&s->arena, m->protocols[0].metadata);
    }
}

static void classic_perform(struct sim *s, struct group_effects *out)
{
    struct write *w = out->save ? write_begin(s, CLASSIC_SAVE) : NULL;

    for (size_t i = 0; i < out->n; i++) {
        const struct group_reply *r = &out->replies[i];
        struct call *c = r->waiter;

        ASSERT(!c->answered && (w != NULL || !r->after_save));
        c->error = r->error;
        if (r->kind == GROUP_JOINED)
            fill_joined(s, r, &c->joined);
        else if (r->error == KAFKA_OK)
            c->assignment = arena_copy(&s->arena, r->member->assignment);
        if (r->after_save)
            w->waiter = c;
        else
            respond(s, c);
    }
    group_effects_deinit(out);
}

static void classic_receive(struct sim *s, struct call *c)
{
    struct group *g = &s->server.classic;
    struct group_effects out = {0};

    c->join.waiter = c->sync.waiter = c;
    if (c->kind == JOIN)
        group_step_join(g, &c->join, s->now, &out);
    else if (c->kind == SYNC)
        group_step_sync(g, &c->sync, s->now, &out);
    else if (c->kind == LEAVE)
        c->error = group_step_leave(g, c->sync.member_id, c->sync.instance, s->now, &out);
    else
        c->error =
            group_heartbeat(g, c->sync.member_id, c->sync.instance, c->sync.generation, s->now);
    if (c->kind == HEARTBEAT)
        respond(s, c);
    classic_perform(s, &out);
}

// --- the consumer group ---
static void consumer_perform(struct sim *s, struct call *c)
{
    if (c != NULL && !consumer_group_hold(s->server.consumer, &c->held))
        respond(s, c);
    if (consumer_step_save(s->server.consumer))
        write_begin(s, CONSUMER_SAVE);
}

static void consumer_receive(struct sim *s, struct call *c)
{
    struct consumer_group *g = s->server.consumer;
    struct consumer_env w = world_of(s);
    struct sync_group_response synced = {0};
    struct heartbeat_request q = {.member_id = c->sync.member_id,
                                  .group_instance_id = c->sync.instance,
                                  .generation_id = c->sync.generation};

    if (c->kind == CONSUMER_HEARTBEAT) {
        consumer_step_heartbeat(g, &c->heartbeat, &w, &c->heartbeat_response);
        c->error = c->heartbeat_response.error_code;
    } else if (c->kind == JOIN && g->n_members == 0) {
        c->error = KAFKA_COORDINATOR_LOADING;
    } else if (c->kind == JOIN) {
        consumer_classic_join(g, &c->join, &w, &c->joined);
        c->error = c->joined.error_code;
    } else if (c->kind == SYNC) {
        consumer_classic_sync(g, &c->sync, &w, &synced);
        c->error = synced.error_code;
        c->assignment = synced.assignment;
    } else if (c->kind == HEARTBEAT) {
        c->error = consumer_classic_heartbeat(g, &q, &w);
    } else {
        c->error = consumer_classic_leave(g, q.member_id, q.group_instance_id);
    }
    consumer_perform(s, c);
}

static void convert(struct sim *s, struct call *c)
{
    struct server *v = &s->server;
    struct consumer_env w = world_of(s);

    if (c->heartbeat.q.member_epoch == EPOCH_JOIN)
        v->consumer = consumer_step_convert(&v->classic, &c->heartbeat, &w, &c->heartbeat_response);
    else
        c->heartbeat_response.error_code = KAFKA_UNKNOWN_MEMBER_ID;
    c->error = c->heartbeat_response.error_code;
    if (v->consumer == NULL) {
        respond(s, c);
        return;
    }
    s->counters->migrations += v->consumer->n_members > 1;
    consumer_perform(s, c);
}

static void drop_consumer_group(struct server *v)
{
    if (v->consumer != NULL)
        list_init(&v->consumer->held);
    consumer_group_free(v->consumer);
    v->consumer = NULL;
}

// --- events ---
void server_init(struct sim *s)
{
    struct server *v = &s->server;

    v->config = (struct group_config){sim_below(s, 2) * 500, 1, SESSION_MS, 100};
    v->records = heap_alloc(RECORDS_MAX * sizeof *v->records);
    group_init(&v->classic, &v->config, GROUP_ID);
    list_init(&v->writes);
}

void server_deinit(struct sim *s)
{
    drop_consumer_group(&s->server);
    group_deinit(&s->server.classic);
    heap_free(s->server.records);
}

void server_receive(struct sim *s, struct call *c)
{
    const struct consumer_group *g = s->server.consumer;

    ASSERT(c->kind != CONSUMER_HEARTBEAT ||
           consumer_heartbeat_check(&c->heartbeat.q, &c->heartbeat_response));
    s->counters->requests++;
    if (c->kind == JOIN)
        c->join.fresh_id = bytes_str(arena_printf(&s->arena, "c%d", ++s->n_calls));
    if (c->kind == JOIN && g != NULL && g->n_members == 0 && g->saved == g->changes) {
        write_begin(s, CONSUMER_END);
        drop_consumer_group(&s->server);
    }
    if (s->server.consumer != NULL)
        consumer_receive(s, c);
    else if (c->kind == CONSUMER_HEARTBEAT)
        convert(s, c);
    else
        classic_receive(s, c);
}

static void write_end(struct sim *s, const struct write *w)
{
    int16_t error = w->refused ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_OK;
    struct group_effects out = {0};
    struct link ready, *l;

    write_store(s, w);
    if (w->waiter != NULL && !w->refused)
        respond(s, w->waiter);
    if (w->kind == CLASSIC_SAVE) {
        group_step_saved(&s->server.classic, w->generation, error, s->now, &out);
        classic_perform(s, &out);
    }
    if (w->kind != CONSUMER_SAVE)
        return;
    consumer_step_saved(s->server.consumer, !w->refused, s->now, &ready);
    while ((l = list_pop(&ready)) != NULL) {
        struct call *c = container_of(l, struct call, held.link);

        c->error = w->refused ? error : c->error;
        respond(s, c);
    }
    if (!w->refused)
        consumer_perform(s, NULL);
}

void server_tick(struct sim *s)
{
    struct server *v = &s->server;
    struct group_effects out = {0};

    while (!list_empty(&v->writes) &&
           container_of(v->writes.next, struct write, link)->due <= s->now)
        write_end(s, container_of(list_pop(&v->writes), struct write, link));
    if (v->consumer != NULL && consumer_group_deadline(v->consumer) <= s->now) {
        consumer_step_tick(v->consumer, s->now);
        consumer_perform(s, NULL);
    } else if (group_deadline(&v->classic) <= s->now) {
        group_step_tick(&v->classic, s->now, &out);
        classic_perform(s, &out);
    }
}

void server_restart(struct sim *s)
{
    struct server *v = &s->server;
    struct consumer_env w = world_of(s);

    while (!list_empty(&v->writes) && sim_below(s, 2) == 0)
        write_store(s, container_of(list_pop(&v->writes), struct write, link));
    list_init(&v->writes);
    drop_consumer_group(v);
    group_reset(&v->classic);
    compact(s);
    for (int i = 0; i < v->n_records; i++)
        replay(s, &v->records[i]);
    consumer_records_replayed(&v->consumer, &v->classic, &w);
    if (digest(v->consumer) != v->durable_digest)
        s->violation = "replay gives another group than was saved";
}

bool server_accepts(const struct sim *s, const struct client *c)
{
    const struct server *v = &s->server;
    const struct consumer *m;

    if (c->process == 0 || c->epoch <= 0)
        return false;
    if (v->consumer == NULL)
        return group_may_commit_in_transaction(&v->classic, c->id, c->instance, c->epoch) ==
               KAFKA_OK;
    m = consumer_find(v->consumer, c->id);
    // The response with a member's new epoch may still be in flight.
    return m != NULL && (c->is_classic ? m->epoch == c->epoch : m->epoch >= c->epoch);
}
