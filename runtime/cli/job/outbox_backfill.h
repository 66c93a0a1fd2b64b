// SPDX-License-Identifier: Apache-2.0
//
// leat outbox backfill: previews, starts, follows or cancels a backfill (engine/sinks/backfill.h)
// in each shard of a running job.
#ifndef LEAT_CLI_JOB_OUTBOX_BACKFILL_H
#define LEAT_CLI_JOB_OUTBOX_BACKFILL_H

#include "runtime/cli/command.h"

int outbox_backfill_run(const struct args *a, struct err *e) LEAT_CHECKED;

#endif
