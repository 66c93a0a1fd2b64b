// SPDX-License-Identifier: Apache-2.0
//
// Named destinations: the setting `sinks` of leat.lua. A job refers to a sink only by its name, so
// addresses and credentials stay out of job files, and no record can choose a host.
#ifndef LEAT_PLAN_SINK_SETTINGS_H
#define LEAT_PLAN_SINK_SETTINGS_H

#include <stddef.h>
#include <stdint.h>

#include "runtime/base/err.h"

struct plan;

enum sink_kind { SINK_HTTP, SINK_POSTGRES };

enum {
    SINK_NAME_BYTES_MAX = 64,
    SINK_CONCURRENCY_DEFAULT = 16,
    // Limit SINK_CONCURRENCY_MAX (Connectors, count): Requests that a job has in flight to one HTTP
    // sink.
    SINK_CONCURRENCY_MAX = 256,
    SINK_TIMEOUT_MS_DEFAULT = 15000,
    SINK_RETRIES_MAX = 32,
};

// A string that leat.lua gives either directly or as { file = PATH }. At most one field is set.
struct sink_text {
    const char *value, *file;
};

struct sink_header {
    const char *name;
    struct sink_text text;
};

// One entry of `sinks`, with its defaults applied. Paths are relative to the working directory.
struct sink_settings {
    const char *name;
    enum sink_kind kind;

    // --- scheduling ---
    int32_t concurrency;     // the most requests in flight
    double rate;             // the most requests per second; 0: no limit
    const int64_t *retry_ms; // the delays between attempts; NULL: the default schedule
    size_t n_retry;          // the length of retry_ms; may be 0, for no retries
    int64_t timeout_ms;      // the time limit of one request

    // --- SINK_HTTP ---
    struct sink_text url;
    const char *secret_file; // the signing secrets, one on each line; NULL: nothing is signed
    struct sink_header *headers;
    size_t n_headers;
    const char *ca, *cert, *key; // PEM files; each may be NULL
    struct sink_text proxy;
    bool insecure; // whether plain HTTP is allowed beyond loopback

    // --- SINK_POSTGRES ---
    const char *postgres; // a connection string without a password, "env:NAME" or "file:PATH"
    int64_t verify_ms;    // the time between two comparisons of a mirror; 0: only on request
};

struct sink_catalog {
    const char *file; // the leat.lua; NULL if it has no `sinks`
    struct sink_settings *entries;
    size_t n;
    bool until_end; // whether the process stops at the end of its input, and waits for the sinks
};

// Returns whether the name has 1 to SINK_NAME_BYTES_MAX letters, digits, '_', '-' and '.'.
bool sink_name_is_valid(const char *name);
// Returns the entry with that name, or NULL. `all` may be NULL.
const struct sink_settings *sink_catalog_find(const struct sink_catalog *all, const char *name);
// Fails with LEAT_ELOAD, and the line in the job file, if the job uses a sink that is not defined
// or is of another kind, or sets a header that the sink's entry sets.
int sink_catalog_check(const struct sink_catalog *all, const struct plan *p,
                       struct err *e) LEAT_CHECKED;

#endif
