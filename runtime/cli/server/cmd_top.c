// SPDX-License-Identifier: Apache-2.0
//
// leat top: a live overview of a running server, polled over HTTP once a second. While the server
// does not respond, the last statistics stay on the screen.
#include <limits.h>
#include <poll.h>
#include <unistd.h>

#include "runtime/cli/api_client.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/cli/server/status_overview.h"
#include "runtime/cli/term/full_screen_mode.h"
#include "runtime/jobs/dlq/error_cause.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/http_escape.h"
#include "runtime/record/json_get.h"

enum { REFRESH_MS = 1000, FIRST_TIMEOUT_MS = 5000 };

enum top_view { VIEW_JOBS, VIEW_JOB, VIEW_PARKED };

struct top {
    struct api_client api;
    struct overview overview;
    struct buf response, parked; // the last HTTP response; the text of the dead-letter list
    enum top_view view;
    int64_t left;                        // the number of refreshes until the command exits
    char down_since[DATETIME_TEXT_SIZE]; // when the server stopped responding, or ""
};

// Reads admin.json again: a restarted server has a new token, and may have another local port.
static void find_server_again(struct top *t)
{
    struct api_client again;

    if (t->api.at.token == NULL || args_has(t->api.args, "--wait")) // which would block the keys
        return;
    if (api_client_open(&again, t->api.args, NULL) != 0 || again.at.token == NULL) {
        api_client_close(&again);
        return;
    }
    again.timeout_ms = t->api.timeout_ms;
    api_client_close(&t->api);
    t->api = again;
}

static int fetch_status(struct top *t, struct err *e)
{
    int rc = api_client_send(&t->api, "GET", "/status", BYTES_NULL, &t->response, e);

    if (rc != 0)
        find_server_again(t);
    return rc == 0 ? overview_update(&t->overview, buf_bytes(&t->response), e) : rc;
}

static void list_parked(struct top *t, const char *job, const struct value *items)
{
    static const char *const fields[] = {"id", "key", "state", "class", "message"};
    struct table_print *table = table_print_new(fields, ARRAY_LEN(fields));
    struct overview *o = &t->overview;
    struct table_style style = {.width = terminal_width(stdout) - 1, .color = o->color};
    struct value_array records = json_rows_of(*items, &o->arena);

    wrap_append(&t->parked, stdout, 1, "Parked in %s: %s. To see one: leat dlq show %s ID", job,
                overview_text(o, &o->jobs[o->selected].status, "parked"), job);
    buf_append_byte(&t->parked, '\n');
    for (size_t i = 0; i < records.n; i++)
        for (size_t k = 0; k < ARRAY_LEN(fields); k++) {
            const char *text = overview_text(o, &records.items[i], fields[k]);
            if (strcmp(fields[k], "message") == 0)
                text += cause_place_length(bytes_str(text));
            table_print_cell(table, bytes_str(text), k == 0);
        }
    table_print_append(table, &style, &t->parked);
}

static void fetch_parked(struct top *t)
{
    struct overview *o = &t->overview;
    const char *job = overview_text(o, &o->jobs[o->selected].status, "job");
    struct value page, items = VALUE_OF_MISSING;
    SCOPED(buf_deinit) struct buf path = BUF_EMPTY;
    struct err e = {0};

    buf_printf(&path, "/v1/parked?limit=%d&job=", terminal_height(stdout));
    http_escape(bytes_str(job), &path);
    if (api_client_send(&t->api, "GET", buf_cstr(&path), BYTES_NULL, &t->response, &e) == 0 &&
        value_decode(FORMAT_JSON, buf_bytes(&t->response), &o->arena, &page, &e) == 0)
        items = json_get(&page, "items", &o->arena);
    buf_clear(&t->parked);
    if (value_count(&items) > 0)
        list_parked(t, job, &items);
    else
        wrap_append(&t->parked, stdout, 1, "%s: %s", job,
                    e.code != 0 ? e.text : "nothing is parked");
}

// --- on a terminal ---

static const char *shown_address(const struct top *t)
{
    return t->api.at.public_address != NULL ? t->api.at.public_address : t->api.at.address;
}

