// SPDX-License-Identifier: Apache-2.0
//
// The places that no purge of a job reaches, as the plans and the consumer groups declare them.
#ifndef LEAT_SERVER_PURGE_PURGE_OUTSIDE_H
#define LEAT_SERVER_PURGE_PURGE_OUTSIDE_H

#include "runtime/jobs/erasure/purge.h"

int purge_note_outside(struct purge *p, struct err *e) LEAT_CHECKED;

#endif
