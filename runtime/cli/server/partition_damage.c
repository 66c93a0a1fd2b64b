// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/server/partition_damage.h"

#include "runtime/cli/server/copy_check.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_put.h"

void partition_damage_report(const char *data_dir, const char *topic, int32_t partition)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    SCOPED(api_client_close) struct api_client q = {0};
    struct err e = {0};

    json_put_open(&body, NULL, '{');
    json_put_text(&body, "topic", topic);
    json_put_int(&body, "partition", partition);
    json_put_close(&body, '}');
    if (copy_check_find_server(&q, data_dir) &&
        api_client_request(&q, "/v1/scrub", buf_bytes(&body), &e) != 0)
        terminal_warning(CODE("operation-failed"),
                         "cannot tell the server about the damage in %s/%d: %s", topic, partition,
                         e.text);
}

// Returns why the server's status in `q` shows damage, or NULL.
static const char *damage_in_status(struct api_client *q)
{
    struct value storage = json_get(&q->root, "storage", &q->arena);
    const char *state = api_client_text(q, &storage, "state");
    struct value_array problems = api_client_array(q, &q->root, "problems");

    if (strcmp(state, "damaged") == 0 || strcmp(state, "failed") == 0)
        return api_client_text(q, &storage, "why");
    // A full disk hides the other states. Otherwise the problem may be that of another node.
    for (size_t i = 0; strcmp(state, "full") == 0 && i < problems.n; i++)
        if (strcmp(api_client_text(q, &problems.items[i], "code"), "partition-damaged") == 0)
            return api_client_text(q, &problems.items[i], "sentence");
    return NULL;
}

void partition_damage_print_warning(const char *why)
{
    terminal_warning(CODE("backup-maybe-damaged"),
                     "the backup may contain a damaged partition, so older backups are kept: %s. "
                     "See `leat docs partition-damaged`",
                     why);
}

bool partition_damage_warn(const char *data_dir)
{
    SCOPED(api_client_close) struct api_client q = {0};
    struct err e = {0};
    bool has_status = copy_check_find_server(&q, data_dir) &&
                      api_client_request(&q, "/v1/status", BYTES_LIT(""), &e) == 0;
    const char *why = has_status ? damage_in_status(&q) : NULL;
    bool is_damaged = why != NULL;

    if (is_damaged)
        partition_damage_print_warning(why);
    return is_damaged;
}
