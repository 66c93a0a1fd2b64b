// SPDX-License-Identifier: Apache-2.0
//
// The Raft driver of a build without libraft. No driver can be opened, so no other function is ever
// called.
#include "runtime/cluster/raft_driver.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"
// NOLINTBEGIN(misc-unused-parameters,readability-non-const-parameter)

#define NO_DRIVER() UNREACHABLE("this build has no Raft driver")

bool raft_driver_is_available(void)
{
    return false;
}

int raft_driver_open(struct raft_driver **out, const struct raft_driver_config *config,
                     struct err *e)
{
    return err_set(e, LEAT_EUNSUPPORTED, "this build of leat has no libraft");
}

void raft_driver_close(struct raft_driver *d)
{
    ASSERT(d == NULL);
}

int64_t raft_driver_deadline(const struct raft_driver *d)
{
    NO_DRIVER();
}

void raft_driver_tick(struct raft_driver *d, int64_t now)
{
    NO_DRIVER();
}

int raft_driver_receive(struct raft_driver *d, int32_t from, struct bytes message, int64_t now)
{
    NO_DRIVER();
}

void raft_driver_node_gone(struct raft_driver *d, int32_t node, int64_t now)
{
    NO_DRIVER();
}

void raft_driver_node_connected(struct raft_driver *d, int32_t node, int64_t now)
{
    NO_DRIVER();
}

int raft_driver_propose(struct raft_driver *d, int64_t term, struct bytes command, int64_t now,
                        int64_t *index, struct err *e)
{
    NO_DRIVER();
}

int raft_driver_change(struct raft_driver *d, int64_t term, const struct raft_members *members,
                       int64_t now, struct err *e)
{
    NO_DRIVER();
}

int raft_driver_transfer(struct raft_driver *d, int64_t term, int32_t to, int64_t now,
                         struct err *e)
{
    NO_DRIVER();
}

struct raft_commit raft_driver_commit(struct raft_driver *d)
{
    NO_DRIVER();
}

void raft_driver_compare(struct raft_driver *d, int32_t node, const struct raft_report *report,
                         int64_t now)
{
    NO_DRIVER();
}

void raft_driver_applied(struct raft_driver *d, int64_t index, int64_t now)
{
    NO_DRIVER();
}

bool raft_driver_wants_snapshot(const struct raft_driver *d)
{
    NO_DRIVER();
}

int raft_driver_snapshot(struct raft_driver *d, int64_t index, struct bytes data, int64_t now,
                         struct err *e)
{
    NO_DRIVER();
}

const struct raft_view *raft_driver_view(const struct raft_driver *d)
{
    NO_DRIVER();
}

const struct err *raft_driver_failure(const struct raft_driver *d)
{
    NO_DRIVER();
}

// NOLINTEND(misc-unused-parameters,readability-non-const-parameter)
