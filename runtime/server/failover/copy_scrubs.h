// SPDX-License-Identifier: Apache-2.0
//
// Scrubs on request, of this process's copies of all replicated shards. Any thread may call these.
#ifndef LEAT_SERVER_FAILOVER_COPY_SCRUBS_H
#define LEAT_SERVER_FAILOVER_COPY_SCRUBS_H

#include "runtime/base/buf.h"

struct server;

void copy_scrubs_start(struct server *s);
// Writes the data directory, and the result of each shard's last scrub on request.
void copy_scrubs_write(struct server *s, struct buf *out);

#endif
