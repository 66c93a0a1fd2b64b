// SPDX-License-Identifier: Apache-2.0
//
// Reports the inputs' log start offsets to the job database, which trims its journal by them.
#ifndef LEAT_ENGINE_INPUT_INPUT_STARTS_H
#define LEAT_ENGINE_INPUT_INPUT_STARTS_H

#include "runtime/base/bytes.h"

struct job;

// Returns a JSON list with [topic, partition, start, topic id, is a captured table, node id] for
// each partition that a rebuild reads, in a running job's first step and then once an hour.
// Otherwise it returns no bytes.
struct bytes input_starts_report(struct job *j);

#endif
