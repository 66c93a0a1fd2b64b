// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/groups/consumer_records.h"

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"

enum kind { EPOCH, TARGET_EPOCH, DETAILS, TARGET, STATE, PATTERN, N_KINDS };

static const struct consumer_record_kind {
    int number;
    bool has_name;
    const struct wire_message *value;
} kinds[N_KINDS] = {
    [EPOCH] = {3, false, &wire_consumer_group_metadata_value},
    [DETAILS] = {5, true, &wire_consumer_group_member_metadata_value},
    [TARGET_EPOCH] = {6, false, &wire_consumer_group_target_assignment_metadata_value},
    [TARGET] = {7, true, &wire_consumer_group_target_assignment_member_value},
    [STATE] = {8, true, &wire_consumer_group_current_member_assignment_value},
    [PATTERN] = {16, true, &wire_consumer_group_regular_expression_value},
};

// Returns the schema of a record's key. Both key schemas decode into a consumer_group_part_key.
static const struct wire_message *key_message(const struct consumer_record_kind *kind)
{
    return kind->has_name ? &wire_consumer_group_part_key : &wire_group_metadata_key;
}

// --- writing ---
static void add(struct journal_batch *b, enum kind k, struct bytes id, struct bytes name,
                const void *value)
{
    struct consumer_group_part_key key = {id, name};

    journal_add(b, journal_encode(b, kinds[k].number, key_message(&kinds[k]), 0, &key),
                value != NULL ? journal_encode(b, 0, kinds[k].value, 0, value) : BYTES_NULL);
}

static void add_details(struct journal_batch *b, struct bytes id, const struct consumer *m)
{
    struct consumer_group_member_metadata_value_protocol p = {m->classic.protocol.name,
                                                              m->classic.protocol.metadata};
    struct consumer_group_member_metadata_value v = {
        .instance_id = m->instance,
        .rack_id = m->rack,
        .client_id = m->client_id,
        .client_host = m->client_host,
        .subscribed_topic_names = {m->topics.n, m->topics.items},
        .subscribed_topic_regex = m->pattern.n > 0 ? m->pattern : bytes_str(""),
        .rebalance_timeout_ms = m->rebalance_ms,
        .server_assignor = m->assignor};

    if (consumer_is_classic(m))
        v.classic = (struct consumer_group_member_metadata_value_classic){
            true, m->classic.session_ms, {1, &p}};
    add(b, DETAILS, id, m->id, &v);
}

static void add_target(struct journal_batch *b, struct bytes id, const struct consumer *m)
{
    struct consumer_group_target_assignment_member_value v;

    ASSIGNMENT_TO_WIRE(&m->target, &b->arena, v.topic_partitions);
    add(b, TARGET, id, m->id, &v);
}

static void add_state(struct journal_batch *b, struct bytes id, const struct consumer *m)
{
    struct consumer_group_current_member_assignment_value v = {.member_epoch = m->epoch,
                                                               .previous_member_epoch =
                                                                   m->previous_epoch,
                                                               .state = (int8_t)m->state};

    ASSIGNMENT_TO_WIRE(&m->assigned, &b->arena, v.assigned_partitions);
    ASSIGNMENT_TO_WIRE(&m->revoking, &b->arena, v.partitions_pending_revocation);
    add(b, STATE, id, m->id, &v);
}

static void add_removals(struct journal_batch *b, struct bytes id, const struct consumer_group *g)
{
    if (g->saved == 0)
        group_records_add_group_gone(b, id);
    for (struct link *l = g->gone.next; l != &g->gone; l = l->next) {
        const struct consumer_gone *gone = container_of(l, struct consumer_gone, link);

        if (gone->is_pattern) {
            add(b, PATTERN, id, gone->name, NULL);
        } else if (!fail_switch("group_no_tombstones")) {
            add(b, STATE, id, gone->name, NULL);
            add(b, TARGET, id, gone->name, NULL);
            add(b, DETAILS, id, gone->name, NULL);
        }
    }
}

void consumer_records_add(struct journal_batch *b, struct bytes id, const struct consumer_group *g)
{
    add_removals(b, id, g); // tombstones go first: a member may have left and rejoined
    if (g->epochs_changed > g->saved) {
        add(b, EPOCH, id, BYTES_NULL,
            &(struct consumer_group_metadata_value){g->epoch, g->topics_hash});
        add(b, TARGET_EPOCH, id, BYTES_NULL,
            &(struct consumer_group_target_assignment_metadata_value){g->target_epoch});
    }
    for (int i = 0; i < g->n_patterns; i++) {
        const struct consumer_pattern *p = &g->patterns[i];
        struct consumer_group_regular_expression_value v = {
            .topics = {p->topics.n, p->topics.items}, .timestamp = b->now_ms};

        if (p->changed > g->saved)
            add(b, PATTERN, id, p->text, &v);
    }
    for (int i = 0; i < g->n_members; i++) {
        const struct consumer *m = g->members[i];

        if (m->details_changed > g->saved)
            add_details(b, id, m);
        if (m->target_changed > g->saved)
            add_target(b, id, m);
        if (m->state_changed > g->saved)
            add_state(b, id, m);
    }
}

void consumer_records_add_gone(struct journal_batch *b, struct bytes id)
{
    add(b, TARGET_EPOCH, id, BYTES_NULL, NULL);
    add(b, EPOCH, id, BYTES_NULL, NULL);
}

