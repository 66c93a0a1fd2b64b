// SPDX-License-Identifier: Apache-2.0
//
// What this process lacks to run the deployed code of a replicated shard: the address of a
// database, or a secret of a sink. Such code loads, so the job would start here and then wait.
#ifndef LEAT_SERVER_DEPLOY_CODE_VETTING_H
#define LEAT_SERVER_DEPLOY_CODE_VETTING_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"

struct replicated_shard;
struct server;

// Checks the shard again. It reads files, and is for the deployment thread.
void code_vetting_refresh(struct replicated_shard *shard);
// Returns what the shard lacked at the last check, or NULL. Any thread may call it.
const char *code_vetting_lack(const struct replicated_shard *shard, struct arena *a);
// Appends that as the field "lacks" of a report to other processes, unless nothing is lacking.
void code_vetting_report(const struct server *s, const char *job, int shard, struct buf *json);

#endif
