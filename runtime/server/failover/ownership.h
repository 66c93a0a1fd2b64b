// SPDX-License-Identifier: Apache-2.0
//
// The state machine by which the server follows the role of a shard's replica. No I/O.
//
//   state     the directory is   event                           action    next state
//   IDLE      the replica's      the role is OWNER               acquire   OPENING
//   OPENING   the server's       it could not be acquired                  IDLE
//                                the role is no longer OWNER     close     DRAINING
//                                the job has started or stopped            SERVING
//                                an attempt is due               open      OPENING
//   SERVING   the server's       the role is no longer OWNER     close     DRAINING
//   SUSPENDED the server's       the disk is no longer slow      close     DRAINING
//   DRAINING  the server's       the last reader has closed      release   IDLE
//
// Closing waits for the job's thread, and blocks the status and the other jobs meanwhile. So while
// a write may be hanging, the action is `suspend` instead: the job only gets no more requests.
//
// In any state, a handover that has lasted OWNERSHIP_HANDOVER_MS is dropped: the unconfirmed work
// is given up, and the next owner repeats it.
#ifndef LEAT_SERVER_FAILOVER_OWNERSHIP_H
#define LEAT_SERVER_FAILOVER_OWNERSHIP_H

#include "runtime/replication/replica.h"

enum { OWNERSHIP_RETRY_MS = 1000, OWNERSHIP_HANDOVER_MS = 10000 };

enum ownership_state {
    OWNERSHIP_IDLE,
    OWNERSHIP_OPENING,
    OWNERSHIP_SERVING,
    OWNERSHIP_SUSPENDED,
    OWNERSHIP_DRAINING,
};

// A zeroed struct is the initial state.
struct ownership {
    enum ownership_state state;
    int64_t open_ms; // the time of the next attempt to open the job
    int64_t drop_ms; // the deadline of the handover in progress, or 0
};

struct ownership_facts {
    int64_t now_ms;
    enum replica_role role;
    bool acquired; // whether the server has the use of the directory
    bool opened;   // whether the job has started, or has failed in a way that a retry cannot fix
    int readers;   // the number of open read connections to the directory
    bool is_disk_slow; // whether some write of the process may be hanging
};

enum ownership_action {
    OWNERSHIP_WAIT,
    OWNERSHIP_ACQUIRE,
    OWNERSHIP_OPEN,
    OWNERSHIP_SUSPEND,
    OWNERSHIP_CLOSE,
    OWNERSHIP_RELEASE,
    OWNERSHIP_DROP,
};

// Returns the next action. The caller performs it, and calls again with new facts until WAIT.
enum ownership_action ownership_step(struct ownership *o, const struct ownership_facts *f);

#endif
