// SPDX-License-Identifier: Apache-2.0
//
// One request starts the scrubs of all copies, and further ones poll for their results.
#include "runtime/cli/server/copy_check.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/base/heap.h"
#include "runtime/datadir/layout.h"
#include "runtime/replication/replica.h"
#include "runtime/replication/replicated_directory.h"

enum { POLL_US = 100 * 1000, SILENCE_MS = 30 * 1000 };

static bool has_field(struct copy_check *c, const struct value *object, const char *name,
                      const char *text)
{
    return strcmp(api_client_text(&c->client, object, name), text) == 0;
}

bool copy_check_find_server(struct api_client *q, const char *data_dir)
{
    char resolved[PATH_MAX];
    struct err e = {0};

    if (api_client_open_data(q, data_dir, &e) != 0 || realpath(data_dir, resolved) == NULL)
        return false;
    q->timeout_ms = SILENCE_MS;
    return api_client_request(q, "/v1/scrub", BYTES_LIT(""), &e) == 0 &&
           strcmp(api_client_text(q, &q->root, "data"), resolved) == 0;
}

// Leaves `scrubbed` empty if no server responds.
static void ask_server(struct copy_check *c)
{
    struct api_client *q = &c->client;
    struct err e = {0};

    c->has_asked = true;
    if (!copy_check_find_server(q, c->data_dir))
        return;
    for (int rc = api_client_request(q, "/v1/scrub", BYTES_LIT("{}"), &e); rc == 0;
         rc = api_client_request(q, "/v1/scrub", BYTES_LIT(""), &e)) {
        struct value_array copies = api_client_array(q, &q->root, "copies");
        bool is_running = false;

        for (size_t i = 0; i < copies.n; i++)
            is_running = is_running || has_field(c, &copies.items[i], "state", "running");
        if (!is_running) {
            c->scrubbed = copies;
            return;
        }
        (void)usleep(POLL_US);
    }
}

// Returns like copy_check_run.
static int result_of_server(struct copy_check *c, const char *instance, struct err *e)
{
    if (!c->has_asked)
        ask_server(c);
    for (size_t i = 0; i < c->scrubbed.n; i++) {
        const struct value *copy = &c->scrubbed.items[i];

        if (has_field(c, copy, "instance", instance) && has_field(c, copy, "state", "sound"))
            return 0;
        if (has_field(c, copy, "instance", instance) && has_field(c, copy, "state", "damaged"))
            return err_set(e, LEAT_ECORRUPT, "%s", api_client_text(&c->client, copy, "why"));
    }
    return LEAT_EAGAIN;
}

int copy_check_run(struct copy_check *c, const char *instance, struct err *e)
{
    char *directory = heap_printf(PATH_JOB, c->data_dir, instance);
    bool is_replicated = replica_inspect(directory, NULL) != REPLICA_DIRECTORY_PLAIN;
    int scrubbed = is_replicated ? result_of_server(c, instance, e) : 0;
    int rc = scrubbed == LEAT_ECORRUPT ? scrubbed : replicated_directory_verify(directory, e);

    heap_free(directory);
    return rc == LEAT_EAGAIN ? scrubbed : rc;
}

void copy_check_deinit(struct copy_check *c)
{
    api_client_close(&c->client);
}
