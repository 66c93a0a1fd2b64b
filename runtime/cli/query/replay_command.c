// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/query/replay_command.h"

#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/interrupt_signal.h"
#include "runtime/cli/output.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/admin.h"

enum { INTERRUPT_S = 60 };

static int find_cluster(const void *arg, struct arena *arena, struct kafka_access *out,
                        struct err *e)
{
    const struct args *a = arg;
    struct admin admin;

    if (!args_has(a, "--brokers") && !args_has(a, "--settings") && !args_has(a, "--client-file") &&
        admin_read(endpoint_data(a), arena, &admin, NULL) != 0)
        return err_set(e, LEAT_EUSAGE,
                       "the job's records are on an external Kafka cluster, and no running server "
                       "knows its address: use --brokers or --settings");
    struct args given = *a;
    given.n_values = 0;
    for (size_t i = 0; i < a->n_values; i++) // do not pass --wait on to server discovery
        if (strcmp(a->values[i].option->name, "--wait") != 0)
            given.values[given.n_values++] = a->values[i];
    return client_access(&given, arena, out, e);
}

int replay_begin(struct replay_session *p, const struct args *a, const struct shard_range *shards,
                 struct err *e)
{
    struct replay_options o = {.data = endpoint_data(a),
                               .backup = args_get(a, "--backup", NULL),
                               .interrupted = interrupt_catch(INTERRUPT_S),
                               .show_progress = progress_bar(),
                               .find_cluster = find_cluster,
                               .arg = a};
    struct shard_range given;
    SCOPED(arena_deinit) struct arena arena = {0};

    interrupt_catch_hangup();
    int rc = shards != NULL ? 0 : shard_range_read(a, a->positional[0], &given, e);
    shards = shards != NULL ? shards : &given;
    *p = (struct replay_session){0};
    if (rc == 0)
        rc = shard_range_require_one(shards, "a replay", e);
    int64_t lag = rc == 0 ? shard_range_flush(shards) : 0;
    if (rc == 0)
        rc = replay_open(p, &o, shard_range_instance(shards, shards->first, &arena), e);
    if (rc == 0)
        replay_note_lag(p, lag);
    return rc;
}

void replay_end(struct replay_session *p)
{
    replay_close(p);
    interrupt_release();
}

int replay_events_init(struct event_list *l, const struct args *a, struct err *e)
{
    *l = (struct event_list){.json = args_has(a, "--json"), .limit = EVENT_LIST_LIMIT_DEFAULT};
    return args_int(a, "--limit", 1, INT32_MAX, &l->limit, e);
}

static void put_lines(const char *item, struct buf *out)
{
    for (const char *line = item, *end; (end = strchr(line, '\n')) != NULL; line = end + 1)
        wrap_append(out, stdout, line == item ? 0 : 4, "%.*s", (int)(end - line), line);
}

void replay_put_events(const struct event_list *l, struct buf *out)
{
    if (l->json) {
        event_list_put_json(l, out);
        return;
    }
    if (l->omitted > 0 && l->keeps_last)
        buf_printf(out, "(%lld earlier; --limit shows more)\n", (long long)l->omitted);
    for (size_t i = 0; i < l->n; i++)
        put_lines(l->items[i], out);
    if (l->omitted > 0 && !l->keeps_last)
        buf_printf(out, "(%lld more; --limit shows more)\n", (long long)l->omitted);
    if (l->n > 0)
        buf_append_byte(out, '\n');
}

void replay_put_text(const struct replay_session *p, FILE *f, struct buf *out)
{
    const char *text;

    for (enum replay_kind i = 0; i < REPLAY_KINDS; i++)
        for (size_t pos = 0; (text = replay_next_note(p, i, &pos)) != NULL;)
            wrap_append(out, f, 0, "%s%s", i == REPLAY_DOUBT ? "In doubt: " : "", text);
}

int replay_exit_code(const struct replay_session *p)
{
    return p->notes[REPLAY_DOUBT].n > 0 ? EXIT_DECIDE : EXIT_OK;
}

int replay_finish(struct replay_session *p, const struct args *a, const struct err *failure,
                  struct buf *answer)
{
    int code = replay_exit_code(p);

    replay_end(p);
    if (failure == NULL)
        output_page(a, buf_bytes(answer));
    buf_deinit(answer);
    return failure != NULL ? command_failed(a, failure) : code;
}
