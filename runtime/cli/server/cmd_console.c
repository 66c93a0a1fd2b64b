// SPDX-License-Identifier: Apache-2.0
//
// leat console: gets a one-time login code from the server, and prints or opens the link to the web
// console.
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/cli/api_client.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum { RESPONSE_TIMEOUT_MS = 60000 };

// Replaces a wildcard address, which browsers refuse, with the loopback address.
static const char *for_browser(const char *address, struct arena *arena)
{
    if (strncmp(address, "0.0.0.0:", 8) == 0 || strncmp(address, "[::]:", 5) == 0)
        return arena_printf(arena, "127.0.0.1%s", strrchr(address, ':'));
    return address;
}

static int make_link(struct api_client *q, char **link, struct err *e)
{
    const struct endpoint *at = &q->at;
    struct arena *arena = &q->arena;
    const char *address = for_browser(at->address, arena);
    const char *scheme = at->tls != NULL ? "https" : "http";
    // The listener for local commands has no console, and responds with the address of one.
    const char *own_page = arena_printf(arena, "%s://%s/console/", scheme, address);
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    struct value root, code;

    q->timeout_ms = RESPONSE_TIMEOUT_MS;
    int rc = api_client_send(q, "POST", "/v1/session/codes", BYTES_NULL, &body, e);

    if (rc == LEAT_EINVAL && at->token == NULL)
        err_set(e, rc,
                "cannot read this server's admin.json: run the command as the server's user, with "
                "--data DIR. For read-only access, open %s",
                own_page);
    if (rc == 0 && value_decode(FORMAT_JSON, buf_bytes(&body), arena, &root, NULL) == 0 &&
        value_member(&root, BYTES_LIT("code"), arena, &code, NULL) == 0 && code.type == VALUE_TEXT)
        *link = arena_printf(arena, "%s#code=%.*s",
                             json_get_text(&root, "console", own_page, arena), BYTES_FMT(code.s));
    else if (rc == 0)
        rc = err_set(e, LEAT_EPROTO, "%s://%s is not a leat server", scheme, at->address);
    return rc;
}

// Starts the browser detached, so that it outlives the terminal. Returns false if it cannot be
// started.
static bool open_browser(char *link)
{
    char fallback[] = "xdg-open", *named = getenv("BROWSER");
    char *argv[] = {named != NULL && named[0] != 0 ? named : fallback, link, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attr;
    pid_t pid;

    if (argv[0] == fallback && getenv("DISPLAY") == NULL && getenv("WAYLAND_DISPLAY") == NULL)
        return false;
    posix_spawnattr_init(&attr);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID);
    posix_spawn_file_actions_init(&files);
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        posix_spawn_file_actions_addopen(&files, fd, "/dev/null", O_RDWR, 0);
    int rc = posix_spawnp(&pid, argv[0], &files, &attr, argv, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attr);
    return rc == 0;
}

static void show_link(const struct args *a, char *link)
{
    struct buf json = BUF_EMPTY;

    if (args_has(a, "--json")) {
        json_put_text(&json, "link", link);
        printf("{%s}\n", buf_cstr(&json));
        buf_deinit(&json);
        return;
    }
    puts(link);
    if (isatty(STDOUT_FILENO))
        printf("%s It works once, within a minute.\n", !args_has(a, "--print") && open_browser(link)
                                                           ? "Your browser is opening this link."
                                                           : "Open this link in a browser.");
}

static int console_run(struct args *a)
{
    SCOPED(api_client_close) struct api_client q = {0};
    struct err e = {0};
    char *link = NULL;

    if (api_client_open(&q, a, &e) == 0 && make_link(&q, &link, &e) == 0 && link != NULL)
        show_link(a, link);
    return link != NULL ? EXIT_OK : command_failed(a, &e);
}

const struct command command_console = {
    .name = "console",
    .arguments = "",
    .summary = "open the web console with write permission",
    .details =
        "Without `auth`, anyone who can reach the HTTP port can read the console. Changes require "
        "the link that "
        "this command creates from the token in the data directory. The link works once, within a "
        "minute. The session lasts 12 hours, or 1 hour when idle, and ends when the server stops.\n"
        "On a terminal the link is opened with $BROWSER or xdg-open. Other users of the machine "
        "can see a program's arguments, so use --print on a shared machine.",
    .examples = "  leat console\n"
                "  leat console --data /var/lib/leat --print",
    .options = {SERVER_OPTIONS, {"--print", 0, NULL, "only print the link"}},
    .run = console_run,
};
