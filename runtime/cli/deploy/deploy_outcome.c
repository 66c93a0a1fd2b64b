// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/deploy/deploy_outcome.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "runtime/base/clock.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_put.h"

enum { POLL_MS = 50, POLL_MS_MAX = 500, PROGRESS_MS = 2000, PROGRESS_LOG_MS = 15000 };
enum { SETTLE_MS = 10000, STATUS_UNAVAILABLE = 503 };

// The outcome of a job is the highest of its shards'.
enum outcome { OUTCOME_LIVE, OUTCOME_STARTING, OUTCOME_BUILDING, OUTCOME_QUESTION, OUTCOME_FAILED };

struct following {
    struct api_client *response; // has the response to the deployment
    const char *job, *code;      // `code` is the digest of the deployed code, or ""
    int64_t version;
    int n_shards;
    bool is_json;
    // What the last round has found.
    enum outcome outcome;
    int64_t revision;
    struct buf detail;            // the progress, or the cause of a failure
    struct buf notes;             // lines about corrected outputs
    struct diagnostics questions; // those that are open, or else those that --accept has answered
};

int deploy_options_check(const struct args *a, struct err *e)
{
    return args_has(a, "--recompute") && args_has(a, "--from-now")
               ? err_set(e, LEAT_EUSAGE,
                         "--recompute replaces the stored results, and --from-now keeps them: "
                         "give only one")
               : 0;
}

bool deploy_outcome_is_due(struct api_client *q)
{
    struct value root;

    if (value_decode(FORMAT_JSON, q->json, &q->arena, &root, NULL) != 0 ||
        json_get(&root, "decision", &q->arena).type == VALUE_MISSING) {
        return false;
    }
    q->root = root;
    return true;
}

// --- polling ---

static void add_questions(struct following *f, struct api_client *q, struct value_array all)
{
    for (size_t i = 0; i < all.n; i++) {
        const char *message = api_client_text(q, &all.items[i], "message");
        const struct diagnostic_kind *kind =
            diagnostic_kind_find(bytes_str(api_client_text(q, &all.items[i], "code")));
        bool is_known = false;

        for (size_t k = 0; k < f->questions.n; k++) {
            is_known = is_known || strcmp(f->questions.items[k].message, message) == 0;
        }
        if (!is_known) { // a newer server may have codes that this command lacks
            (void)diagnostics_add(&f->questions,
                                  &(struct diagnostic){.kind = kind ? kind : CODE("switch-waits"),
                                                       .message = message});
        }
    }
}

static void note(struct following *f, enum outcome outcome, const char *prefix, const char *text)
{
    if (outcome > f->outcome) {
        f->outcome = outcome;
        buf_clear(&f->detail);
        buf_printf(&f->detail, "%s%s", prefix, text);
    }
}

static void note_build(struct following *f, struct api_client *q, struct value build,
                       bool is_abandoned)
{
    const char *state = api_client_text(q, &build, "state");
    const char *sentence = api_client_text(q, &build, "sentence");

    if (strcmp(state, "held") == 0) {
        add_questions(f, q, api_client_array(q, &build, "diagnostics"));
        note(f, OUTCOME_QUESTION, "", sentence);
    } else if (is_abandoned || strcmp(state, "stopped") == 0) {
        note(f, OUTCOME_FAILED, "not deployed, and the job keeps its old code: ", sentence);
    } else {
        note(f, OUTCOME_BUILDING, "", sentence);
    }
}

static void note_live(struct following *f, struct api_client *q, struct value build)
{
    const char *stopped = api_client_text(q, &q->root, "stopped");

    if (json_get_int(&build, "to", 0, &q->arena) == f->version &&
        json_get(&f->response->root, "rebuild", &q->arena).type != VALUE_MISSING) {
        add_questions(f, q, api_client_array(q, &build, "diagnostics"));
        if (api_client_text(q, &build, "corrected")[0] != 0) {
            buf_printf(&f->notes, "  %s\n", api_client_text(q, &build, "corrected"));
        }
    }
    if (stopped[0] != 0) {
        note(f, OUTCOME_FAILED,
             "the new code is deployed, but has stopped (`leat rollback` undoes that): ", stopped);
    } else if (!json_get_flag(&q->root, "settled", &q->arena)) {
        note(f, OUTCOME_STARTING, "", "the new code is starting");
    }
}

static bool is_ours(const struct following *f, struct api_client *q, const char *digest_field)
{
    return f->code[0] == 0 || strcmp(api_client_text(q, &q->root, digest_field), f->code) == 0;
}

