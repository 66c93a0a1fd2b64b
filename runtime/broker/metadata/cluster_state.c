// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/metadata/cluster_state.h"

#include <stdlib.h>

const struct node_record *cluster_state_node(const struct cluster_state *s, int32_t number)
{
    for (int32_t i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].id.number == number)
            return &s->nodes[i];
    return NULL;
}

static bool has_member(const struct in_sync_record *set, struct node_identity id)
{
    for (int32_t i = 0; i < set->n_members; i++)
        if (set->members[i].number == id.number && uuid_eq(set->members[i].disk, id.disk))
            return true;
    return false;
}

bool cluster_state_is_in_sync(const struct cluster_state *s, int32_t number)
{
    const struct node_record *node = cluster_state_node(s, number);

    return node != NULL && has_member(&s->in_sync, node->id);
}

// --- levels ---

int32_t cluster_state_level(const struct cluster_state *s)
{
    return s->level > 1 ? s->level : 1;
}

int32_t cluster_state_common_level(const struct cluster_state *s)
{
    int32_t level = s->n_nodes > 0 ? INT32_MAX : 1;

    for (int32_t i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].level < level)
            level = s->nodes[i].level;
    return level;
}

int32_t cluster_known_level(void)
{
    const char *text = LEAT_TESTING ? getenv("LEAT_CLUSTER_LEVEL") : NULL;

    return text != NULL ? (int32_t)strtol(text, NULL, 10) : FEATURE_LEVEL;
}

static int check_knows_level(const struct cluster_state *s, int32_t known, struct err *e)
{
    if (s->level <= known)
        return 0;
    return err_set(e, LEAT_EUNSUPPORTED,
                   "the cluster uses feature level %d, and this node supports only level %d: "
                   "install leat %s or later",
                   s->level, known, s->level_version);
}

int cluster_state_check_level(const struct cluster_state *s, struct err *e)
{
    return check_knows_level(s, cluster_known_level(), e);
}

static int raise_level(struct cluster_state *s, int32_t level, struct err *e)
{
    if (level <= cluster_state_level(s) || level > cluster_state_common_level(s))
        return err_set(e, LEAT_EUNSUPPORTED, "the feature level cannot change from %d to %d",
                       cluster_state_level(s), level);
    s->level = level;
    for (int32_t i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].level == cluster_state_common_level(s))
            memcpy(s->level_version, s->nodes[i].version, sizeof s->level_version);
    return 0;
}

// --- nodes ---

// Removes the invitation with this number. Returns whether there was one.
static bool remove_invitation(struct cluster_state *s, int32_t number)
{
    for (int32_t i = 0; i < s->n_invited; i++)
        if (s->invited[i].number == number) {
            s->n_invited--;
            memmove(&s->invited[i], &s->invited[i + 1],
                    (size_t)(s->n_invited - i) * sizeof s->invited[0]);
            s->invited[s->n_invited] = (struct node_invitation){0};
            return true;
        }
    return false;
}

static void remove_node(struct cluster_state *s, int32_t number)
{
    const struct node_record *node = cluster_state_node(s, number);

    (void)remove_invitation(s, number);
    if (node == NULL)
        return;
    ptrdiff_t i = node - s->nodes;

    s->n_nodes--;
    memmove(&s->nodes[i], &s->nodes[i + 1], (size_t)(s->n_nodes - i) * sizeof s->nodes[0]);
    s->nodes[s->n_nodes] = (struct node_record){0};
}

// Takes a number that no node has had, and the room for that node.
static int take_number(struct cluster_state *s, int32_t number, struct err *e)
{
    if (number <= s->highest_number)
        return err_set(e, LEAT_EFENCED, "the node number %d has been used before", number);
    if (s->n_nodes + s->n_invited >= CLUSTER_NODES_MAX)
        return err_set(e, LEAT_ELIMIT, "a cluster has at most %d nodes: remove one first",
                       CLUSTER_NODES_MAX);
    s->highest_number = number;
    return 0;
}

