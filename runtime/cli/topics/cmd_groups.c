// SPDX-License-Identifier: Apache-2.0
//
// leat groups: shows and resets consumer groups through their HTTP routes. A reset is always
// requested as a dry run first, and then with the resulting offsets, so that exactly what was shown
// is applied.
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/route_verb.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/base/array.h"
#include "runtime/base/number.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

static int list(struct api_client *q, struct err *e)
{
    static const char *const columns[] = {"group",  "state",    "members[]", "lag",
                                          "lag_ms", "topics[]", NULL};
    struct api_call call = {&route_groups, .query = "limit=1000"};
    struct value_array all = {0};
    struct value rows = {.type = VALUE_ARRAY, .array = &all};
    size_t cap = 0;
    int rc = 0;

    while (call.query != NULL && (rc = api_client_call(q, call, e)) == 0) {
        struct value_array items = api_client_array(q, &q->root, "items");
        struct bytes next = json_get_bytes(&q->root, "next", &q->arena);

        for (size_t i = 0; i < items.n; i++)
            ARRAY_PUSH(all.items, all.n, cap, items.items[i]);
        call.query = next.n > 0 ? api_client_path(q, "limit=1000&after=", next, "") : NULL;
    }
    if (rc == 0 && all.n == 0 && output_format(q->args) == TABLE_ALIGNED)
        puts("no group has committed offsets; jobs are not groups, and `leat status` shows them");
    else if (rc == 0)
        json_rows_print(q->args, rows, rows, columns);
    heap_free(all.items);
    return rc;
}

static int show(struct api_client *q, struct err *e)
{
    static const char *const columns[] = {"topic",  "partition", "committed", "end",          "lag",
                                          "lag_ms", "client",    "host",      "committed_at", NULL};
    const char *name = q->args->positional[q->args->n_positional - 1];

    TRY(api_client_call(q, (struct api_call){&route_group, .name = name}, e));
    size_t n = api_client_array(q, &q->root, "members").n;
    struct bytes state = json_get_bytes(&q->root, "state", &q->arena);

    if (output_format(q->args) == TABLE_ALIGNED)
        terminal_printf(stdout, "%s: %.*s, %zu member%s\n", name, BYTES_FMT(state), n,
                        n == 1 ? "" : "s");
    json_rows_print(q->args, q->root, json_get(&q->root, "partitions", &q->arena), columns);
    return 0;
}

// --- reset ---

// Appends one element of an offset reset request. Partition -1 means all. `to` may be NULL.
static void put_selector(struct bytes topic, int64_t partition, const char *to, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_bytes(out, "topic", topic);
    if (partition >= 0)
        json_put_int(out, "partition", partition);
    if (to != NULL)
        json_put_text(out, "to", to);
    json_put_close(out, '}');
}

// Parses a --topic value, "orders" or "orders:0,2", and appends its partitions to the request.
static int put_topic(const char *text, struct buf *out, struct err *e)
{
    struct bytes topic = bytes_of(text, strcspn(text, ":"));
    int64_t partition;

    if (text[topic.n] == 0)
        put_selector(topic, -1, NULL, out);
    for (const char *p = text + topic.n; *p++ != 0; p += strcspn(p, ",")) {
        if (number_parse_int(bytes_of(p, strcspn(p, ",")), &partition) != 0 || partition < 0)
            return err_set(e, LEAT_EUSAGE, "--topic expects TOPIC or TOPIC:0,2, not \"%s\"", text);
        put_selector(topic, partition, NULL, out);
    }
    return 0;
}

// Closes the request's object, and sends it.
static int send_reset(struct api_client *q, struct buf *body, struct err *e)
{
    json_put_close(body, '}');
    return api_client_call(
        q, (struct api_call){&route_group_reset, q->args->positional[1], .body = buf_bytes(body)},
        e);
}

static int preview(struct api_client *q, struct err *e)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    const char *text;

    json_put_open(&body, NULL, '{');
    json_put_bool(&body, "dry_run", true);
    json_put_text(&body, "to", args_get(q->args, "--to", NULL));
    if (args_has(q->args, "--topic")) {
        json_put_open(&body, "partitions", '[');
        for (size_t i = 0; (text = args_nth(q->args, "--topic", i)) != NULL; i++)
            TRY(put_topic(text, &body, e));
        json_put_close(&body, ']');
    }
    return send_reset(q, &body, e);
}

