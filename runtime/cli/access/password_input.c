// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/access/password_input.h"

#include <errno.h>
#include <signal.h>
#include <termios.h>
#include <unistd.h>

#include "runtime/base/edited_text.h"
#include "runtime/base/hex.h"
#include "runtime/base/random.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/whole_file.h"
#include "runtime/server/access/access_actions.h"

enum { GENERATED_BYTES = 16 };

static const int fatal_signals[] = {SIGINT, SIGQUIT, SIGTERM};
static struct termios original_mode; // the terminal's mode before the prompt

static void restore_echo_and_exit(int number)
{
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &original_mode);
    (void)raise(number); // SA_RESETHAND has restored the default action
}

static void read_line(struct buf *out)
{
    uint8_t c = 0;

    while (read(STDIN_FILENO, &c, 1) == 1 && c != '\n')
        if (out->n <= PASSWORD_BYTES_MAX)
            buf_append_byte(out, c);
    (void)fputc('\n', stderr);
}

static int prompt(const char *user, struct buf *out, struct err *e)
{
    struct sigaction restoring = {.sa_handler = restore_echo_and_exit,
                                  .sa_flags = (int)SA_RESETHAND};
    struct sigaction previous[ARRAY_LEN(fatal_signals)];
    SCOPED(buf_deinit) struct buf repeated = BUF_EMPTY;

    if (tcgetattr(STDIN_FILENO, &original_mode) != 0)
        return err_errno(e, errno, "cannot read the terminal's mode");
    struct termios silent = original_mode;

    silent.c_lflag &= ~(tcflag_t)(ECHO | ECHONL);
    for (size_t i = 0; i < ARRAY_LEN(fatal_signals); i++)
        sigaction(fatal_signals[i], &restoring, &previous[i]);
    int rc = tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent) == 0
                 ? 0
                 : err_errno(e, errno, "cannot turn off the terminal's echo");

    if (rc == 0) {
        terminal_printf(stderr, "New password for %s: ", user);
        read_line(out);
        terminal_printf(stderr, "Repeat the password: ");
        read_line(&repeated);
    }
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &original_mode);
    for (size_t i = 0; i < ARRAY_LEN(fatal_signals); i++)
        sigaction(fatal_signals[i], &previous[i], NULL);
    if (rc == 0 && !bytes_eq(buf_bytes(out), buf_bytes(&repeated)))
        rc = err_set(e, LEAT_EINVAL, "the two passwords differ; nothing was changed");
    return rc;
}

static int check(struct buf *password, struct err *e)
{
    password->n = edited_text_normalize(password->p, password->n);
    while (password->n > 0 &&
           (password->p[password->n - 1] == '\n' || password->p[password->n - 1] == '\r'))
        password->n--;
    if (password->n == 0)
        return err_set(e, LEAT_EUSAGE,
                       "the password is empty: type it, send it to standard input, or use "
                       "--password-file or --generate");
    if (password->n > PASSWORD_BYTES_MAX || !bytes_is_utf8(buf_bytes(password)) ||
        memchr(password->p, '\n', password->n) != NULL)
        return err_set(e, LEAT_EUSAGE, "a password is one line of UTF-8 with at most %d bytes",
                       PASSWORD_BYTES_MAX);
    return 0;
}

int password_input_read(const struct args *a, const char *user, struct buf *out, struct err *e)
{
    const char *file = args_get(a, "--password-file", NULL);
    uint8_t random[GENERATED_BYTES];

    if (args_has(a, "--generate") && file != NULL)
        return err_set(e, LEAT_EUSAGE, "--generate and --password-file exclude each other");
    if (args_has(a, "--generate")) {
        random_entropy(random, sizeof random);
        hex_append(bytes_of(random, sizeof random), out);
        return 0;
    }
    int rc = file == NULL && isatty(STDIN_FILENO)
                 ? prompt(user, out, e)
                 : whole_file_read(file, (size_t)2 * PASSWORD_BYTES_MAX, out, e);

    return rc == 0 ? check(out, e) : rc;
}
