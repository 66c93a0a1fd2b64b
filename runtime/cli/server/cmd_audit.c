// SPDX-License-Identifier: Apache-2.0
//
// leat audit: reads the audit topic as a Kafka consumer, and prints one line per record.
#include "runtime/auth/audit.h"
#include "runtime/browse/seek_position.h"
#include "runtime/cli/interrupt_signal.h"
#include "runtime/cli/kafka_client_access.h"
#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/client/kafka/client.h"
#include "runtime/record/json_get.h"

enum { POLL_MS = 100, SILENT_MS_MAX = 30000, INTERRUPTED_S = 3 };

static const char *const verdicts[] = {"denied", "login_failed", "changed", "lost", NULL};

struct reader {
    const struct args *args;
    const char *principal, *verdict; // the filters, or NULL
    int64_t since_ms;                // the time of the first record; 0: no limit
    bool follow;
    const atomic_bool *stop;
    struct kafka_client *client;
    struct arena names; // the strings above, and those of the client
    struct arena arena; // the memory of one record
};

static int read_options(struct reader *r, struct err *e)
{
    const char *user = args_get(r->args, "--user", NULL),
               *since = args_get(r->args, "--since", NULL);

    r->follow = args_has(r->args, "--follow");
    r->verdict = args_get(r->args, "--verdict", NULL);
    if (user != NULL)
        r->principal = strchr(user, ':') != NULL ? user : arena_printf(&r->names, "User:%s", user);
    if (r->verdict != NULL && args_choice("--verdict", r->verdict, verdicts, e) < 0)
        return LEAT_EUSAGE;
    if (since != NULL && !seek_parse_time(since, clock_wall_ms(clock_system()), &r->since_ms))
        return err_set(e, LEAT_EUSAGE, "--since expects " SEEK_TIMES ", not \"%s\"", since);
    return 0;
}

static void print_line(const struct value *record, struct arena *a)
{
    static const struct {
        const char *field, *before, *after;
    } parts[] = {{"principal", "  ", ""},     {"address", "  from ", ""}, {"operation", "  ", ""},
                 {"resource_type", "  ", ""}, {"resource", " ", ""},      {"detail", "  (", ")"},
                 {"reason", "  reason: ", ""}};
    int64_t count = json_get_int(record, "count", 1, a);
    SCOPED(buf_deinit) struct buf line = BUF_EMPTY;

    buf_printf(&line, "%s  %-12s", json_get_text(record, "time", "", a),
               json_get_text(record, "verdict", "", a));
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        const char *text = json_get_text(record, parts[i].field, "", a);

        if (text[0] != 0)
            buf_printf(&line, "%s%s%s", parts[i].before, text, parts[i].after);
    }
    if (count > 1)
        buf_printf(&line, "  %lld times", (long long)count);
    terminal_printf(stdout, "%s\n", buf_cstr(&line));
}

static bool has(struct reader *r, const struct value *record, const char *field, const char *wanted)
{
    return wanted == NULL || strcmp(json_get_text(record, field, "", &r->arena), wanted) == 0;
}

static void print_record(struct reader *r, const struct kafka_message *m)
{
    struct value record;

    if (value_decode(FORMAT_JSON, m->value, &r->arena, &record, NULL) != 0) {
        fprintf(stderr, "leat audit: the record at offset %lld is not JSON\n",
                (long long)m->offset);
        return;
    }
    if (m->timestamp < r->since_ms || !has(r, &record, "principal", r->principal) ||
        !has(r, &record, "verdict", r->verdict))
        return;
    if (args_has(r->args, "--json")) {
        terminal_write(stdout, m->value);
        putchar('\n');
    } else {
        print_line(&record, &r->arena);
    }
}