// --- replay ---
int consumer_record_read(const struct batch_record *r, struct arena *a, struct consumer_record *out,
                         struct err *e)
{
    struct consumer_group_part_key key = {0};
    int rc;

    *out = (struct consumer_record){0};
    for (int k = 0; k < N_KINDS && r->key.n >= 2; k++)
        if (kinds[k].number == load_be16(r->key.p))
            out->kind = &kinds[k];
    if (out->kind == NULL || (!bytes_is_null(r->value) && r->value.n < 2))
        return err_set(e, LEAT_EPROTO, "not a record of a group");
    rc = wire_decode(key_message(out->kind), 0, bytes_of(r->key.p + 2, r->key.n - 2), a, &key, e);
    out->group = key.group;
    out->name = key.name;
    if (rc < 0 || bytes_is_null(r->value))
        return rc;
    out->value = wire_new(a, out->kind->value, 1);
    return wire_decode(out->kind->value, load_be16(r->value.p),
                       bytes_of(r->value.p + 2, r->value.n - 2), a, out->value, e);
}

static void apply_details(struct consumer_group *g, struct consumer *m,
                          const struct consumer_group_member_metadata_value *v)
{
    struct consumer_heartbeat h = {
        .q = {.member_epoch = EPOCH_JOIN,
              .instance_id = v->instance_id,
              .rack_id = v->rack_id,
              .rebalance_timeout_ms = v->rebalance_timeout_ms,
              .subscribed_topic_names = {v->subscribed_topic_names.n,
                                         v->subscribed_topic_names.items},
              .subscribed_topic_regex = v->subscribed_topic_regex,
              .server_assignor = v->server_assignor},
        .client_id = v->client_id,
        .client_host = v->client_host};

    if (v->classic.supported_protocols.n > 0) {
        h.classic.session_ms = v->classic.session_timeout_ms;
        h.classic.protocol.name = v->classic.supported_protocols.items[0].name;
        h.classic.protocol.metadata = v->classic.supported_protocols.items[0].metadata;
    }
    consumer_update(g, m, &h);
}

static void apply_target(struct consumer *m,
                         const struct consumer_group_target_assignment_member_value *v)
{
    ASSIGNMENT_FROM_WIRE(&m->target, v->topic_partitions);
}

static void apply_state(struct consumer *m,
                        const struct consumer_group_current_member_assignment_value *v)
{
    m->epoch = v->member_epoch;
    m->previous_epoch = v->previous_member_epoch;
    m->state = (enum consumer_state)v->state;
    ASSIGNMENT_FROM_WIRE(&m->assigned, v->assigned_partitions);
    ASSIGNMENT_FROM_WIRE(&m->revoking, v->partitions_pending_revocation);
}

static void apply_epoch(struct consumer_group *g, const struct consumer_group_metadata_value *v)
{
    g->epoch = v->epoch;
    g->topics_hash = v->metadata_hash;
}

static void apply_target_epoch(struct consumer_group *g,
                               const struct consumer_group_target_assignment_metadata_value *v)
{
    g->target_epoch = v->assignment_epoch;
}

static void apply_pattern(struct consumer_pattern *p,
                          const struct consumer_group_regular_expression_value *v)
{
    topic_names_set(&p->topics, v->topics.items, v->topics.n);
}

static struct consumer *member_named(struct consumer_group *g, struct bytes id)
{
    struct consumer *m = consumer_find(g, id);

    return m != NULL ? m : consumer_add(g, id);
}

// Replays a tombstone. Any one of a member's tombstones removes the whole member, and any one of
// the group's removes the group, because they are always written together.
static void apply_removal(struct consumer_group **g, const struct consumer_record *r)
{
    if (r->kind == &kinds[PATTERN]) {
        consumer_pattern_forget(*g, consumer_pattern_ensure(*g, r->name));
    } else if (r->kind->has_name) {
        consumer_forget(*g, member_named(*g, r->name));
    } else {
        consumer_group_free(*g);
        *g = NULL;
    }
}

void consumer_record_apply(struct consumer_group **g, const struct consumer_record *r)
{
    if (r->value == NULL) {
        if (*g != NULL)
            apply_removal(g, r);
        return;
    }
    if (*g == NULL)
        *g = consumer_group_new();
    switch (r->kind - kinds) {
    case EPOCH:
        apply_epoch(*g, r->value);
        break;
    case TARGET_EPOCH:
        apply_target_epoch(*g, r->value);
        break;
    case DETAILS:
        apply_details(*g, member_named(*g, r->name), r->value);
        break;
    case TARGET:
        apply_target(member_named(*g, r->name), r->value);
        break;
    case STATE:
        apply_state(member_named(*g, r->name), r->value);
        break;
    default:
        apply_pattern(consumer_pattern_ensure(*g, r->name), r->value);
    }
}

void consumer_records_replayed(struct consumer_group **g, const struct group *classic,
                               const struct consumer_env *w)
{
    // If a classic group with the same id was replayed too, keep the classic group. It must be the
    // newer of the two, because a KIP-848 group's first write deletes the classic group.
    if (*g == NULL || classic->generation > 0) {
        consumer_group_free(*g);
        *g = NULL;
        return;
    }
    (*g)->saved = (*g)->changes;
    for (int i = 0; i < (*g)->n_members; i++) {
        struct consumer *m = (*g)->members[i];

        consumer_touch(m, w);
        if (m->state == CONSUMER_REVOKING)
            m->rebalance_deadline = w->now + m->rebalance_ms;
    }
}
