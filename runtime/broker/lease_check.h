// SPDX-License-Identifier: Apache-2.0
//
// The Kafka port's check of the node's lease (io/lease.h). Without a lease, the broker's role, its
// metadata and its credentials may all be out of date, and it cannot name the leader. While the
// lease has lapsed, requests wait. Once it has expired, connections are closed, also those with a
// request that waits for a high watermark, so that their clients ask another node.
#ifndef LEAT_BROKER_LEASE_CHECK_H
#define LEAT_BROKER_LEASE_CHECK_H

struct broker;
struct request;

// Returns whether the request may be dispatched. Otherwise it has ended, or is dispatched again.
bool lease_admits(struct request *r);
// Closes all connections if the lease has expired. Call it about once a second.
void lease_close_sessions(struct broker *b);

#endif
