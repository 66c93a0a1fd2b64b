// SPDX-License-Identifier: Apache-2.0
//
// Invalidates the server's caches from which a route could still show a job's deleted data.
#ifndef LEAT_SERVER_PURGE_PURGE_MEMORY_H
#define LEAT_SERVER_PURGE_PURGE_MEMORY_H

#include "runtime/jobs/erasure/purge.h"

int purge_memory(struct purge *p, struct err *e) LEAT_CHECKED;

#endif
