// SPDX-License-Identifier: Apache-2.0
//
// Keyset pagination for backfills, and their records in _leat_meta.
#ifndef LEAT_PROJECTIONS_SINKS_BACKFILL_PAGES_H
#define LEAT_PROJECTIONS_SINKS_BACKFILL_PAGES_H

#include "runtime/engine/sinks/backfill_store.h"

extern const struct backfill_store jobfile_backfills;

#endif
