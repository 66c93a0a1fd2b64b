// SPDX-License-Identifier: Apache-2.0
//
// leat send: sends a command to an entity, and prints its result. It repeats the request under one
// idempotency key until there is a result, so the command takes effect at most once.
#include <poll.h>

#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/edited_text.h"
#include "runtime/base/number.h"
#include "runtime/base/uuid.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/output.h"
#include "runtime/plan/entities/command_record.h"
#include "runtime/record/json_put.h"

enum { ROUND_MS = 5000, RETRY_MS = 200 };

struct sending {
    struct api_client client;
    const char *key;
    int64_t timeout_ms;
    struct buf body, response;
    int status; // the HTTP status of the last response, or 0
};

static int read_stdin(struct buf *out, struct err *e)
{
    char piece[4096];

    for (size_t n = fread(piece, 1, sizeof piece, stdin); n > 0 && out->n <= COMMAND_BYTES_MAX;
         n = fread(piece, 1, sizeof piece, stdin)) {
        buf_append(out, piece, n);
    }
    if (out->n > COMMAND_BYTES_MAX) {
        return err_set(e, LEAT_ETOOBIG, "a command is limited to %d bytes", COMMAND_BYTES_MAX);
    }
    out->n = edited_text_normalize(out->p, out->n);
    return ferror(stdin) ? err_set(e, LEAT_EIO, "cannot read standard input") : 0;
}

// Builds the body from the parameters, which stay as they were written, and from --id.
static int read_body(const struct args *a, struct sending *s, struct err *e)
{
    const char *text = a->n_positional > 2 ? a->positional[2] : "{}";
    struct value params;

    if (strcmp(text, "-") != 0) {
        buf_append_str(&s->body, text);
    } else if (read_stdin(&s->body, e) != 0) {
        return e->code;
    }
    if (value_decode(FORMAT_JSON, buf_bytes(&s->body), &s->client.arena, &params, NULL) != 0 ||
        !value_is_object(&params)) {
        return err_set(e, LEAT_EUSAGE, "the parameters must be a JSON object");
    }
    if (args_has(a, "--id")) {
        if (json_get(&params, "id", &s->client.arena).type != VALUE_MISSING) {
            return err_set(e, LEAT_EUSAGE, "give the id either with --id or as a parameter");
        }
        s->body.n = (size_t)((uint8_t *)memrchr(s->body.p, '}', s->body.n) - s->body.p);
        while (s->body.p[s->body.n - 1] <= ' ') {
            s->body.n--;
        }
        json_put_text(&s->body, "id", args_get(a, "--id", NULL));
        json_put_close(&s->body, '}');
    }
    return 0;
}

static bool fits_in_header(const char *text)
{
    for (const char *p = text; *p != 0; p++) {
        if ((unsigned char)*p < ' ') {
            return false;
        }
    }
    return text[0] != 0;
}

static int read_options(const struct args *a, struct sending *s, struct err *e)
{
    const char *version = args_get(a, "--if-version", NULL);
    const char *timeout = args_get(a, "--timeout", "30s");
    struct arena *arena = &s->client.arena;
    char random[UUID_TEXT_SIZE];
    int64_t number = 0;

    uuid_text(uuid_random(), random);
    s->key = arena_strdup(arena, args_get(a, "--key", random));
    if (!fits_in_header(s->key)) {
        return err_set(e, LEAT_EUSAGE, "--key must not be empty or have control characters");
    }
    if (version != NULL && (number_parse_int(bytes_str(version), &number) != 0 || number < 0)) {
        return err_set(e, LEAT_EUSAGE, "--if-version must be a version such as 3, not \"%s\"",
                       version);
    }
    if (duration_parse(bytes_str(timeout), &s->timeout_ms) != 0) {
        return err_set(e, LEAT_EUSAGE, "--timeout must be a duration such as 30s, not \"%s\"",
                       timeout);
    }
    s->client.headers =
        arena_printf(arena, "Idempotency-Key: \"%s\"\r\n%s", s->key,
                     version != NULL ? arena_printf(arena, "If-Match: \"%s\"\r\n", version) : "");
    return 0;
}