// Connects, and finds the offsets to read.
static int find_range(struct reader *r, int64_t *start, int64_t *end, struct err *e)
{
    struct kafka_options o = {.role = KAFKA_CONSUMER, .stop = r->stop};
    struct kafka_topic *t;
    size_t n;

    TRY(client_access(r->args, &r->names, &o.access, e));
    TRY(kafka_open(&r->client, &o, e));
    int rc = kafka_topics(r->client, AUDIT_TOPIC, &r->names, &t, &n, e);
    if (rc == LEAT_ENOTFOUND || (rc == 0 && t->n_partitions != 1))
        return err_set(e, LEAT_ENOTFOUND,
                       "there is no audit topic, or no permission to read it: only a server with "
                       "`auth` writes " AUDIT_TOPIC
                       ", and with an external cluster it uses its log");
    if (rc != 0)
        return rc;
    if (t->end[0] < 0)
        return err_set(e, LEAT_ECONNECT,
                       "cannot get the offsets of " AUDIT_TOPIC
                       ": check `leat status` and the server's log");
    *end = t->end[0];
    *start = r->follow ? *end : t->start[0];
    return r->since_ms != 0 ? kafka_offsets_at(r->client, t, r->since_ms, start, e) : 0;
}

static int print_range(struct reader *r, int64_t next, int64_t end, struct err *e)
{
    struct kafka_message m;
    int64_t silent_ms = 0;

    kafka_add(r->client, AUDIT_TOPIC, 0, next);
    int rc = kafka_assign(r->client, e);
    while (rc >= 0 && (r->follow || next < end) && !atomic_load(r->stop) && !ferror(stdout)) {
        arena_reset(&r->arena);
        rc = kafka_consume(r->client, POLL_MS, &r->arena, &m, e);
        silent_ms = rc == KAFKA_NOTHING && !r->follow ? silent_ms + POLL_MS : 0;
        if (silent_ms > SILENT_MS_MAX)
            return err_set(
                e, LEAT_ECONNECT,
                "the server has more records but sends none: check `leat status`, and try again");
        if (rc == KAFKA_MESSAGE)
            print_record(r, &m);
        else
            fflush(stdout);
        if (rc == KAFKA_MESSAGE || rc == KAFKA_END)
            next = rc == KAFKA_END ? end : m.offset + 1;
    }
    return rc < 0 ? rc : 0;
}

static int audit_run(struct args *a)
{
    struct reader r = {.args = a, .stop = interrupt_catch(INTERRUPTED_S)};
    int64_t start = 0, end = 0;
    struct err e = {0};
    int rc = read_options(&r, &e);

    if (rc == 0)
        rc = find_range(&r, &start, &end, &e);
    if (rc == 0)
        rc = print_range(&r, start, end, &e);
    kafka_close(r.client);
    arena_deinit(&r.arena);
    arena_deinit(&r.names);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_audit = {
    .name = "audit",
    .arguments = "",
    .summary = "print failed logins, denied requests and changes",
    .details = "Prints the topic " AUDIT_TOPIC
               ", which a server with `auth` writes, oldest record first. It needs the permission "
               "to read that topic. With --json each line is the stored record.\n\n"
               "A record has these fields, with null where one does not apply: time (UTC, of the "
               "last event), count (of events), verdict, via (kafka, http, registry, or server for "
               "a start, a signal or the end of a purge), principal, address, operation (Login, "
               "the missing permission, or the API or route of a change), resource_type, resource, "
               "detail (the login's mechanism, the denied API or route, or what has changed) and "
               "reason (as the caller gave it). A failed login has a principal only if that user "
               "exists, since an unknown name may be a password.",
    .examples = "  leat audit --since -1h\n"
                "  leat audit --user billing --verdict denied\n"
                "  leat audit -f --json",
    .max_positional = 0,
    .options = {{"--user", 'u', "NAME", "print only records of this user or principal"},
                {"--verdict", 0, "VERDICT", "print only denied, login_failed, changed or lost"},
                {"--since", 0, "TIME", "begin at this time: 2026-01-01T12:00Z, 12:00 or -1h"},
                {"--follow", 'f', NULL, "wait for new records; without --since, begin at the end"},
                {"--brokers", 'b', "HOST:PORT",
                 "the server (127.0.0.1:9092, or that of the data directory)"},
                CLIENT_ACCESS_OPTIONS,
                DATA_OPTION},
    .run = audit_run,
};
