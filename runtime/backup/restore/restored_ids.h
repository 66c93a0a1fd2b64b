// SPDX-License-Identifier: Apache-2.0
//
// The ids that a restored data directory skips. The lost directory may have assigned producer ids
// and schema ids after the backup, and clients that were not restarted still send them.
#ifndef LEAT_BACKUP_RESTORE_RESTORED_IDS_H
#define LEAT_BACKUP_RESTORE_RESTORED_IDS_H

#include <stdint.h>

struct broker;

// Returns the first producer id after a restore at `now_ms` of a backup whose next id is `next`.
int64_t restored_producer_id(int64_t next, int64_t now_ms);
// Returns the time of the broker's last restore, plus a millisecond per 1,000 producer ids that it
// has reserved since; 0 if there was none. The registry derives its gap from it (id_gap.h).
int64_t restored_at_ms(struct broker *b);

#endif
