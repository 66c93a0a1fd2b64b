// SPDX-License-Identifier: Apache-2.0
//
// The broker's users, ACLs and tokens: reading them, and changing them by read-modify-write.
//
// An update derives its changes from the current state, so it is planned when its turn in the
// metadata queue has come. No other change can come between its plan and its commit. In
// a cluster another node's can; the command is then rejected, and the update is planned again.
//
//   state        thread   what happens
//   queued       loop     the update waits for earlier commands
//   planning     writer   `plan` reads the authorizer and lists the changes
//   committing   writer   the changes are committed to meta.db, as one METADATA_ACCESS command
//   publishing   loop     the authorizer changes; revoked logins end; the changes are audited
#ifndef LEAT_BROKER_ACCESS_CONTROL_H
#define LEAT_BROKER_ACCESS_CONTROL_H

#include "runtime/auth/audit.h"
#include "runtime/auth/authorizer_entries.h"

struct broker;
struct metadata;
struct metadata_command;

// Returns the authorizer that reflects meta.db. It is never NULL, and lives from broker_open until
// broker_free. Any thread may call this.
struct authorizer *broker_authorizer(struct broker *b);

struct access_update {
    // The function that adds the changes to `out`. If it fails, nothing changes. It may be called
    // more than once.
    int (*plan)(void *arg, struct authorizer *a, struct access_changes *out, struct err *e);
    void *arg;
    // The origin of the update, for the audit trail.
    const struct principal *caller;
    enum audit_via via;
    const char *operation;    // the Kafka API or the route
    const char *token_change; // what it does to a token that exists, such as "rotated"; or NULL
};

// Runs an update in a started broker and waits for it, on any thread but the loop's. Besides the
// errors of the plan and the disk, it returns LEAT_ELIMIT, LEAT_EBUSY while the broker stops, and
// LEAT_EFENCED if a cluster has not confirmed the update.
int broker_update_access(struct broker *b, const struct access_update *u,
                         struct err *e) LEAT_CHECKED;
// Runs an update on the metadata of a data directory whose server is not running, without an audit
// record.
int metadata_update_access(struct metadata *m, const struct access_update *u,
                           struct err *e) LEAT_CHECKED;

struct audit_entry;
// Sends audit records of a follower to the leader's audit queue, through the metadata log. It
// waits like broker_update_access. After a failure the records may still arrive.
int broker_forward_audit(struct broker *b, const struct audit_entry *entries, size_t n,
                         struct err *e) LEAT_CHECKED;

// --- for the metadata queue ---

// Queues the records of a METADATA_AUDIT command, if the metadata names this node as the leader.
void audit_take_forwarded(struct broker *b, const struct metadata_command *c);
// Plans an update into the empty `changes`. Sets `out` to the command, which may have no entries.
int access_update_plan(const struct access_update *u, struct authorizer *a,
                       struct access_changes *changes, struct metadata_command *out,
                       struct err *e) LEAT_CHECKED;
// Writes one audit record for each change of an update that was committed, or may have been.
void access_update_audit(const struct access_update *u, const struct access_changes *changes,
                         bool is_uncertain, struct audit *audit);

#endif
