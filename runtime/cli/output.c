// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/output.h"

#include <signal.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/wait.h>
#include <unistd.h>

#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/base/heap.h"

enum { SHELL_NOT_FOUND = 127 };

const char *const output_color_names[] = {"auto", "always", "never", NULL};

int output_options_check(struct args *a, struct err *e)
{
    const char *format = args_get(a, "--format", NULL);
    int rc = args_choice("--color", args_get(a, "--color", "auto"), output_color_names, e);

    if (rc >= 0 && format != NULL)
        rc = args_choice("--format", format, table_format_names, e);
    if (rc < 0 || format == NULL)
        return rc < 0 ? rc : 0;
    if (rc != TABLE_JSON && args_has(a, "--json"))
        return err_set(e, LEAT_EUSAGE, "--json and --format %s cannot be combined: choose one",
                       format);
    return rc == TABLE_JSON ? args_add(a, "--json", NULL, e) : 0;
}

enum table_format output_format(const struct args *a)
{
    const char *name = args_get(a, "--format", args_has(a, "--json") ? "json" : "table");
    int format = args_choice("--format", name, table_format_names, NULL);

    ASSERT(format >= 0);
    return (enum table_format)format;
}

bool output_is_screen(FILE *f)
{
    return terminal_width(f) > 0 && !bytes_eq_str(bytes_str(getenv("TERM")), "dumb");
}

bool output_color(const struct args *a, FILE *f)
{
    const char *when = args_get(a, "--color", "auto");

    if (strcmp(when, "auto") != 0)
        return strcmp(when, "always") == 0;
    return output_is_screen(f) && bytes_str(getenv("NO_COLOR")).n == 0;
}

struct table_style output_style(const struct args *a)
{
    return (struct table_style){.format = output_format(a),
                                .width = terminal_width(stdout),
                                .color = output_color(a, stdout)};
}

void output_table(const struct args *a, struct table_print *t)
{
    struct table_style style = output_style(a);
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    table_print_append(t, &style, &text);
    output_page(a, buf_bytes(&text));
}

// Line wrapping is disabled while drawing, so that each line takes one row.
void output_redraw(int *lines, struct bytes text, const char *footer)
{
    int room = terminal_height(stdout) - 3, n = 0;
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    if (*lines > 0)
        buf_printf(&out, "\x1b[%dA", *lines);
    buf_append_str(&out, "\r\x1b[?7l\x1b[J");
    for (size_t i = 0; i < text.n; n += text.p[i++] == '\n')
        if (n < room)
            buf_append_byte(&out, text.p[i]);
    if (n > room)
        buf_printf(&out, " … and %d more below the screen\n", n - room);
    escape_append(&out, bytes_str(footer), ESCAPE_LINE);
    buf_append_str(&out, "\x1b[?7h\n");
    *lines = n > room ? room + 2 : n + 1;
    fwrite(out.p, 1, out.n, stdout);
    fflush(stdout);
}

static bool fills_screen(struct bytes text)
{
    int room = terminal_height(stdout);

    for (size_t i = 0; i < text.n && room > 0; i++)
        room -= text.p[i] == '\n';
    return room == 0;
}

// Pipes `text` to the pager. Returns false if the program does not exist. SIGINT and SIGPIPE are
// ignored meanwhile: Ctrl-C is for the pager, which may exit before it has read everything.
static bool run_pager(const char *pager, struct bytes text)
{
    char *command = heap_printf(
        "trap : INT; export LESS=\"${LESS-FRSX}\" LESSCHARSET=\"${LESSCHARSET-utf-8}\"; %s", pager);
    struct sigaction ignore = {.sa_handler = SIG_IGN}, on_int, on_pipe;

    fflush(stdout);
    FILE *to = popen(command, "we");
    heap_free(command);
    if (to == NULL)
        return false;
    sigaction(SIGINT, &ignore, &on_int);
    sigaction(SIGPIPE, &ignore, &on_pipe);
    fwrite(text.p, 1, text.n, to);
    fflush(to);
    int status = pclose(to);
    sigaction(SIGINT, &on_int, NULL);
    sigaction(SIGPIPE, &on_pipe, NULL);
    return !WIFEXITED(status) || WEXITSTATUS(status) != SHELL_NOT_FOUND;
}

void output_page(const struct args *a, struct bytes text)
{
    const char *pager = getenv("PAGER");

    if (text.n == 0)
        return;
    if (pager == NULL)
        pager = "command -v less >/dev/null || exit 127; less -FRSX";
    if (pager[0] == 0 || args_has(a, "--no-pager") || !isatty(STDIN_FILENO) ||
        !output_is_screen(stdout) || !fills_screen(text) || !run_pager(pager, text))
        fwrite(text.p, 1, text.n, stdout);
}

static bool can_ask(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

// Only a command typed at a shell prompt is the leader of its process group.
bool output_is_interactive(void)
{
    return can_ask() && getpgrp() == getpid();
}

static bool user_confirms(const char *what)
{
    char answer[256];

    fflush(stdout);
    terminal_printf(stderr, "This %s.\nContinue? [y/N] ", what);
    return fgets(answer, sizeof answer, stdin) != NULL &&
           (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0);
}

int output_confirm(const struct args *a, struct err *e, const char *fmt, ...)
{
    SCOPED(buf_deinit) struct buf what = BUF_EMPTY;
    va_list ap;

    if (args_has(a, "--yes"))
        return 0;
    va_start(ap, fmt);
    buf_vprintf(&what, fmt, ap);
    va_end(ap);
    if (!can_ask())
        return err_set(e, LEAT_EUSAGE, "this %s; pass --yes to confirm", buf_cstr(&what));
    else if (!user_confirms(buf_cstr(&what)))
        return err_set(e, LEAT_ECANCELED, "nothing was changed");
    return 0;
}
