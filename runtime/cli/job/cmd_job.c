// SPDX-License-Identifier: Apache-2.0
//
// leat job and leat try: each calls one HTTP route of a running server and formats the response.
#include "runtime/cli/output.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/base/number.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"

// Calls a route for the command's job and shard, prints the response, and returns the exit code.
static int call_route(const struct args *a, const struct http_route *route, struct bytes body,
                      void (*print)(struct api_client *r))
{
    SCOPED(api_client_close) struct api_client r = {0};
    struct api_call call = {route, a->positional[0], .body = body};
    struct err e = {0};

    if (api_client_open(&r, a, &e) != 0)
        return command_failed(a, &e);
    if (args_has(a, "--shard"))
        call.query = api_client_path(&r, "shard=", bytes_str(args_get(a, "--shard", "")), "");
    if (api_client_call(&r, call, &e) != 0)
        return command_failed(a, &e);
    if (args_has(a, "--json"))
        terminal_printf(stdout, "%.*s\n", BYTES_FMT(r.json));
    else
        print(&r);
    return EXIT_OK;
}

// --- leat job ---

static const struct part {
    const char *option;
    const struct http_route *route;
    const char *list;
    const char *columns[9];
} parts[] = {
    {"--late",
     &route_job_late,
     "items",
     {"topic", "partition", "offset", "time", "watermark", "outcome", "key", "value"}},
    {"--steps", &route_job_steps, "items", {"id", "at", "records", "micros", "offsets"}},
    {"--times",
     &route_job,
     "inputs",
     {"topic", "partition", "next", "watermark", "idle", "last_time"}},
    {"--changes", &route_job_changes, "taken_up", {"at", "class", "what", "name", "sign", "text"}},
    {"--source", &route_job_source, NULL, {NULL}},
    {NULL,
     &route_job,
     "operators",
     {"what", "records", "dropped", "skipped", "late", "parked", "rows", "ns"}},
};

static const struct part *part_from(const struct args *a, const struct part *p)
{
    while (p->option != NULL && !args_has(a, p->option))
        p++;
    return p;
}

static void print_part(struct api_client *r)
{
    const struct part *p = part_from(r->args, parts);

    if (p->list != NULL)
        json_rows_print(r->args, r->root, json_get(&r->root, p->list, &r->arena), p->columns);
    else
        terminal_write(stdout, bytes_str(api_client_text(r, &r->root, "text")));
}

static int job_run(struct args *a)
{
    const struct part *p = part_from(a, parts);

    if (p->option != NULL && part_from(a, p + 1)->option != NULL)
        return usage_error(a, "give %s or %s, not both", p->option, part_from(a, p + 1)->option);
    if (p->list == NULL)
        args_ignore(a, "--format");
    return call_route(a, p->route, BYTES_NULL, print_part);
}

const struct command command_job = {
    .name = "job",
    .arguments = "JOB",
    .summary = "show what each operator of a running job does and costs",
    .details = "Shows for each operator: the records that it has received, dropped or skipped "
               "since the job started; its late and parked records; the rows that it stores, "
               "counted up to 10000; and an estimate of its total time in nanoseconds. The time "
               "is measured on about one record in a thousand.",
    .examples = "  leat job orders\n"
                "  leat job orders --late",
    .min_positional = 1,
    .max_positional = 1,
    .options = {{"--late", 0, NULL, "list the last late records instead"},
                {"--steps", 0, NULL, "list the last steps"},
                {"--times", 0, NULL, "list the event time of each input partition"},
                {"--changes", 0, NULL, "list the changes that were applied to the job"},
                {"--source", 0, NULL, "print the source code of the running job"},
                {"--shard", 0, "N", "the shard to show, which a job with shards requires"},
                SERVER_OPTIONS,
                FORMAT_OPTIONS},
    .run = job_run,
};

// --- leat try ---

static void append_trace(struct api_client *r, struct buf *out)
{
    struct value_array operators = api_client_array(r, &r->root, "operators");

    buf_append_str(out, operators.n > 0 ? "\n" : "");
    for (size_t i = 0; i < operators.n; i++) {
        const struct value *op = &operators.items[i];
        struct value_array results = api_client_array(r, op, "results");

        wrap_append(out, stdout, 2, "line %s, %s: %s", api_client_text(r, op, "line"),
                    api_client_text(r, op, "what"), api_client_text(r, op, "does"));
        for (const struct value *x = results.items; x < results.items + results.n; x++) {
            const char *key = api_client_text(r, x, "key");

            if (i == 0 || *api_client_text(r, x, "port") == 0 || args_has(r->args, "--verbose"))
                wrap_append(out, stdout, 6, "%s%s%s", key, *key != 0 ? " " : "",
                            api_client_text(r, x, "value"));
        }
    }
}