static void draw(struct top *t)
{
    struct overview *o = &t->overview;
    SCOPED(buf_deinit) struct buf lines = BUF_EMPTY, parked = BUF_EMPTY;
    struct arena of_status = o->arena; // only a new status frees this, so draw in another arena
    int height = terminal_height(stdout) - 1;

    arena_init(&o->arena);
    if (t->down_since[0] != 0)
        height -= wrap_append(&lines, stdout, 1, "! no response from %s since %.8s UTC",
                              shown_address(t), strchr(t->down_since, 'T') + 1);
    else
        height -= wrap_append(&lines, stdout, 1, "leat %s  kafka %s  http %s",
                              overview_text(o, &o->status, "version"),
                              overview_text(o, &o->status, "kafka"), shown_address(t));
    buf_append_str(&parked, buf_cstr(&t->parked));
    if (t->view == VIEW_JOBS)
        overview_screen(o, height, &lines);
    else if (t->view == VIEW_JOB)
        overview_job_screen(o, height, &lines);
    else
        overview_move_lines(&parked, height, &lines);
    screen_draw(buf_bytes(&lines),
                t->view == VIEW_JOBS
                    ? "↑↓ select   Enter job   p parked   q quit"
                    : "↑↓ other job   Enter details   p parked   Esc back   q quit");
    arena_deinit(&o->arena);
    o->arena = of_status;
}

static void handle_key(struct top *t, int key)
{
    struct overview *o = &t->overview;

    if (key == 'q' || key == SCREEN_END)
        t->left = 0;
    else if (key == SCREEN_LEFT || o->n_jobs == 0)
        t->view = VIEW_JOBS;
    else if (key == '\n' || key == SCREEN_RIGHT)
        t->view = VIEW_JOB;
    else if (key == 'p')
        t->view = VIEW_PARKED;
    else if (key == SCREEN_UP && o->selected > 0)
        o->selected--;
    else if (key == SCREEN_DOWN && o->selected + 1 < o->n_jobs)
        o->selected++;
}

static void refresh(struct top *t)
{
    struct err e = {0};

    if (fetch_status(t, &e) == 0)
        t->down_since[0] = 0;
    else if (t->down_since[0] == 0)
        datetime_format(clock_wall_ms(clock_system()), t->down_since);
}

static int show(struct top *t, struct err *e)
{
    int64_t due = clock_mono_ms(clock_system()) + REFRESH_MS;
    struct screen screen;

    TRY(screen_open(&screen, e));
    t->overview.selectable = true;
    t->api.timeout_ms = REFRESH_MS; // short, since a request blocks the keyboard
    while (t->left > 0) {
        if (t->view == VIEW_PARKED)
            fetch_parked(t);
        draw(t);
        int64_t wait = due - clock_mono_ms(clock_system());
        int key = screen_key(&screen, wait > 0 ? (int)wait : 0);
        if (clock_mono_ms(clock_system()) >= due) {
            refresh(t);
            t->left--;
            due = clock_mono_ms(clock_system()) + REFRESH_MS;
        }
        handle_key(t, key);
    }
    screen_close(&screen);
    return 0;
}

static int print(struct top *t, bool json, struct err *e)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;
    int rc = 0;

    while (rc == 0) {
        buf_clear(&text);
        if (!json)
            overview_screen(&t->overview, INT_MAX, &text);
        for (size_t i = 0; json && i < t->response.n; i++)
            if (t->response.p[i] != '\n')
                buf_append_byte(&text, t->response.p[i]);
        buf_append_byte(&text, '\n');
        terminal_write(stdout, buf_bytes(&text));
        if (fflush(stdout) != 0 || --t->left == 0)
            break;
        poll(NULL, 0, REFRESH_MS);
        rc = fetch_status(t, e);
    }
    return rc;
}

static int top_run(struct args *a)
{
    bool json = args_has(a, "--json"),
         keys = !json && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
    struct top t = {.left = json || keys ? INT64_MAX : 1,
                    .overview.color = keys && output_color(a, stdout)};
    struct err e = {0};
    int rc = args_int(a, "--count", 1, INT32_MAX, &t.left, &e);

    if (rc != 0)
        return command_failed(a, &e);
    rc = api_client_open(&t.api, a, &e);
    t.api.timeout_ms = FIRST_TIMEOUT_MS;
    if (rc == 0)
        rc = fetch_status(&t, &e);
    if (rc == 0)
        rc = keys ? show(&t, &e) : print(&t, json, &e);
    overview_deinit(&t.overview);
    buf_deinit(&t.response);
    buf_deinit(&t.parked);
    api_client_close(&t.api);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_top = {
    .name = "top",
    .arguments = "",
    .summary = "watch a running server: problems, rates and lag",
    .details = "The arrow keys select a job, Enter shows it, p lists its parked records, Escape "
               "goes back and q quits. Without a terminal the overview is printed once. With "
               "--json the status is printed every second, one object per line.",
    .examples = "  leat top\n"
                "  leat top --json -n 10 | jq '.jobs[].in_per_s'",
    .max_positional = 0,
    .options = {SERVER_OPTIONS, {"--count", 'n', "N", "exit after showing the status N times"}},
    .run = top_run,
};
