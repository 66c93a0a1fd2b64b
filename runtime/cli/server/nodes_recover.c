// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/server/nodes_recover.h"

#include <stdio.h>

#include "runtime/base/datetime.h"
#include "runtime/cli/access/access_client.h"
#include "runtime/cli/output.h"
#include "runtime/cluster/forced_recovery.h"
#include "runtime/record/json_put.h"

static void print_json(const struct recovery_survey *s, bool is_recovered)
{
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;

    json_put_open(&json, NULL, '{');
    json_put_text(&json, "cluster_id", s->cluster_id);
    json_put_int(&json, "node", s->node);
    json_put_int(&json, "epoch", s->epoch);
    json_put_int(&json, "log_index", s->log_index);
    json_put_bool(&json, "in_sync", s->is_in_sync);
    json_put_bool(&json, "refused", s->is_refused);
    json_put_time(&json, "left_in_sync_set", s->left_set_ms != 0 ? s->left_set_ms : INT64_MIN);
    json_put_time(&json, "last_written", s->written_ms != 0 ? s->written_ms : INT64_MIN);
    json_put_int(&json, "topics", s->n_topics);
    json_put_int(&json, "partitions", s->n_partitions);
    json_put_int(&json, "topic_bytes", s->topic_bytes);
    json_put_int(&json, "jobs", s->n_jobs);
    json_put_bool(&json, "recovered", is_recovered);
    json_put_close(&json, '}');
    puts(buf_cstr(&json));
}

static void print_survey(const char *dir, const struct recovery_survey *s)
{
    char left[DATETIME_TEXT_SIZE] = "", written[DATETIME_TEXT_SIZE] = "never";

    datetime_format(s->left_set_ms, left);
    if (s->written_ms != 0) {
        datetime_format(s->written_ms, written);
    }
    terminal_printf(stdout, "%s is node %d of the cluster %s.\n", dir, s->node, s->cluster_id);
    printf("  in sync       %s%s\n",
           s->is_in_sync         ? "yes, when it last heard from a leader"
           : s->left_set_ms != 0 ? "not since "
                                 : "never: it had not finished copying",
           !s->is_in_sync && s->left_set_ms != 0 ? left : "");
    printf("  last leader   epoch %d, metadata entry %lld\n", s->epoch, (long long)s->log_index);
    printf("  last record   %s\n", written);
    printf("  contents      topics: %lld, partitions: %lld, bytes: %lld, jobs: %lld\n",
           (long long)s->n_topics, (long long)s->n_partitions, (long long)s->topic_bytes,
           (long long)s->n_jobs);
    if (s->is_refused) {
        puts("  warning       the cluster has refused it, or a recovery was interrupted");
    }
    puts(
        "Recovery makes this node the whole cluster. Records that were acknowledged without it\n"
        "are lost, and the other nodes can only come back empty. Make sure that they are stopped.");
}

// Returns whether the operator has typed something.
static bool ask_for_id(char *answer, int size)
{
    fflush(stdout);
    fputs("To continue, type the id of the cluster: ", stderr);
    if (fgets(answer, size, stdin) == NULL) {
        return false;
    }
    answer[strcspn(answer, "\r\n")] = 0;
    return answer[0] != 0;
}

int nodes_recover_run(const struct args *a)
{
    const char *dir = endpoint_data(a), *confirmation = args_get(a, "--confirm", NULL);
    bool is_json = args_has(a, "--json");
    struct recovery_survey survey;
    struct err e = {0};
    char typed[256];

    if (access_become_owner(dir, &e) != 0 || forced_recovery_run(dir, NULL, &survey, &e) != 0) {
        return command_failed(a, &e);
    }
    if (!is_json) {
        print_survey(dir, &survey);
    }
    if (confirmation == NULL && !is_json && output_is_interactive() &&
        ask_for_id(typed, sizeof typed)) {
        confirmation = typed;
    }
    if (confirmation != NULL && forced_recovery_run(dir, confirmation, &survey, &e) != 0) {
        return command_failed(a, &e);
    }
    if (is_json) {
        print_json(&survey, confirmation != NULL);
    } else if (confirmation != NULL) {
        puts("Restart all clients: they may have cached schemas and offsets that are now lost.");
        puts("Recovered. Start this node as before, then the others with empty data directories.");
    } else {
        printf("Nothing was changed. To continue, add --confirm=%s\n", survey.cluster_id);
    }
    return confirmation != NULL ? EXIT_OK : EXIT_DECIDE;
}
