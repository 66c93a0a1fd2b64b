// SPDX-License-Identifier: Apache-2.0
//
// Scrubs on request, of this process's copies of all replicated shards. Any thread may call these.
#ifndef LEAT_SERVER_FAILOVER_COPY_SCRUBS_H
#define LEAT_SERVER_FAILOVER_COPY_SCRUBS_H

#include "runtime/base/buf.h"

enum { COPY_CHECKSUMS_MAX = 4096 }; // the pages in one response: 16 MiB of a database

struct server;

void copy_scrubs_start(struct server *s);
// Writes the data directory, and the result of each shard's last scrub on request.
void copy_scrubs_write(struct server *s, struct buf *out);
// Writes the checksums of a database's pages from `page` on, or null if this process does not own
// such a database. The file `versions` counts as a database of one page.
void copy_scrubs_write_checksums(struct server *s, const char *instance, const char *file,
                                 uint32_t page, struct buf *out);

#endif
