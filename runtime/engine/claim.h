// SPDX-License-Identifier: Apache-2.0
//
// A job that publishes to another cluster claims its outputs there before its first step: the
// publisher compares what the job's file knows with what the cluster does. A step before that would
// make rows, and a file from a backup could no longer be told from the right one.
#ifndef LEAT_ENGINE_CLAIM_H
#define LEAT_ENGINE_CLAIM_H

#include "runtime/engine/outputs.h"

// Call it outside of a step and before outputs_open, until it succeeds. It carries out a pending
// `accept`, and leaves to a pending `send` or `drop` only rows that are not published.
int claim_outputs(struct store *s, const struct outputs *o, struct publisher *p, int64_t now,
                  struct err *e) LEAT_CHECKED;

#endif
