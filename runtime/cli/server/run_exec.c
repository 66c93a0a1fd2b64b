// SPDX-License-Identifier: Apache-2.0
//
// A supervisor process: it only waits for its two children, so it can remove the temporary
// directory however they exit.
//
//   waiting for           on SIGINT, SIGTERM, SIGHUP    if the server exits
//   server startup        stop it; exit 128 + signal    exit with its code
//   the command           forward it to the command     noticed afterwards; exit is not 0
//   server shutdown       kill it                       remove the directory
//
// The server has its own process group, so the command can still use it to clean up after Ctrl-C.
// The server's output goes to a file, which is printed if anything fails.
#include "runtime/cli/server/run_exec.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "runtime/base/tmpdir.h"
#include "runtime/datadir/admin.h"
#include "runtime/io/file.h"

enum { POLL_NS = 10000000, BY_SIGNAL = 128, NOT_RUN = 127 };

struct child {
    pid_t pid; // 0 if the child process is not running
    int code;
};

struct supervisor {
    struct args *args;
    struct arena arena;
    const char *dir, *data, *ready, *log;
    sigset_t signals, mask_before;
    struct child server, command;
};

static bool is_running(struct child *c)
{
    int status;

    if (c->pid > 0 && waitpid(c->pid, &status, WNOHANG) == c->pid)
        *c = (struct child){0,
                            WIFEXITED(status) ? WEXITSTATUS(status) : BY_SIGNAL + WTERMSIG(status)};
    return c->pid > 0;
}

// Forks. Returns 1 in the child, which receives SIGTERM if this process is killed.
static int spawn(struct supervisor *s, struct child *c, struct err *e)
{
    pid_t parent = getpid(), pid = fork();

    if (pid < 0)
        return err_errno(e, errno, "cannot start a process");
    c->pid = pid;
    if (pid > 0)
        return 0;
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent)
        _exit(EXIT_FAILED);
    sigprocmask(SIG_SETMASK, &s->mask_before, NULL);
    return 1;
}

static int start_server(struct supervisor *s, int (*serve)(struct args *a), struct err *e)
{
    const char *const options[][2] = {{"--data", s->data},
                                      {"--ready-file", s->ready},
                                      {"--kafka-listen", "127.0.0.1:0"},
                                      {"--kafka-advertise", "127.0.0.1"},
                                      {"--http-listen", "127.0.0.1:0"}};
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(options) && rc == 0; i++)
        if (!args_has(s->args, options[i][0]))
            rc = args_add(s->args, options[i][0], options[i][1], e);
    if (rc == 0)
        rc = spawn(s, &s->server, e);
    if (rc <= 0)
        return rc;
    setpgid(0, 0);
    unsetenv("NOTIFY_SOCKET");
    int log = open(s->log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (log < 0) {
        fprintf(stderr, "leat run: cannot create the server's log %s: %s; check TMPDIR\n", s->log,
                strerror(errno));
        _exit(EXIT_FAILED);
    }
    if (!args_has(s->args, "--verbose"))
        dup2(log, STDERR_FILENO);
    dup2(log, STDOUT_FILENO);
    rc = serve(s->args);
    fflush(NULL);
    _exit(rc);
}

// Waits for the server to start. Returns 0 once it is ready, or else the exit code to fail with.
static int await_server(struct supervisor *s)
{
    while (access(s->ready, F_OK) != 0) {
        if (!is_running(&s->server))
            return s->server.code != 0 ? s->server.code : EXIT_FAILED;
        int number = sigtimedwait(&s->signals, NULL, &(struct timespec){.tv_nsec = POLL_NS});
        if (number > 0 && number != SIGCHLD)
            return BY_SIGNAL + number;
    }
    return EXIT_OK;
}

static int start_command(struct supervisor *s, struct err *e)
{
    struct admin admin;
    int rc = admin_read(s->data, &s->arena, &admin, e);

    if (rc == 0)
        rc = spawn(s, &s->command, e);
    if (rc <= 0)
        return rc;
    const char *kafka = admin.public_kafka != NULL ? admin.public_kafka : admin.kafka;
    const char *http = admin.public_http != NULL ? admin.public_http : admin.http;
    if (setenv("LEAT_BROKERS", kafka, 1) == 0 && setenv("LEAT_HTTP", http, 1) == 0 &&
        setenv("LEAT_DATA", s->data, 1) == 0 && setenv("LEAT_TOKEN", admin.token, 1) == 0)
        execl("/bin/sh", "sh", "-c", args_get(s->args, "--exec", ""), (char *)NULL);
    perror("leat run: /bin/sh");
    _exit(NOT_RUN);
}

// Waits for the command and forwards signals, except Ctrl-C, which the terminal has already
// delivered to it.
static int await_command(struct supervisor *s)
{
    siginfo_t info;

    while (is_running(&s->command)) {
        int number = sigwaitinfo(&s->signals, &info);
        if (number > 0 && number != SIGCHLD && (number != SIGINT || info.si_code != SI_KERNEL))
            kill(s->command.pid, number);
    }
    return s->command.code;
}

static void stop_server(struct supervisor *s)
{
    if (is_running(&s->server))
        kill(s->server.pid, SIGTERM);
    while (is_running(&s->server)) {
        int number = sigwaitinfo(&s->signals, NULL);
        if (number > 0 && number != SIGCHLD)
            kill(s->server.pid, SIGKILL);
    }
}

static int run_in_dir(struct supervisor *s, int (*serve)(struct args *a))
{
    struct buf log = BUF_EMPTY;
    struct err e = {0};

    if (tmpdir_create(&s->arena, &s->dir, &e) != 0)
        return command_failed(s->args, &e);
    s->data = arena_printf(&s->arena, "%s/data", s->dir);
    s->ready = arena_printf(&s->arena, "%s/ready", s->dir);
    s->log = arena_printf(&s->arena, "%s/log", s->dir);
    int code = start_server(s, serve, &e) == 0 ? await_server(s) : command_failed(s->args, &e);
    bool started = code == EXIT_OK;

    if (started)
        code = start_command(s, &e) == 0 ? await_command(s) : command_failed(s->args, &e);
    stop_server(s);
    if (code != EXIT_OK || s->server.code != EXIT_OK) {
        if (started)
            fprintf(stderr,
                    "leat run: the command exited with %d and the server with %d. Server log:\n",
                    code, s->server.code);
        if (io_file_load(s->log, SIZE_MAX, &log, NULL) == 0)
            fwrite(log.p, 1, log.n, stderr);
        buf_deinit(&log);
    }
    tmpdir_remove(s->dir);
    return code == EXIT_OK && s->server.code != EXIT_OK ? EXIT_FAILED : code;
}

int run_exec_run(struct args *a, int (*serve)(struct args *a))
{
    static const char *const refused[] = {"--data", "--ready-file", "--until", "--kafka"};
    static const int watched[] = {SIGCHLD, SIGINT, SIGTERM, SIGHUP};
    struct supervisor s = {.args = a};

    for (size_t i = 0; i < ARRAY_LEN(refused); i++)
        if (args_has(a, refused[i]))
            return usage_error(
                a, "--exec runs its own temporary server and cannot be combined with %s",
                refused[i]);
    signal(SIGCHLD, SIG_DFL); // an inherited SIG_IGN would discard exit codes
    sigemptyset(&s.signals);
    for (size_t i = 0; i < ARRAY_LEN(watched); i++)
        sigaddset(&s.signals, watched[i]);
    sigprocmask(SIG_BLOCK, &s.signals, &s.mask_before);
    int code = run_in_dir(&s, serve);
    arena_deinit(&s.arena);
    return code;
}