static void note_shard(struct following *f, struct api_client *q)
{
    struct value build = json_get(&q->root, "rebuild", &q->arena);
    struct value ended = json_get(&q->root, "abandoned", &q->arena);
    struct value abandoned = json_get(&ended, "rebuild", &q->arena);
    int64_t n_shards = json_get_int(&q->root, "shards", 1, &q->arena);
    bool is_our_build = json_get_int(&build, "to", 0, &q->arena) == f->version;
    // `runs` names the new version a moment before it answers queries. The build ends only then.
    bool is_switching =
        is_our_build && strcmp(api_client_text(q, &build, "state"), "switched") != 0;

    f->n_shards = n_shards > 1 && n_shards <= SHARDS_MAX ? (int)n_shards : 1;
    f->revision = json_get_int(&q->root, "revision", f->revision, &q->arena);
    if (json_get_int(&q->root, "runs", 0, &q->arena) == f->version && is_ours(f, q, "code") &&
        !is_switching) {
        note_live(f, q, build);
    } else if (is_our_build && (is_ours(f, q, "wanted") || is_ours(f, q, "code"))) {
        note_build(f, q, build, false);
    } else if (json_get_int(&abandoned, "to", 0, &q->arena) == f->version) {
        note_build(f, q, abandoned, true);
    } else {
        note(f, OUTCOME_FAILED, "",
             "this code is no longer being deployed: another deployment or a rollback has replaced "
             "it, or its build has failed. See `leat status`");
    }
}

// Asks one shard's owner. While there is none, the build waits for the next.
static int poll_shard(struct following *f, int shard, struct err *e)
{
    SCOPED(api_client_close) struct api_client q = {0};
    int status = 0;
    int rc = api_client_open(&q, f->response->args, e);

    q.status = &status;
    if (rc == 0) {
        const char *query = arena_printf(&q.arena, "shard=%d", shard);

        rc = api_client_call(&q, (struct api_call){&route_job_deploy_state, f->job, .query = query},
                             e);
    }
    if (rc == 0) {
        note_shard(f, &q);
    } else if (status == STATUS_UNAVAILABLE) {
        note(f, OUTCOME_BUILDING, "still waiting: ", e->text);
        rc = 0;
    }
    return rc == 0 ? 0
                   : err_wrap(e, rc,
                              "the deployment has begun, and `leat status` shows its outcome, but "
                              "this command cannot follow it");
}

static int follow(struct following *f, struct err *e)
{
    int64_t every_ms = isatty(STDERR_FILENO) ? PROGRESS_MS : PROGRESS_LOG_MS;
    int64_t began_ms = clock_mono_ms(clock_system()), built_ms = began_ms;
    int64_t progress_ms = began_ms + PROGRESS_MS;

    for (;;) {
        int rc = 0;

        f->outcome = OUTCOME_LIVE;
        buf_clear(&f->notes);
        diagnostics_clear(&f->questions);
        for (int shard = 0; shard < f->n_shards && rc == 0; shard++) {
            rc = poll_shard(f, shard, e);
        }
        int64_t now = clock_mono_ms(clock_system());
        built_ms = f->outcome == OUTCOME_BUILDING ? now : built_ms;
        if (f->outcome == OUTCOME_STARTING && now - built_ms > SETTLE_MS) {
            f->outcome = OUTCOME_LIVE; // it runs, and waits for something like any job
        }
        if (rc != 0 || (f->outcome != OUTCOME_BUILDING && f->outcome != OUTCOME_STARTING)) {
            return rc;
        }
        if (now >= progress_ms) {
            terminal_printf(stderr, "%s: %s\n", f->job, buf_cstr(&f->detail));
            progress_ms = now + every_ms;
        }
        (void)poll(NULL, 0, now - began_ms < PROGRESS_MS ? POLL_MS : POLL_MS_MAX);
    }
}

// --- printing ---

static void print_effects(const struct following *f)
{
    struct api_client *q = f->response;
    struct value decision = json_get(&q->root, "decision", &q->arena);
    struct value_array effects = api_client_array(q, &decision, "effects");

    for (size_t i = 0; i < effects.n; i++) {
        if (value_force(&effects.items[i], &q->arena, NULL) == 0 &&
            effects.items[i].type == VALUE_TEXT) {
            terminal_printf(stdout, "%s%s %.*s\n", i == 0 ? f->job : "", i == 0 ? ":" : " ",
                            BYTES_FMT(effects.items[i].s));
        }
    }
    (void)fflush(stdout);
}

