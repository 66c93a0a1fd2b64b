// SPDX-License-Identifier: Apache-2.0
//
// Serves queries from the previous version of a job while the new version catches up.
//
// A new version starts with an empty database of its own. Until it has read everything that the
// previous version had read, queries are served from the previous version's database, with that
// version's named queries. That database no longer advances, so a request for a later position
// waits until the new version takes over. Results therefore never go back in time.
#ifndef LEAT_JOBS_DEPLOY_FALLBACK_READER_H
#define LEAT_JOBS_DEPLOY_FALLBACK_READER_H

#include "projections/query/reader_pool.h"
#include "runtime/http/server.h"

struct fallback_reader {
    struct http_job http;
    int version;
    char *db;
    struct query_reader *first; // stays open, because it owns the old version's plan
    struct buf position;        // the old version's input offsets, as "a:0@12,1@9"
    struct reader_pool readers;
    struct plan *topology; // see struct http_job
};

// Creates a reader that serves queries from `db`, the database of an old job version, and takes
// ownership of `db`. Releasing its `http` field frees the reader. Fails if `db` cannot be read.
int fallback_reader_new(struct fallback_reader **out, int version, char *db,
                        struct err *e) LEAT_CHECKED;
// Makes positions in the topics of the new version, whose plan is `p`, wait for that version.
void fallback_reader_set_topology(struct fallback_reader *s, const struct plan *p);
// Returns whether the new version (plan `p`, reader `r`) has read as far as the old version `s` in
// all topics that both read.
bool fallback_reader_reached(struct fallback_reader *s, const struct plan *p,
                             struct query_reader *r);

#endif
