// SPDX-License-Identifier: Apache-2.0
//
// The `format` in _leat_meta while _leat_writes has pooled notes (dlq_conflict_check.c). It is
// format 7 under a number that leat 0.2.0 refuses, because its retries would overlook those notes.
#ifndef LEAT_PROJECTIONS_DLQ_POOLED_FORMAT_H
#define LEAT_PROJECTIONS_DLQ_POOLED_FORMAT_H

enum { JF_FORMAT_POOLED = 1007, JF_POOL_ENTITY = 1 };

#endif