static void print_questions(const struct following *f, const char *prefix)
{
    for (size_t i = 0; i < f->questions.n; i++) {
        terminal_printf(stdout, "  %s%s [%s]\n", prefix, f->questions.items[i].message,
                        f->questions.items[i].kind->code);
    }
}

static void print_text(struct following *f, const char *done)
{
    struct api_client *q = f->response;
    struct value decision = json_get(&q->root, "decision", &q->arena);

    if (f->outcome == OUTCOME_QUESTION) {
        terminal_printf(stdout, "%s: not %s yet, and %s:\n", f->job, done,
                        q->args->command == &command_rollback
                            ? "nothing has changed. \"The new code\" is the one to go back to"
                            : "the job keeps its old code");
        print_questions(f, "");
        terminal_printf(stdout, "To go ahead all the same, repeat the command with --accept.\n");
    } else if (f->outcome == OUTCOME_LIVE && json_get_flag(&decision, "keeps_code", &q->arena)) {
        terminal_printf(stdout, "%s: the same code is live\n", f->job);
    } else if (f->outcome == OUTCOME_LIVE) {
        print_questions(f, "accepted: ");
        terminal_printf(stdout, "%s%s: %s, as revision %lld\n", buf_cstr(&f->notes), f->job, done,
                        (long long)f->revision);
    }
}

static void print_json(struct following *f)
{
    static const char *const outcomes[] = {
        [OUTCOME_LIVE] = "live", [OUTCOME_QUESTION] = "question", [OUTCOME_FAILED] = "failed"};
    struct api_client *q = f->response;
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    json_put_open(&out, NULL, '{');
    json_put_text(&out, "job", f->job);
    json_put_text(&out, "outcome", outcomes[f->outcome]);
    if (f->outcome == OUTCOME_LIVE) {
        json_put_int(&out, "version", f->version);
        json_put_int(&out, "revision", f->revision);
    } else if (f->outcome == OUTCOME_FAILED) {
        json_put_text(&out, "detail", buf_cstr(&f->detail));
    }
    json_put_raw(&out, "decision",
                 json_rows_cell_text(json_get(&q->root, "decision", &q->arena), &q->arena));
    json_put_open(&out, f->outcome == OUTCOME_LIVE ? "accepted" : "questions", '[');
    for (size_t i = 0; i < f->questions.n; i++) {
        json_put_open(&out, NULL, '{');
        json_put_text(&out, "code", f->questions.items[i].kind->code);
        json_put_text(&out, "message", f->questions.items[i].message);
        json_put_close(&out, '}');
    }
    json_put_close(&out, ']');
    json_put_close(&out, '}');
    terminal_printf(stdout, "%s\n", buf_cstr(&out));
}

int deploy_outcome_await(struct api_client *q, const char *job, const char *done,
                         const struct err *refusal)
{
    struct value_array asked = api_client_array(q, &q->root, "questions");
    struct following f = {.response = q,
                          .job = refusal == NULL ? api_client_text(q, &q->root, "job") : job,
                          .code = refusal == NULL ? api_client_text(q, &q->root, "code") : "",
                          .version = json_get_int(&q->root, "version", 0, &q->arena),
                          .n_shards = 1,
                          .is_json = args_has(q->args, "--json")};
    struct err e = {0};
    int rc = 0;

    if (refusal != NULL && (asked.n == 0 || args_has(q->args, "--accept"))) {
        return command_failed(q->args, refusal);
    }
    if (refusal != NULL) {
        f.outcome = OUTCOME_QUESTION;
    } else {
        if (!f.is_json) {
            print_effects(&f);
        }
        rc = follow(&f, &e);
    }
    // In text, the effects have said what the accepted questions would.
    if (refusal != NULL || (f.outcome == OUTCOME_LIVE && f.is_json)) {
        add_questions(&f, q, asked);
    }
    if (rc == 0 && f.is_json) {
        print_json(&f);
    } else if (rc == 0) {
        print_text(&f, done);
    }
    if (rc == 0 && f.outcome == OUTCOME_FAILED) {
        rc = err_set(&e, LEAT_ESTOPPED, "%s", buf_cstr(&f.detail));
    }
    buf_deinit(&f.detail);
    buf_deinit(&f.notes);
    diagnostics_deinit(&f.questions);
    return rc != 0                     ? command_failed(q->args, &e)
           : f.outcome == OUTCOME_LIVE ? EXIT_OK
                                       : EXIT_DECIDE;
}
