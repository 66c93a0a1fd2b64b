// SPDX-License-Identifier: Apache-2.0
//
// leat status: what a running server is doing, asked over HTTP.
#include <stdio.h>

#include "runtime/app/admin.h"
#include "runtime/app/cli/locate.h"
#include "runtime/app/commands.h"
#include "runtime/app/http_get.h"
#include "runtime/app/terminal.h"
#include "runtime/record/value.h"

static struct bytes text_of(const struct value *object, const char *name, struct arena *a)
{
    struct value v = VALUE_OF_MISSING;

    if (value_member(object, bytes_str(name), a, &v, NULL) != 0 || v.type != VALUE_TEXT)
        return BYTES_LIT("");
    return v.s;
}

static void number_cell(struct table_print *t, const struct value *object, const char *name,
                        struct arena *a)
{
    struct value v = VALUE_OF_MISSING;
    char text[32] = "";

    if (value_member(object, bytes_str(name), a, &v, NULL) == 0 && v.type == VALUE_INT)
        snprintf(text, sizeof text, "%lld", (long long)v.i);
    table_print_cell(t, bytes_str(text), true);
}

static void job_row(struct table_print *t, const struct value *job, struct arena *a)
{
    static const char *const numbers[] = {"version", "records_in", "records_out",
                                          "lag",     "parked",     "late"};

    table_print_cell(t, text_of(job, "job", a), false);
    table_print_cell(t, text_of(job, "state", a), false);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        number_cell(t, job, numbers[i], a);
    table_print_cell(t, text_of(job, "watermark", a), false);
}

// Prints nothing when there is no reason.
static void print_reason(const char *mark, struct bytes subject, const char *label,
                         struct bytes why)
{
    struct buf lines = BUF_EMPTY;

    if (why.n == 0)
        return;
    wrap_append(&lines, stdout, 1, "%s %.*s: %s%.*s", mark, BYTES_FMT(subject), label,
                BYTES_FMT(why));
    printf("\n%s", buf_cstr(&lines));
    buf_deinit(&lines);
}

static void print_reasons(const struct value *jobs, struct arena *a)
{
    struct bytes name;
    struct value_iter it;
    struct value job;

    value_iter_init(&it, jobs, a);
    while (value_iter_next(&it, &name, &job, NULL) == 1) {
        struct bytes subject = text_of(&job, "job", a);

        print_reason("!", subject, "", text_of(&job, "why", a));
        print_reason("!", subject, "not reloaded: ", text_of(&job, "note", a));
        print_reason("!", subject, "", text_of(&job, "compacted_why", a));
        print_reason("- held:", subject, "", text_of(&job, "held_why", a));
        print_reason("- late:", subject, "", text_of(&job, "late_why", a));
        print_reason("- time:", subject, "", text_of(&job, "time_why", a));
    }
}

static void print_storage(const struct value *status, struct arena *a)
{
    struct value storage;

    if (value_member(status, BYTES_LIT("storage"), a, &storage, NULL) == 0)
        print_reason("! storage", text_of(&storage, "state", a), "", text_of(&storage, "why", a));
}

static void print_compaction(const struct value *status, struct arena *a)
{
    struct value compaction, notes, note;
    struct value_iter it;
    struct bytes name;

    if (value_member(status, BYTES_LIT("compaction"), a, &compaction, NULL) != 0 ||
        value_member(&compaction, BYTES_LIT("notes"), a, &notes, NULL) != 0 ||
        notes.type == VALUE_MISSING)
        return;
    value_iter_init(&it, &notes, a);
    while (value_iter_next(&it, &name, &note, NULL) == 1 && note.type == VALUE_TEXT)
        print_reason("-", BYTES_LIT("storage"), "", note.s);
}

// Prints the line of an external cluster, if the server has one, and returns its object.
static struct value print_cluster(const struct value *status, struct arena *a)
{
    struct value cluster, brokers;

    if (value_member(status, BYTES_LIT("cluster"), a, &cluster, NULL) != 0 ||
        value_member(&cluster, BYTES_LIT("brokers"), a, &brokers, NULL) != 0 ||
        brokers.type != VALUE_INT)
        return VALUE_OF_MISSING;
    if (brokers.i == 0)
        fputs("cluster has not answered yet", stdout);
    else
        terminal_printf(stdout, "cluster %.*s  %lld broker%s",
                        BYTES_FMT(text_of(status, "cluster_id", a)), (long long)brokers.i,
                        brokers.i == 1 ? "" : "s");
    terminal_printf(
        stdout, "  prefix %.*s  %.*s  librdkafka %.*s\n", BYTES_FMT(text_of(&cluster, "prefix", a)),
        BYTES_FMT(text_of(&cluster, "delivery", a)), BYTES_FMT(text_of(&cluster, "library", a)));
    return cluster;
}

static int print_status(struct bytes body, struct arena *a, struct err *e)
{
    static const char *const columns[] = {"job", "state",  "version", "in",       "out",
                                          "lag", "parked", "late",    "watermark"};
    struct value status, cluster, jobs, job;
    struct table_print *t;
    struct bytes name;
    struct value_iter it;
    int rc = value_decode(FORMAT_JSON, body, a, &status, e);

    if (rc == 0)
        rc = value_member(&status, BYTES_LIT("jobs"), a, &jobs, e);
    if (rc != 0)
        return rc;
    terminal_printf(
        stdout, "leat %.*s  kafka %.*s  http %.*s\n", BYTES_FMT(text_of(&status, "version", a)),
        BYTES_FMT(text_of(&status, "kafka", a)), BYTES_FMT(text_of(&status, "http", a)));
    cluster = print_cluster(&status, a);
    putchar('\n');
    t = table_print_new(columns, ARRAY_LEN(columns));
    value_iter_init(&it, &jobs, a);
    while ((rc = value_iter_next(&it, &name, &job, e)) == 1)
        job_row(t, &job, a);
    table_print_end(t, stdout);
    print_storage(&status, a);
    print_compaction(&status, a);
    print_reason("!", BYTES_LIT("cluster"), "", text_of(&cluster, "why", a));
    print_reasons(&jobs, a);
    print_reason("-", BYTES_LIT("cluster"), "", text_of(&cluster, "lacks", a));
    return rc;
}

static int status_run(struct args *a)
{
    struct buf body = BUF_EMPTY;
    struct err e = {0};
    struct arena arena;
    struct located at;
    int status = 0, rc;

    arena_init(&arena);
    rc = locate_http(a, &arena, &at, &e);
    if (rc == 0)
        rc = http_get(at.address, "/status", 5000, &status, &body, &e);
    if (rc == 0 && status != 200)
        rc = err_set(&e, LEAT_EIO, "the server answered %d: %s", status, buf_cstr(&body));
    if (rc == 0 && args_has(a, "--json"))
        terminal_write(stdout, buf_bytes(&body));
    else if (rc == 0)
        rc = print_status(buf_bytes(&body), &arena, &e);
    buf_deinit(&body);
    arena_deinit(&arena);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_status = {
    .name = "status",
    .arguments = "",
    .summary = "show what a running server and its jobs are doing",
    .examples = "  leat status\n"
                "  leat status --json | jq '.jobs[] | select(.state != \"running\")'",
    .max_positional = 0,
    .options = {SERVER_OPTIONS},
    .run = status_run,
};
