// SPDX-License-Identifier: Apache-2.0
//
// Leader and follower roles of a broker in a cluster (broker_config.replicated). The role changes
// by a message to the event loop, which keeps running; listeners and connections stay open.
//
//   role        Produce   Fetch                 coordinators    metadata changes
//   following   error 6   error 6, or by rack   error 16        through the leader
//   leading     error 19  up to the watermark   error 14        yes
//   serving     yes       yes                   once loaded     yes
//
// A replicated broker starts as a follower of nobody. Any other broker always serves.
//
// Stepping down fails every request, coordinator write and marker that waits for a high watermark.
// Copying begins only after that, because the next leader's records could otherwise move the
// watermark past a waiting request and acknowledge it. Coordinators respond only below the high
// watermark, so no client knows a generation, epoch or outcome that a new leader lacks.
//
// Java's admin client sends changes of settings, quotas and ACLs to any node. A follower therefore
// commits a barrier to bring its metadata up to date, and then runs the ordinary handler, whose
// proposals go to the leader (api/role_dispatch.c).
#ifndef LEAT_BROKER_BROKER_ROLE_H
#define LEAT_BROKER_BROKER_ROLE_H

#include <stdint.h>

#include "runtime/base/err.h"

struct broker;

enum broker_role_kind { BROKER_FOLLOWING, BROKER_LEADING, BROKER_SERVING };

struct broker_role {
    enum broker_role_kind kind;
    int32_t epoch;  // the Raft term, which never decreases
    int32_t leader; // the node that leads in that term, or -1 if none is known
    int32_t node;   // this node's number; 0 keeps the current one
};

// Reports that a role has taken effect. It runs on the broker's loop, and must not block.
//
//   following   No request, coordinator or marker appends or waits for a high watermark any more,
//               and all partitions refuse appends. Only now may the log be cut or copied to.
//   leading     All partitions have the new epoch.
//   serving     The coordinators are loaded. Produce has been accepted since the request arrived.
//
// `rc` is negative if the coordinators cannot be loaded. The broker then keeps answering their
// requests with COORDINATOR_LOAD_IN_PROGRESS and tries again, and the caller should hand over. It
// is LEAT_EFENCED, and the role is following, if slots_follow has already ended the epoch.
typedef void broker_role_reached(void *arg, struct broker_role role, int rc, const struct err *e);

// Requests a role; any thread may call it between broker_open and broker_stop. Requests take effect
// in order. A follower may go straight to serving, and a new epoch first ends the previous one.
// `reached` may be NULL. It is called exactly once for following and leading. For serving it is
// not called if another role is requested before the coordinators are loaded. It is never called
// after broker_stop has returned.
void broker_request_role(struct broker *b, struct broker_role role, broker_role_reached *reached,
                         void *arg);

// Returns the epoch in which the broker serves with loaded coordinators, or -1. Any thread.
int32_t broker_serving_epoch(const struct broker *b);

#endif
