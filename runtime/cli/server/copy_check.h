// SPDX-License-Identifier: Apache-2.0
//
// Compares the copies of replicated jobs in a data directory with their checksums. A running server
// has them in memory, and is asked to scrub. A stopped one has stored them, unless it was killed.
#ifndef LEAT_CLI_SERVER_COPY_CHECK_H
#define LEAT_CLI_SERVER_COPY_CHECK_H

#include "runtime/cli/api_client.h"

// Set `data_dir`, and leave the rest zeroed.
struct copy_check {
    const char *data_dir;
    struct api_client client;
    bool has_asked;
    struct value_array scrubbed; // the server's results
};

// Checks a job or a shard. Returns 0 if it is intact or not replicated, LEAT_ECORRUPT for damage,
// LEAT_EAGAIN if there are no checksums to compare it with, or the error of a read.
int copy_check_run(struct copy_check *c, const char *instance, struct err *e) LEAT_CHECKED;
void copy_check_deinit(struct copy_check *c);
// Opens a client, which must be closed, and tests whether a server runs on this very directory. A
// copy of a data directory names the server of the original, whose results say nothing about it.
bool copy_check_find_server(struct api_client *q, const char *data_dir);

#endif
