// SPDX-License-Identifier: Apache-2.0
//
// A restore derives the next producer id from the time. That id therefore also shows that there was
// a restore, and in which second, on every node and in later backups. A million producer ids look
// like another restore, which only costs another gap.
#include "runtime/backup/restore/restored_ids.h"

#include "runtime/broker/core.h"

enum { IDS_PER_MS = 1000, IDS_PER_SECOND = 1000 * IDS_PER_MS };

// No broker reaches this id by counting. It represents a time in 2001.
static const int64_t first_restored_id = INT64_C(1000000000) * IDS_PER_SECOND;

int64_t restored_producer_id(int64_t next, int64_t now_ms)
{
    int64_t by_time = now_ms * IDS_PER_MS;

    return by_time > next + IDS_PER_SECOND ? by_time : next + IDS_PER_SECOND;
}

int64_t restored_at_ms(struct broker *b)
{
    pthread_mutex_lock(&b->metadata.lock);
    int64_t next = b->metadata.next_producer_id;
    pthread_mutex_unlock(&b->metadata.lock);

    return next < first_restored_id ? 0 : next / IDS_PER_MS;
}