static void print_diagnosis(struct api_client *r)
{
    static const char *const others[][2] = {{"past", "Recorded"}, {"now", "If it arrived now"}};
    struct value answer = json_get(&r->root, "answer", &r->arena);
    bool known = json_get_flag(&r->root, "known", &r->arena);
    const char *sentence = api_client_text(r, &answer, "sentence"), *job = r->args->positional[0];
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    wrap_append(&out, stdout, 0, "%s (%s): %s", api_client_text(r, &answer, "code"),
                known ? "recorded" : "with the current state", sentence);
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        struct value diagnosis = json_get(&r->root, others[i][0], &r->arena);
        const char *other = api_client_text(r, &diagnosis, "sentence");

        if (strstr(sentence, other) == NULL)
            wrap_append(&out, stdout, 0, "%s: %s", others[i][1], other);
    }
    if (*api_client_text(r, &r->root, "remark") != 0)
        wrap_append(&out, stdout, 0, "%s", api_client_text(r, &r->root, "remark"));
    if (*api_client_text(r, &answer, "parked") != 0)
        wrap_append(&out, stdout, 0, "Next: leat dlq show %s %s", job,
                    api_client_text(r, &answer, "parked"));
    if (strcmp(api_client_text(r, &answer, "code"), "not-reloaded") == 0)
        wrap_append(&out, stdout, 0, "Next: leat reload %s", job);
    append_trace(r, &out);
    fputs(buf_cstr(&out), stdout);
}

// Parses TOPIC:PARTITION@OFFSET into fields of the JSON body. Returns false if it is malformed.
// Also accepts TOPIC/PARTITION@OFFSET, which `leat dlq list` prints.
static bool put_position(const char *position, struct buf *body)
{
    const char *colon = strrchr(position, ':'), *at = strrchr(position, '@');
    int64_t partition, offset;

    if (colon == NULL)
        colon = strrchr(position, '/');
    if (colon == NULL || at == NULL || at < colon ||
        number_parse_int(bytes_of(colon + 1, (size_t)(at - colon - 1)), &partition) != 0 ||
        number_parse_int(bytes_str(at + 1), &offset) != 0)
        return false;
    json_put_bytes(body, "topic", bytes_of(position, (size_t)(colon - position)));
    json_put_int(body, "partition", partition);
    json_put_int(body, "offset", offset);
    return true;
}

static bool put_typed(const struct args *a, struct buf *body)
{
    const char *header;

    json_put_text(body, "topic", a->positional[1]);
    json_put_text(body, "value", a->n_positional > 2 ? a->positional[2] : NULL);
    json_put_text(body, "key", args_get(a, "--key", NULL));
    json_put_text(body, "timestamp", args_get(a, "--timestamp", NULL));
    json_put_open(body, "headers", '{');
    for (size_t i = 0; (header = args_nth(a, "--header", i)) != NULL; i++) {
        size_t n = strcspn(header, "=");

        if (header[n] == 0)
            return false;
        json_put_bytes(body, NULL, bytes_of(header, n));
        buf_append_byte(body, ':');
        json_write_text(bytes_str(header + n + 1), body);
    }
    json_put_close(body, '}');
    return true;
}

static int try_run(struct args *a)
{
    bool typed = a->n_positional > 2 || args_has(a, "--key");
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;

    if (typed ? strchr(a->positional[1], '@') != NULL
              : args_has(a, "--header") || args_has(a, "--timestamp"))
        return usage_error(
            a,
            "a stored record cannot be modified: give only its position, or a topic and a value");
    json_put_open(&body, NULL, '{');
    json_put_text(&body, "expect", args_get(a, "--expect", NULL));
    if (!(typed ? put_typed(a, &body) : put_position(a->positional[1], &body)))
        return usage_error(
            a, "%s",
            typed ? "--header expects NAME=VALUE"
                  : "give a position such as shop.events:0@1830, or a topic and a value");
    json_put_close(&body, '}');
    return call_route(a, &route_job_try, buf_bytes(&body), print_diagnosis);
}

const struct command command_try = {
    .name = "try",
    .arguments = "JOB TOPIC [VALUE]",
    .summary = "explain why a record had no effect, or what it would do",
    .details =
        "Runs one record through a running job, with the job's real tables and state, and rolls "
        "everything back. Nothing is published. Give a value, or write the topic as "
        "TOPIC:PARTITION@OFFSET for a stored record. In that case the result also shows what was "
        "recorded: whether the job has read the record, parked it or found it late.\n\n"
        "If the record takes several branches, the verdict is that of the most informative one, "
        "and the others are listed with it. A dry run cannot tell which of two duplicates was "
        "dropped, and a deletion that succeeded finds no row the second time. The record may also "
        "be on an external cluster.",
    .examples = "  leat try orders shop.events:0@1830\n"
                "  leat try orders shop.events:0@1830 --expect o1\n"
                "  leat try orders shop.events '{\"type\": \"Paid\", \"id\": \"o1\"}' -k o1",
    .min_positional = 2,
    .max_positional = 3,
    .options = {{"--key", 'k', "KEY", "the record's key; alone, it is a tombstone"},
                {"--header", 'H', "NAME=VALUE", "a header of the record; repeatable"},
                {"--timestamp", 0, "TIME", "the record's timestamp (now)"},
                {"--expect", 0, "KEY", "the key of the row that the record should write"},
                {"--verbose", 'v', NULL, "show the values between the operators too"},
                {"--shard", 0, "N", "the shard, if neither key nor partition selects one"},
                SERVER_OPTIONS},
    .run = try_run,
};
