// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/term/terminal.h"

#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/base/plural.h"

int terminal_width(FILE *f)
{
    struct winsize w;

    if (!isatty(fileno(f)))
        return 0;
    return ioctl(fileno(f), TIOCGWINSZ, &w) == 0 && w.ws_col > 0 ? w.ws_col : 80;
}

int terminal_height(FILE *f)
{
    struct winsize w;

    return ioctl(fileno(f), TIOCGWINSZ, &w) == 0 && w.ws_row > 0 ? w.ws_row : 24;
}

void terminal_write(FILE *f, struct bytes text)
{
    struct buf shown = BUF_EMPTY;

    if (terminal_width(f) > 0) {
        escape_append(&shown, text, ESCAPE_LINES);
        text = buf_bytes(&shown);
    }
    if (text.n > 0)
        fwrite(text.p, 1, text.n, f);
    buf_deinit(&shown);
}

void terminal_printf(FILE *f, const char *fmt, ...)
{
    struct buf text = BUF_EMPTY, shown = BUF_EMPTY;
    va_list ap;

    va_start(ap, fmt);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);
    escape_append(&shown, buf_bytes(&text), ESCAPE_LINES);
    if (shown.n > 0)
        fwrite(shown.p, 1, shown.n, f);
    buf_deinit(&text);
    buf_deinit(&shown);
}

void terminal_warnings(FILE *f, const struct diagnostics *list)
{
    struct buf text = BUF_EMPTY;

    for (size_t i = 0; i < list->n; i++)
        diagnostic_write_warning(&list->items[i], &text);
    if (text.n > 0 && f != stdout)
        fflush(stdout);
    terminal_printf(f, "%s", buf_cstr(&text));
    buf_deinit(&text);
}

void terminal_warning(const struct diagnostic_kind *kind, const char *fmt, ...)
{
    struct diagnostics list = {0};
    va_list ap;

    va_start(ap, fmt);
    (void)diagnostic_vreport(kind, (struct diagnostic_place){.list = &list}, fmt, ap);
    va_end(ap);
    terminal_warnings(stderr, &list);
    diagnostics_deinit(&list);
}

void terminal_warn(struct buf *text)
{
    fflush(stdout);
    terminal_printf(stderr, "%s", buf_cstr(text));
    buf_deinit(text);
}

// --- sentences ---

// The bytes of `s` that go into `room` columns, cut behind a space; a longer word is cut in itself.
static size_t line_bytes(struct bytes s, size_t room)
{
    size_t i = 0, columns = 0, space = 0;

    for (; i < s.n && columns <= room; i++) {
        columns += (s.p[i] & 0xc0) != 0x80;
        if (s.p[i] == ' ' && columns <= room + 1)
            space = i + 1;
    }
    if (columns <= room)
        return s.n;
    return space > 0 ? space : i - 1;
}

static int wrap(struct buf *out, struct bytes text, int indent, int width)
{
    int lines = 0;

    do {
        int space = lines == 0 ? indent : indent + 2;
        size_t room = width > space + 20 ? (size_t)(width - space - 1) : SIZE_MAX / 2;
        size_t n = line_bytes(text, room);
        bool ends_in_space = n > 0 && n < text.n && text.p[n - 1] == ' ';
        buf_printf(out, "%*s%.*s\n", space, "", (int)(n - ends_in_space), text.p);
        text = bytes_of(text.p + n, text.n - n);
        lines++;
    } while (text.n > 0);
    return lines;
}

int wrap_append(struct buf *out, FILE *f, int indent, const char *fmt, ...)
{
    struct buf text = BUF_EMPTY, shown = BUF_EMPTY;
    va_list ap;
    int lines;

    va_start(ap, fmt);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);
    escape_append(&shown, buf_bytes(&text), ESCAPE_LINE);
    lines = wrap(out, bytes_str(buf_cstr(&shown)), indent, terminal_width(f));
    buf_deinit(&text);
    buf_deinit(&shown);
    return lines;
}

// --- progress ---

static void draw_bar(const struct progress *p)
{
    double seconds = (double)(p->drawn_ns - p->started_ns) / 1e9;
    double rate = seconds > 0 ? (double)p->count / seconds : 0;
    double share = p->total > 0 ? (double)p->done / (double)p->total : 0;
    int filled = (int)(share * 24);

    fprintf(stderr, "\r %s ", p->what);
    if (p->total > 0) {
        for (int i = 0; i < 24; i++)
            fputs(i < filled ? "█" : "░", stderr);
        fprintf(stderr, " %3.0f%%", share * 100);
    }
    if (p->count >= 0)
        fprintf(stderr, "  %lld record%s  %.0f/s", COUNTED(p->count), rate);
    if (p->total > 0 && share > 0.01 && share < 1)
        fprintf(stderr, "  eta %.0fs", seconds / share - seconds);
    fputs("\x1b[K", stderr);
}

static void show_bar(const struct progress *p, enum progress_event event)
{
    if (event == PROGRESS_DRAW)
        draw_bar(p);
    else
        fputs(event == PROGRESS_ERASE ? "\r\x1b[K" : "\n", stderr);
}

progress_fn *progress_bar(void)
{
    return isatty(STDERR_FILENO) ? show_bar : NULL;
}
