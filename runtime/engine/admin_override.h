// SPDX-License-Identifier: Apache-2.0
//
// Manual overrides for an input or output on which a job cannot continue without intervention.
// See admin_override.c.
#ifndef LEAT_ENGINE_ERRORS_ADMIN_OVERRIDE_H
#define LEAT_ENGINE_ERRORS_ADMIN_OVERRIDE_H

#include "runtime/engine/output/outputs.h"
#include "runtime/engine/source.h"

struct job;

// The job to which overrides are applied.
struct override_context {
    struct job *job;
    const struct plan *plan;
    struct store *store;
    struct source *source;
    int64_t now;
};

// Apply the pending overrides. Call both outside of a step and before inputs_open, override_outputs
// after outputs_open. override_inputs moves each input to the offset that its override gives.
//
// override_outputs handles an output topic that was deleted and recreated under the same name while
// records for it were still in the outbox. The override sends them to the new topic or drops them.
// Without an override, new records are addressed to the deleted topic too, so that they cannot
// overtake the pending ones.
int override_inputs(const struct override_context *c, struct err *e) LEAT_CHECKED;
int override_outputs(const struct override_context *c, struct outputs *o,
                     struct err *e) LEAT_CHECKED;

#endif