static int invite(struct cluster_state *s, const struct node_record *node, struct err *e)
{
    int rc = take_number(s, node->id.number, e);

    if (rc == 0)
        s->invited[s->n_invited++] = (struct node_invitation){node->id.number, node->peer};
    return rc;
}

static int add_node(struct cluster_state *s, const struct node_record *node, struct err *e)
{
    int32_t i = s->n_nodes;
    int rc = i < CLUSTER_NODES_MAX && remove_invitation(s, node->id.number)
                 ? 0
                 : take_number(s, node->id.number, e);

    if (rc != 0)
        return rc;
    for (; i > 0 && s->nodes[i - 1].id.number > node->id.number; i--)
        s->nodes[i] = s->nodes[i - 1];
    s->nodes[i] = *node;
    s->nodes[i].left_set_ms = 0;
    s->n_nodes++;
    return 0;
}

static int register_node(struct cluster_state *s, const struct node_record *node, struct err *e)
{
    const struct node_record *known = cluster_state_node(s, node->id.number);
    int rc = check_knows_level(s, node->level, e);

    if (rc != 0)
        return rc;
    if (known == NULL)
        return add_node(s, node, e);
    if (!uuid_eq(known->id.disk, node->id.disk))
        return err_set(e, LEAT_EFENCED, "node %d has another data directory", node->id.number);
    if (node->starts < known->starts ||
        (node->starts == known->starts && node->process != known->process))
        return err_set(e, LEAT_EFENCED, "node %d has been started from a newer directory",
                       node->id.number);
    int64_t left_set_ms = known->left_set_ms;
    struct node_record *stored = &s->nodes[known - s->nodes];

    *stored = *node;
    stored->left_set_ms = left_set_ms;
    return 0;
}

// --- the in-sync set ---

static int change_set(struct cluster_state *s, const struct in_sync_record *next, int64_t time_ms,
                      struct err *e)
{
    struct in_sync_record before = s->in_sync;
    bool changed = next->n_members != before.n_members;

    if (next->epoch < before.epoch)
        return err_set(e, LEAT_EFENCED, "the leader epoch is already %d", before.epoch);
    s->in_sync = (struct in_sync_record){next->epoch, next->leader, next->n_members, {{0}}};
    for (int32_t i = 0; i < next->n_members; i++) {
        s->in_sync.members[i] = next->members[i];
        changed |= !has_member(&before, next->members[i]);
    }
    for (int32_t i = 0; i < s->n_nodes; i++)
        if (has_member(&before, s->nodes[i].id) && !has_member(next, s->nodes[i].id))
            s->nodes[i].left_set_ms = time_ms;
    s->n_set_changes += changed;
    if (next->epoch > before.epoch) {
        s->n_elections++;
        s->leader_since_ms = time_ms;
    }
    return 0;
}

static int recover(struct cluster_state *s, const struct cluster_command *c, struct err *e)
{
    const struct node_record *node = cluster_state_node(s, c->number);

    if (node == NULL)
        return err_set(e, LEAT_ENOTFOUND, "the cluster has no node %d", c->number);
    struct node_record survivor = *node;

    memset(s->nodes, 0, sizeof s->nodes);
    memset(s->invited, 0, sizeof s->invited);
    s->nodes[0] = survivor;
    s->n_nodes = 1;
    s->n_invited = 0;
    s->recovered_ms = c->time_ms;
    return change_set(s, &(struct in_sync_record){s->in_sync.epoch, c->number, 1, {survivor.id}},
                      c->time_ms, e);
}

int cluster_state_apply(struct cluster_state *s, const struct cluster_command *c, struct err *e)
{
    switch (c->kind) {
    case CLUSTER_NODE:
        return register_node(s, &c->node, e);
    case CLUSTER_NODE_REMOVED:
        remove_node(s, c->number);
        return 0;
    case CLUSTER_IN_SYNC:
        return change_set(s, &c->in_sync, c->time_ms, e);
    case CLUSTER_LEVEL_RAISED:
        return raise_level(s, c->level, e);
    case CLUSTER_RECOVERED:
        return recover(s, c, e);
    case CLUSTER_NODE_INVITED:
        return invite(s, &c->node, e);
    }
    UNREACHABLE("unknown cluster command");
}
