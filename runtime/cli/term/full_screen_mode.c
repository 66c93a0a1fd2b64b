// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/term/full_screen_mode.h"

#include <errno.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "runtime/base/early_return.h"
#include "runtime/cli/term/terminal.h"

enum { ESCAPE = 0x1b, SEQUENCE_MS = 50 };

// Switches to the alternate screen, hides the cursor and disables line wrapping.
static void enter(const struct screen *s)
{
    struct termios raw = s->before;

    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    raw.c_cc[VMIN] = 1;
    raw.c_cc[VTIME] = 0;
    tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    fputs("\x1b[?1049h\x1b[?25l\x1b[?7l", stdout);
}

static void leave(const struct screen *s)
{
    fputs("\x1b[?7h\x1b[?25h\x1b[?1049l", stdout);
    fflush(stdout);
    tcsetattr(STDIN_FILENO, TCSANOW, &s->before);
}

int screen_open(struct screen *s, struct err *e)
{
    static const int caught[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTSTP, SIGWINCH};
    sigset_t set;

    sigemptyset(&set);
    for (size_t i = 0; i < ARRAY_LEN(caught); i++)
        sigaddset(&set, caught[i]);
    s->signals = tcgetattr(STDIN_FILENO, &s->before) == 0 ? signalfd(-1, &set, SFD_CLOEXEC) : -1;
    if (s->signals < 0)
        return err_errno(e, errno, "the terminal");
    sigprocmask(SIG_BLOCK, &set, &s->blocked_before);
    enter(s);
    return 0;
}

void screen_close(struct screen *s)
{
    leave(s);
    close(s->signals);
    sigprocmask(SIG_SETMASK, &s->blocked_before, NULL);
}

// Overwrites each line in place, since clearing the screen first would flicker.
void screen_draw(struct bytes lines, const char *footer)
{
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    buf_append_str(&out, "\x1b[H");
    for (size_t i = 0; i < lines.n; i++) {
        if (lines.p[i] == '\n')
            buf_append_str(&out, "\x1b[K");
        buf_append_byte(&out, lines.p[i]);
    }
    buf_printf(&out, "\x1b[J\x1b[%d;2H%s", terminal_height(stdout), footer);
    fwrite(out.p, 1, out.n, stdout);
    fflush(stdout);
}

static int read_signal(struct screen *s)
{
    struct signalfd_siginfo info;

    if (read(s->signals, &info, sizeof info) != sizeof info || info.ssi_signo == SIGWINCH)
        return SCREEN_NONE;
    if (info.ssi_signo != SIGTSTP)
        return SCREEN_END;
    leave(s);
    raise(SIGSTOP);
    enter(s);
    return SCREEN_NONE;
}

static int next_byte(void)
{
    struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};
    uint8_t c;

    if (poll(&in, 1, SEQUENCE_MS) <= 0)
        return SCREEN_NONE;
    return read(STDIN_FILENO, &c, 1) == 1 ? c : SCREEN_END;
}

// Reads a key. Arrow keys are ESC [ A to D, or ESC O A to D. Escape alone counts as the left arrow.
static int read_key(void)
{
    int c = next_byte();

    if (c != ESCAPE)
        return c;
    c = next_byte();
    if (c != '[' && c != 'O')
        return SCREEN_LEFT;
    do
        c = next_byte();
    while (c < '@');
    return c >= 'A' && c <= 'D' ? SCREEN_UP + c - 'A' : SCREEN_NONE;
}

int screen_key(struct screen *s, int ms)
{
    struct pollfd fds[] = {{.fd = s->signals, .events = POLLIN},
                           {.fd = STDIN_FILENO, .events = POLLIN}};

    if (poll(fds, ARRAY_LEN(fds), ms) <= 0)
        return SCREEN_NONE;
    return fds[0].revents != 0 ? read_signal(s) : read_key();
}
