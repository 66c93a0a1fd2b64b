// SPDX-License-Identifier: Apache-2.0
#include "runtime/cluster/membership_step.h"

#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/peer/peer_config.h"

// --- looking things up ---

static struct address text_of(const struct node_address *a)
{
    return address_text(a->host, a->port);
}

static bool address_eq(const struct node_address *a, const struct node_address *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

static const struct node_record *record_at(const struct cluster_state *s,
                                           const struct node_address *peer)
{
    for (int i = 0; i < s->n_nodes; i++) {
        if (address_eq(&s->nodes[i].peer, peer)) {
            return &s->nodes[i];
        }
    }
    return NULL;
}

// Returns the invitation with that address or, if `peer` is NULL, with that number.
static const struct node_invitation *find_invitation(const struct cluster_state *s, int32_t number,
                                                     const struct node_address *peer)
{
    for (int i = 0; i < s->n_invited; i++) {
        if (peer != NULL ? address_eq(&s->invited[i].peer, peer) : s->invited[i].number == number) {
            return &s->invited[i];
        }
    }
    return NULL;
}

static const struct membership_server *find_server(const struct membership_raft *r, int32_t node)
{
    for (int i = 0; i < r->n_servers; i++) {
        if (r->servers[i].node == node) {
            return &r->servers[i];
        }
    }
    return NULL;
}

static bool raft_has_address(const struct membership_raft *r, const char *address)
{
    for (int i = 0; i < r->n_servers; i++) {
        if (strcmp(r->servers[i].address, address) == 0) {
            return true;
        }
    }
    return false;
}

// Unlike cluster_state_is_in_sync, this also finds a node that has no record any more.
static bool is_member(const struct cluster_state *s, int32_t number)
{
    for (int i = 0; i < s->in_sync.n_members; i++) {
        if (s->in_sync.members[i].number == number) {
            return true;
        }
    }
    return false;
}

static bool is_heard(const struct membership_raft *r, int32_t node)
{
    const struct membership_server *server = find_server(r, node);

    return server != NULL && server->is_heard;
}

bool membership_is_leaving(const struct cluster_state *state, int32_t number)
{
    return number <= state->highest_number && cluster_state_node(state, number) == NULL &&
           find_invitation(state, number, NULL) == NULL;
}

bool membership_is_recorded(const struct cluster_state *state, const struct node_record *record)
{
    const struct node_record *r = cluster_state_node(state, record->id.number);
    bool is_same = r != NULL && uuid_eq(r->id.disk, record->id.disk) &&
                   r->starts == record->starts && r->process == record->process &&
                   r->level == record->level && strcmp(r->rack, record->rack) == 0 &&
                   strcmp(r->version, record->version) == 0 &&
                   address_eq(&r->peer, &record->peer) && address_eq(&r->http, &record->http) &&
                   address_eq(&r->registry, &record->registry);

    for (int i = 0; i < LISTENERS_MAX && is_same; i++) {
        is_same = address_eq(&r->kafka[i], &record->kafka[i]);
    }
    return is_same;
}

int membership_count_founders(const struct cluster_state *state, int32_t n_founders)
{
    int n = 0;

    for (int32_t number = 1; number <= n_founders; number++) {
        n += !membership_is_leaving(state, number);
    }
    return n;
}

bool membership_supersedes(const struct node_file *newer, const struct node_file *older)
{
    return uuid_eq(newer->origin, older->origin) && newer->recovered_ms > older->recovered_ms;
}

// --- answering a hello ---

LEAT_PRINTF(3, 4)
static enum membership_verdict verdict(enum membership_verdict v, struct err *why,
                                       const char *format, ...)
{
    va_list arguments;

    why->code = v == VERDICT_WAIT ? LEAT_EAGAIN : LEAT_EFENCED;
    va_start(arguments, format);
    vsnprintf(why->text, sizeof why->text, format, arguments);
    va_end(arguments);
    return v;
}

static enum membership_verdict judge_empty(const struct membership_view *v,
                                           const struct membership_hello *h, int32_t *number,
                                           struct err *why)
{
    const struct node_invitation *invitation = find_invitation(v->raft->state, 0, &h->record.peer);
    const struct node_record *old = record_at(v->raft->state, &h->record.peer);
    struct address address = text_of(&h->record.peer);

    if (old != NULL) {
        return verdict(VERDICT_WAIT, why, "node %d had the address %s, and is %s", old->id.number,
                       address.text,
                       is_heard(v->raft, old->id.number) ? "still heard from" : "being replaced");
    }
    if (cluster_state_node(v->raft->state, v->self->id.number) == NULL) {
        return verdict(VERDICT_WAIT, why, "the cluster is still forming");
    }
    if (invitation == NULL) {
        return verdict(VERDICT_WAIT, why,
                       "the cluster has no node at %s: run `leat nodes add %s` on one of its nodes",
                       address.text, address.text);
    }
    *number = invitation->number;
    return VERDICT_WELCOME;
}

static enum membership_verdict judge_foreign(const struct membership_view *v,
                                             const struct membership_hello *h, struct err *why)
{
    if (membership_supersedes(v->self, &h->file)) {
        return verdict(VERDICT_EXPELLED, why,
                       "the cluster was recovered without node %d, whose records it does not have. "
                       "Keep a copy of the data directory if you need them, then empty it, and the "
                       "cluster fills it again",
                       h->file.id.number);
    }
    bool is_final = v->raft->is_leading && !membership_supersedes(&h->file, v->self) &&
                    (record_at(v->raft->state, &h->record.peer) != NULL ||
                     find_invitation(v->raft->state, 0, &h->record.peer) != NULL);
    return verdict(is_final ? VERDICT_REFUSED : VERDICT_WAIT, why,
                   "the data directory belongs to another cluster than the peer %s: correct the "
                   "peers, or empty the directory to join that cluster",
                   v->nodes->peers[v->nodes->own_peer]);
}

// Any node can tell by the incarnations, since those that it has applied only grow. A copy from the
// latest incarnation shows only to the leader, by its shorter log.
static bool is_outdated(const struct membership_raft *raft, const struct node_record *r,
                        const struct node_file *f)
{
    return !fail_switch("accept_stale_directory") &&
           (!uuid_eq(r->id.disk, f->id.disk) || f->starts < r->starts ||
            (f->starts == r->starts && f->process != r->process) ||
            raft->rolled_back == r->id.number);
}

static enum membership_verdict judge_numbered(const struct membership_view *v,
                                              const struct membership_hello *h, struct err *why)
{
    const struct cluster_state *state = v->raft->state;
    const struct node_record *occupant = record_at(state, &h->record.peer);
    const struct node_invitation *invitation = find_invitation(state, 0, &h->record.peer);
    int32_t number = h->file.id.number;

    if (membership_is_leaving(state, number)) {
        return find_server(v->raft, number) != NULL
                   ? verdict(VERDICT_WAIT, why, "node %d is being removed", number)
                   : verdict(VERDICT_EXPELLED, why,
                             "node %d was removed from the cluster. To use this machine again, "
                             "empty its data directory, and see `leat nodes add`",
                             number);
    }
    if (number > state->highest_number) {
        return verdict(VERDICT_WAIT, why, "the cluster does not know node %d", number);
    }
    // A deposed leader may know the invitation of a replacement, but not yet the removal after it.
    if (occupant != NULL && invitation != NULL && invitation->number == number) {
        return verdict(VERDICT_WAIT, why, "node %d is being replaced", occupant->id.number);
    }
    int32_t other = occupant != NULL     ? occupant->id.number
                    : invitation != NULL ? invitation->number
                                         : number;
    if (other != number) {
        return verdict(VERDICT_REFUSED, why,
                       "the data directory is that of node %d, but %s is the address of node %d: "
                       "use that node's directory or an empty one, or first run `leat nodes remove "
                       "%d`",
                       number, text_of(&h->record.peer).text, other, other);
    }
    return VERDICT_ACCEPTED;
}

enum membership_verdict membership_judge(const struct membership_view *v,
                                         const struct membership_hello *h, int32_t *number,
                                         struct err *why)
{
    const struct cluster_state *state = v->raft->state;
    const struct node_record *r = cluster_state_node(state, h->file.id.number);

    if (h->file.id.number != 0 && !uuid_eq(h->file.cluster, v->self->cluster)) {
        return judge_foreign(v, h, why);
    }
    if (r != NULL && is_outdated(v->raft, r, &h->file)) {
        return verdict(VERDICT_EXPELLED, why,
                       "the data directory is an older copy of node %d, as after a restore or a "
                       "cloned machine: empty it, and the cluster fills it again",
                       r->id.number);
    }
    if (h->record.level < cluster_state_level(state)) {
        return verdict(VERDICT_REFUSED, why,
                       "the cluster uses feature level %d, but leat %s knows only level %d: "
                       "install leat %s or later",
                       cluster_state_level(state), h->record.version, h->record.level,
                       state->level_version);
    }
    if (!v->raft->is_leading) {
        return verdict(VERDICT_WAIT, why, "%s",
                       v->raft->leader != 0 ? "the leader has not answered yet"
                                            : "the cluster has no leader");
    }
    return h->file.id.number == 0 ? judge_empty(v, h, number, why) : judge_numbered(v, h, why);
}

// --- effects; each function returns true ---

static bool invite(const struct cluster_state *s, const struct node_address *peer,
                   struct membership_effect *out)
{
    out->kind = MEMBERSHIP_DO_PROPOSE;
    out->node = s->highest_number + 1;
    out->address = text_of(peer);
    out->command.kind = CLUSTER_NODE_INVITED;
    out->command.node.id.number = out->node;
    out->command.node.peer = *peer;
    return true;
}

static bool remove_record(int32_t number, const struct node_address *peer, const char *event,
                          struct membership_effect *out)
{
    out->kind = MEMBERSHIP_DO_PROPOSE;
    out->node = number;
    out->address = text_of(peer);
    out->event = event;
    out->command.kind = CLUSTER_NODE_REMOVED;
    out->command.number = number;
    return true;
}

// Begins a configuration with all servers but `node`.
static bool configure_without(const struct membership_raft *r, int32_t node, const char *event,
                              struct membership_effect *out)
{
    out->kind = MEMBERSHIP_DO_CONFIGURE;
    out->node = node;
    out->event = event;
    for (int i = 0; i < r->n_servers; i++) {
        if (r->servers[i].node != node) {
            out->servers[out->n_servers++] = r->servers[i];
        } else {
            snprintf(out->address.text, sizeof out->address.text, "%s", r->servers[i].address);
        }
    }
    return true;
}

// Adds a node to the configuration, or changes its role or address there.
static bool configure_with(const struct membership_raft *r, const struct node_record *node,
                           bool is_voter, const char *event, struct membership_effect *out)
{
    const struct membership_server *old = find_server(r, node->id.number);
    int at = old != NULL ? (int)(old - r->servers) : r->n_servers;

    ASSERT(at < CLUSTER_NODES_MAX);
    configure_without(r, 0, event, out);
    out->node = node->id.number;
    out->address = text_of(&node->peer);
    out->servers[at] = (struct membership_server){
        .node = node->id.number, .address = out->address.text, .is_voter = is_voter};
    out->n_servers += old == NULL;
    return true;
}

// --- the leader's next change; each function returns whether it has found one ---

static bool parse_address(const char *text, struct node_address *out)
{
    int port = 0;
    bool is_valid = address_parse(text, out->host, &port, PEER_PORT_DEFAULT) == 0 && port != 0 &&
                    !address_is_wildcard(out->host);

    out->port = port;
    return is_valid;
}

// Numbers the peers in the order of their list. The founder's own record comes last.
static bool invite_founders(const struct membership_view *v, struct membership_effect *out)
{
    const struct cluster_state *s = v->raft->state;
    struct node_address peer;

    return s->n_nodes == 0 && s->highest_number < v->self->n_founders &&
           (size_t)s->highest_number < v->nodes->n_peers &&
           parse_address(v->nodes->peers[s->highest_number], &peer) && invite(s, &peer, out);
}

static bool remove_replaced(const struct membership_view *v, struct membership_effect *out)
{
    const struct cluster_state *s = v->raft->state;

    for (int i = 0; i < s->n_invited; i++) {
        const struct node_record *old = record_at(s, &s->invited[i].peer);

        if (old != NULL) {
            return remove_record(old->id.number, &old->peer,
                                 "is removed, because its data directory is gone", out);
        }
    }
    return false;
}

static bool handle_hello(const struct membership_view *v, const struct membership_hello *h,
                         struct membership_effect *out)
{
    const struct cluster_state *s = v->raft->state;
    const struct node_record *old = record_at(s, &h->record.peer);
    struct err why = {0};
    int32_t number = 0;
    enum membership_verdict judged = membership_judge(v, h, &number, &why);

    if (h->file.id.number == 0) { // with the disk of `old`, it is a late hello of that node
        return judged == VERDICT_WAIT && old != NULL && old->id.number != v->self->id.number &&
               !uuid_eq(old->id.disk, h->file.id.disk) && !is_heard(v->raft, old->id.number) &&
               s->n_nodes + s->n_invited < CLUSTER_NODES_MAX && invite(s, &old->peer, out);
    }
    if (judged != VERDICT_ACCEPTED || !h->is_complete || membership_is_recorded(s, &h->record)) {
        return false;
    }
    // A count that skips one shows a commit that this leader lacks. Recording it would hide that
    // from the comparison of logs, so Raft must have accepted the node first.
    const struct node_record *known = cluster_state_node(s, h->file.id.number);
    if (known != NULL && h->file.starts - 1 > known->starts &&
        !is_heard(v->raft, known->id.number)) {
        return false;
    }
    out->kind = MEMBERSHIP_DO_PROPOSE;
    out->node = h->record.id.number;
    out->address = text_of(&h->record.peer);
    out->event = cluster_state_node(s, out->node) == NULL ? "has joined" : NULL;
    out->command.kind = CLUSTER_NODE;
    out->command.node = h->record;
    return true;
}

// Finds a removal or a new address. A silent node comes first, since Raft allows no other change
// while a voter is silent.
static bool repair_servers(const struct membership_view *v, bool of_heard,
                           struct membership_effect *out)
{
    const struct membership_raft *r = v->raft;

    for (int i = 0; i < r->n_servers; i++) {
        const struct membership_server *server = &r->servers[i];
        const struct node_record *record = cluster_state_node(r->state, server->node);

        if (server->is_heard != of_heard) {
            continue;
        }
        if (membership_is_leaving(r->state, server->node) && server->node != v->self->id.number &&
            !is_member(r->state, server->node)) {
            return configure_without(r, server->node, "has left the cluster", out);
        }
        if (record != NULL && !raft_has_address(r, text_of(&record->peer).text)) {
            return configure_with(r, record, server->is_voter, "has a new address", out);
        }
    }
    return false;
}

static bool advance_servers(const struct membership_view *v, struct membership_effect *out)
{
    const struct membership_raft *r = v->raft;

    for (int i = 0; i < r->state->n_nodes; i++) {
        const struct node_record *record = &r->state->nodes[i];
        const struct membership_server *server = find_server(r, record->id.number);

        if (server == NULL && r->n_servers < CLUSTER_NODES_MAX &&
            !raft_has_address(r, text_of(&record->peer).text)) {
            return configure_with(r, record, false, NULL, out);
        }
        // A voter raises the majority, so it must be able to enter the in-sync set at once.
        if (server != NULL && !server->is_voter && server->is_heard && server->has_log &&
            server->is_current && r->state->in_sync.epoch == r->term) {
            return configure_with(r, record, true, "has copied all records, and now votes", out);
        }
    }
    return false;
}

void membership_step(const struct membership_view *v, struct membership_effect *out)
{
    *out = (struct membership_effect){.kind = MEMBERSHIP_DO_NOTHING};
    if (!v->raft->is_leading || invite_founders(v, out) || remove_replaced(v, out)) {
        return;
    }
    for (int i = 0; i < v->n_hellos; i++) {
        if (handle_hello(v, &v->hellos[i], out)) {
            return;
        }
    }
    if (!v->raft->is_busy && !repair_servers(v, false, out) && !repair_servers(v, true, out)) {
        advance_servers(v, out);
    }
}

// --- an operator's actions ---

static int step_add(const struct membership_view *v, struct membership_request *request,
                    struct membership_effect *out, struct err *e)
{
    const struct cluster_state *s = v->raft->state;
    struct node_address peer;

    if (!parse_address(request->address, &peer)) {
        return err_set(e, LEAT_EINVAL,
                       "\"%s\" is not the HOST or HOST:PORT at which the other nodes reach a node",
                       request->address);
    }
    const struct node_invitation *invitation = find_invitation(s, 0, &peer);
    if (invitation != NULL) {
        request->node = invitation->number;
        return 1;
    }
    if (record_at(s, &peer) != NULL) {
        return err_set(e, LEAT_EEXISTS,
                       "%s is node %d already. To replace its disk, start it with an empty data "
                       "directory",
                       text_of(&peer).text, record_at(s, &peer)->id.number);
    }
    if (s->n_nodes + s->n_invited >= NODES_PEERS_MAX) {
        return err_set(e, LEAT_ELIMIT, "a cluster has at most %d nodes: remove one first",
                       NODES_PEERS_MAX);
    }
    invite(s, &peer, out);
    out->event = "is added, and may now start";
    return 0;
}

// Refuses to remove a voter if the others could not go on acknowledging records.
static int check_removal(const struct membership_raft *r, int32_t node, struct err *e)
{
    int n_voters = 0, n_in_sync = 0;

    for (int i = 0; i < r->n_servers; i++) {
        const struct membership_server *s = &r->servers[i];

        if (s->is_voter && s->node != node && !membership_is_leaving(r->state, s->node)) {
            n_voters++;
            n_in_sync += s->is_heard && is_member(r->state, s->node);
        }
    }
    if (n_voters < 2) {
        return err_set(e, LEAT_EEXISTS,
                       "without node %d, the records would be on fewer than two nodes: add a node "
                       "first. To return to a single server, use `leat backup` and `leat restore`",
                       node);
    }
    if (n_in_sync <= n_voters / 2) {
        return err_set(e, LEAT_EEXISTS,
                       "without node %d, only %d of %d nodes would be in sync, and writes would "
                       "stop: first start or remove the nodes that are not in sync",
                       node, n_in_sync, n_voters);
    }
    return 0;
}

static int step_remove(const struct membership_view *v, int32_t node, bool is_begun,
                       struct membership_effect *out, struct err *e)
{
    const struct membership_raft *r = v->raft;
    const struct node_invitation *invitation = find_invitation(r->state, node, NULL);
    const struct node_record *record = cluster_state_node(r->state, node);
    const struct membership_server *server = find_server(r, node);

    if (record == NULL && invitation == NULL) {
        if (server == NULL && !is_begun) {
            return err_set(e, LEAT_ENOTFOUND, "there is no node %d: see `leat nodes status`", node);
        }
        return server == NULL && !r->is_busy;
    }
    int rc = server != NULL && server->is_voter ? check_removal(r, node, e) : 0;
    if (rc == 0) {
        remove_record(node, record != NULL ? &record->peer : &invitation->peer,
                      "is removed by an operator", out);
    }
    return rc;
}

static int step_lead(const struct membership_view *v, int32_t node, bool is_begun,
                     struct membership_effect *out, struct err *e)
{
    const struct cluster_state *s = v->raft->state;

    if (cluster_state_node(s, node) == NULL) {
        return err_set(e, LEAT_ENOTFOUND, "there is no node %d: see `leat nodes status`", node);
    }
    if (!is_member(s, node) || !is_heard(v->raft, node)) {
        return err_set(e, LEAT_EEXISTS,
                       "node %d is not in sync, so it cannot lead: see `leat nodes status`", node);
    }
    if (find_server(v->raft, node)->has_wrong_clock) {
        return err_set(e, LEAT_EEXISTS,
                       "the clock of node %d is wrong, so it cannot lead: see `leat status`", node);
    }
    if (!is_begun && node != v->self->id.number) {
        out->kind = MEMBERSHIP_DO_HAND_OVER;
        out->node = node;
    }
    return 0;
}

int membership_step_request(const struct membership_view *v, struct membership_request *request,
                            bool is_begun, struct membership_effect *out, struct err *e)
{
    const struct membership_raft *r = v->raft;
    bool has_announced = r->leader != 0 && r->state->in_sync.leader == r->leader &&
                         r->state->in_sync.epoch == r->term;

    *out = (struct membership_effect){.kind = MEMBERSHIP_DO_NOTHING};
    if (request->action == MEMBERSHIP_LEAD && has_announced && r->leader == request->node) {
        return 1;
    }
    if (r->is_leading) {
        return request->action == MEMBERSHIP_ADD ? step_add(v, request, out, e)
               : request->action == MEMBERSHIP_REMOVE
                   ? step_remove(v, request->node, is_begun, out, e)
                   : step_lead(v, request->node, is_begun, out, e);
    }
    if (!is_begun) {
        return err_set(e, LEAT_EFENCED, "node %d is not the leader any more: try again",
                       v->self->id.number);
    }
    // The next leader finishes a removal, also that of this node.
    if (request->action == MEMBERSHIP_REMOVE && membership_is_leaving(r->state, request->node)) {
        return 1;
    }
    return !has_announced ? 0
                          : err_set(e, LEAT_EFENCED,
                                    "node %d has become the leader meanwhile: see `leat nodes "
                                    "status`, and try again",
                                    r->leader);
}
