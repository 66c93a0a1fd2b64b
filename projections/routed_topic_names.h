// SPDX-License-Identifier: Apache-2.0
//
// Lists the output topics that a job database knows, for jobs that compute topic names.
#ifndef LEAT_PROJECTIONS_ROUTED_TOPIC_NAMES_H
#define LEAT_PROJECTIONS_ROUTED_TOPIC_NAMES_H

#include "projections/deploy/primary_version_reader.h"
#include "runtime/engine/store.h"

// Calls `each` for the topics to which a shadow version, or the primary version that it follows,
// has routed or published records. A topic may come more than once.
int routed_topic_names(struct store *shadow, struct primary_file *primary,
                       void (*each)(void *arg, const char *topic), void *arg,
                       struct err *e) LEAT_CHECKED;

#endif
