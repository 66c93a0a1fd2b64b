// SPDX-License-Identifier: Apache-2.0
//
// Protocol-aware recovery (Alagappan and others, FAST 2018): being in the in-sync set proves that a
// node once had all acknowledged records, but not that its disk has kept them. A process is
// therefore untrusted when it starts, until a trusted leader has compared its copies. An untrusted
// node that is elected compares its copies with those of the other members. The first row applies:
//
//   the other members                                  the elected node
//   one that can be reached is ahead in a partition    sends it what it lacks in the others, and
//                                                      hands over to it
//   one that can be reached has not answered yet       waits
//   one has answered                                   is trusted, and leads
//   there are none, or they are being removed          is trusted, and leads
//   none can be reached                                waits, and logs for whom
//
// Unless two disks have failed, one of any two members has all acknowledged records. Each successor
// has more than its predecessor, so the handovers end.
//
// A leader sends the frame `trust` once a follower has all that a member must have. That process
// then takes over without delay for as long as it runs. A copy is ahead by its last epoch, and then
// by its end. A member whose own copies need a reset does not count as ahead.
//
// While a node compares, it changes neither the set nor a watermark, and its broker follows. If it
// can reach no member, it reports the problem `no-leader`. After a power cut, the surplus is
// usually only unacknowledged records, and costs one or two more handovers. Nodes of release 0.2.0
// neither send `trust` nor compare.
#include "runtime/cluster/lead_internal.h"

enum {
    TRANSFERS_MAX = 3, // the attempts after which another member's answer is enough
    WARN_TIMEOUTS = 4, // the election timeouts after which a wait is logged
};

static bool is_reachable(const struct lead *l, const struct lead_peer *p)
{
    return p->node.heard && !p->failed &&
           lead_link_stalled_ms(l, p) < l->config.lag_timeout_ms + l->config.timeout_ms;
}

bool lead_trust_compare(struct lead *l)
{
    const struct lead_peer *ahead = NULL;
    bool has_answer = false, expects_answer = false;
    int32_t missing = 0;

    FOR_EACH_PEER (l, p) {
        if (!p->member)
            continue;
        if (p->state == LINK_COMPARED)
            has_answer = true;
        else if (p->is_ahead && is_reachable(l, p))
            ahead = ahead != NULL && lead_link_is_idle(ahead) ? ahead : p;
        else if (is_reachable(l, p))
            expects_answer = true;
        else if (!p->node.leaving)
            missing = p->node.id.number;
    }
    if (ahead != NULL && !(has_answer && l->n_transfers >= TRANSFERS_MAX)) {
        if (lead_link_is_idle(ahead))
            lead_set_transfer(
                l, ahead->node.id.number,
                "is asked to lead, because it has records that the elected node lacks");
        return false;
    }
    if (expects_answer)
        return false;
    if (has_answer || missing == 0)
        return true;
    if (l->awaited == 0 && l->now_ms - l->opening_ms >= WARN_TIMEOUTS * l->config.timeout_ms) {
        l->awaited = missing;
        lead_log(
            l, missing, true,
            "is needed before this node can lead: only its copies can show that this node's "
            "disk has kept all records. Start it, with an empty directory if its disk is lost");
    }
    return false;
}

void lead_trust_followers(struct lead *l)
{
    FOR_EACH_PEER (l, p) {
        if (!p->awaits_trust || p->state != LINK_COPYING || l->n_damaged > 0)
            continue;
        // Any other node enters the set only by what its running process reports.
        if ((p->member || p->proposed) && !l->control.trust_unfilled &&
            !lead_set_has_acknowledged(l, p, &p->n_trusted))
            continue;
        p->awaits_trust = false;
        lead_emit(l, (struct lead_effect){
                         .kind = LEAD_DO_TRUST, .node = p->node.id.number, .link = p->link});
    }
}