// Sends the command until it has a result or the time is up. After a 202 it follows the Location.
static int send_until_decided(const struct args *a, struct sending *s, struct err *e)
{
    struct api_client *q = &s->client;
    int64_t until_ms = clock_mono_ms(clock_system()) + s->timeout_ms;
    const char *base = api_client_path(q, "/v1/jobs/", bytes_str(a->positional[0]), "/commands/");
    const char *path = api_client_path(q, base, bytes_str(a->positional[1]), "?");
    bool is_stored = false;

    for (int64_t left = s->timeout_ms, round = 0;; round++) {
        const char *target = arena_printf(&q->arena, "%swait=%lld", path,
                                          (long long)(left < ROUND_MS ? left : ROUND_MS));

        s->status = 0;
        int rc = api_client_send(q, is_stored ? "GET" : "POST", target,
                                 is_stored ? BYTES_NULL : buf_bytes(&s->body), &s->response, e);
        if (value_decode(FORMAT_JSON, buf_bytes(&s->response), &q->arena, &q->root, NULL) != 0) {
            q->root = VALUE_OF_MISSING;
        }
        if (s->status == COMMAND_PENDING) {
            path = arena_printf(&q->arena, "%s&", api_client_text(q, &q->root, "location"));
            is_stored = true;
            err_set(e, LEAT_ECONNECT, "the command is stored, but job %s has not decided it yet",
                    a->positional[0]);
        } else if (s->status != 503 && s->status != 0) {
            return rc;
        }
        left = until_ms - clock_mono_ms(clock_system());
        if (left <= 0 || (round == 0 && s->status == 0)) {
            struct err why = *e;

            return err_set(e, LEAT_ECONNECT, "%s; repeat it with --key %s", why.text, s->key);
        }
        (void)poll(NULL, 0, s->status == COMMAND_PENDING ? 0 : RETRY_MS);
    }
}

static void print_events(struct api_client *q)
{
    struct value_array events = api_client_array(q, &q->root, "events");
    const char *position = api_client_text(q, &q->root, "position");

    for (size_t i = 0; i < events.n; i++) {
        terminal_printf(stdout, "%s %s\n", api_client_text(q, &events.items[i], "type"),
                        api_client_text(q, &events.items[i], "data"));
    }
    terminal_printf(stdout, "%s is at version %s%s%s\n", api_client_text(q, &q->root, "id"),
                    api_client_text(q, &q->root, "version"), *position != 0 ? ", position " : "",
                    position);
}

static int send_run(struct args *a)
{
    struct sending s = {0};
    struct err e = {0};
    int rc = api_client_open(&s.client, a, &e);

    s.client.status = &s.status;
    if (rc == 0 && (rc = read_options(a, &s, &e)) == 0 && (rc = read_body(a, &s, &e)) == 0) {
        rc = send_until_decided(a, &s, &e);
    }
    if (args_has(a, "--json") && value_is_object(&s.client.root)) {
        terminal_write(stdout, buf_bytes(&s.response));
    } else if (rc == 0) {
        print_events(&s.client);
    }
    if (s.status == COMMAND_REJECTED) {
        const char *code = api_client_text(&s.client, &s.client.root, "code");

        if (strcmp(code, e.text) != 0) {
            err_wrap(&e, rc, "%s", code);
        }
        err_wrap(&e, rc, "rejected");
    }
    buf_deinit(&s.body);
    buf_deinit(&s.response);
    api_client_close(&s.client);
    return rc != 0 ? command_failed(a, &e) : EXIT_OK;
}

const struct command command_send = {
    .name = "send",
    .arguments = "JOB COMMAND [JSON]",
    .summary = "send a command to an entity, and print the events that it causes",
    .details = "JSON is an object with the command's parameters; - reads it from standard input. "
               "The command is sent under an idempotency key, and repeated until the job has "
               "decided it. With --json, the server's response is printed, also for a refusal.",
    .examples = "  leat send helpdesk log '{\"customer\":\"ann\",\"description\":\"no sound\"}'\n"
                "  leat send helpdesk resolve --id i7 --if-version 3 --key 9f2c",
    .exits = "0 accepted, 1 refused or failed, 2 usage error, 3 no result: the command may still "
             "take effect",
    .min_positional = 2,
    .max_positional = 3,
    .options = {SERVER_OPTIONS,
                {"--id", 0, "ID", "the entity's id (generated if the command creates the entity)"},
                {"--if-version", 0, "N", "refuse the command unless the entity has this version"},
                {"--key", 0, "KEY", "the idempotency key (a random one)"},
                {"--timeout", 0, "DURATION", "how long to wait for the result (30s)"}},
    .run = send_run,
};