static int apply_reset(struct api_client *q, struct err *e)
{
    struct value_array moves = api_client_array(q, &q->root, "partitions");
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    char to[NUMBER_TEXT_SIZE];

    json_put_open(&body, NULL, '{');
    json_put_open(&body, "partitions", '[');
    for (const struct value *m = moves.items; m < moves.items + moves.n; m++) {
        number_format_int(json_get_int(m, "new", 0, &q->arena), to);
        put_selector(json_get_bytes(m, "topic", &q->arena),
                     json_get_int(m, "partition", 0, &q->arena), to, &body);
    }
    json_put_close(&body, ']');
    return send_reset(q, &body, e);
}

static const char *effect_of(struct api_client *q)
{
    struct value_array moves = api_client_array(q, &q->root, "partitions");
    long long again = 0, skipped = 0;

    for (size_t i = 0; i < moves.n; i++) {
        again += json_get_int(&moves.items[i], "again", 0, &q->arena);
        skipped += json_get_int(&moves.items[i], "skipped", 0, &q->arena);
    }
    return arena_printf(&q->arena, "read %lld record%s again and skip %lld", again,
                        again == 1 ? "" : "s", skipped);
}

static int reset(struct api_client *q, struct err *e)
{
    static const char *const columns[] = {"topic", "partition", "old", "new",
                                          "again", "skipped",   NULL};
    const char *name = q->args->positional[1];
    bool dry = args_has(q->args, "--dry-run");

    TRY(preview(q, e));
    if (!dry && output_is_interactive())
        TRY(output_confirm(q->args, e, "makes %s %s", name, effect_of(q)));
    if (!dry)
        TRY(apply_reset(q, e));
    json_rows_print(q->args, q->root, json_get(&q->root, "partitions", &q->arena), columns);
    if (output_format(q->args) == TABLE_ALIGNED)
        terminal_printf(stdout, "%s %s %s%s\n", name, dry ? "would" : "will", effect_of(q),
                        dry ? "; nothing was changed" : "");
    if (api_client_array(q, &q->root, "members").n > 0)
        fputs("the group has members; stop them before the reset\n", stderr);
    return 0;
}

static const struct verb verbs[] = {
    {"list", ROUTE_VERB(.run = list),
     .surplus = "takes no name; `leat groups show GROUP` shows one group"},
    {"show", ROUTE_VERB(.run = show), 1, 1, .missing = "needs the name of a group"},
    {"reset", ROUTE_VERB(.run = reset), 1, 1, "needs the name of a group",
     .options = "--to --topic --dry-run --yes"},
    {.action = ROUTE_VERB(.run = show)}, // `leat groups X` shows group X
};

static int groups_run(struct args *a)
{
    const char *const names[] = {verbs[0].name, verbs[1].name, verbs[2].name, NULL};
    const struct route_verb *v = a->acts_as->action;
    struct err e = {0};

    if (a->n_positional == 2 && args_choice("groups", a->positional[0], names, &e) < 0)
        return command_failed(a, &e);
    if (v->run == reset && !args_has(a, "--to"))
        return usage_error(a, "reset needs --to WHERE");
    return route_verb_command(a);
}

const struct command command_groups = {
    .name = "groups",
    .arguments = "[list | show GROUP | reset GROUP]",
    .summary = "show the lag of consumer groups, and reset their offsets",
    .details =
        "The lag is the number of offsets that a group has not committed. The time lag (`behind`) "
        "is the age of the first of those records.\n\n"
        "reset moves the offsets of a group that has no members: to oldest, newest, an offset, a "
        "time (2026-01-01T12:00Z, 12:00 for today in UTC, -1h for an hour ago), by -N or +N "
        "offsets, or with group:NAME to another group's offsets. On a terminal it asks for "
        "confirmation. The command needs a server with the embedded broker.\n\n"
        "newest stops at the start of an open transaction, and a time selects the first record "
        "that is not older. A target outside a partition is moved to its start or end, but an "
        "offset a billion or more beyond the end is rejected as a probable timestamp. If a "
        "partition is given twice, the last target applies. The reported numbers of records count "
        "offsets, so they include transaction markers, and aborted and compacted records.",
    .examples = "  leat groups\n"
                "  leat groups show billing\n"
                "  leat groups reset billing --to -1h --dry-run\n"
                "  leat groups reset billing --to +1 --topic orders:3",
    .max_positional = 2,
    .options = {{"--to", 0, "WHERE", "reset: where the group resumes reading"},
                {"--topic", 't', "TOPIC",
                 "reset: only this topic, or with TOPIC:0,2 these partitions; repeatable"},
                {"--dry-run", 0, NULL, "reset: only show what would happen"},
                YES_OPTION,
                SERVER_OPTIONS,
                FORMAT_OPTIONS},
    .verbs = verbs,
    .lenient = "--yes",
    .run = groups_run,
};
