// SPDX-License-Identifier: Apache-2.0
//
// The server's part in auditing and hardening: steps of its startup, the audit records of jobs, and
// their fields of /status.
#ifndef LEAT_SERVER_SERVER_HARDENING_H
#define LEAT_SERVER_SERVER_HARDENING_H

#include "runtime/server/server.h"

// Prepares the audit topic, if the server has an audit trail. Call it before the broker starts.
int server_open_audit(struct server *s, struct err *e) LEAT_CHECKED;
// Warns of entries in `rights` that name no job, and fails on one that is misspelt, since that job
// would run without its limits.
int server_check_permission_names(struct server *s, struct err *e) LEAT_CHECKED;
// Records that the server has started or reloaded the i-th job on its own, not through a route.
void server_audit_job(struct server *s, size_t i, const char *operation);
// Appends the fields "process" and "audit" of /status, each only if the server has that feature.
void server_hardening_status(struct server *s, struct buf *json);

#endif
