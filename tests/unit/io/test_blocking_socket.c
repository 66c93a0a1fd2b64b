// SPDX-License-Identifier: Apache-2.0
//
// Each blocking call survives a suspension of its process, and ends on a signal or a timeout.
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "runtime/io/blocking_socket.h"
#include "tests/support/unit.h"

enum { HUNG_MS = 120000, SENT_BYTES = 64 << 20 }; // more than the kernel buffers
enum call { CONNECT, SEND, RECEIVE, PLAIN_RECV };

// A child process that makes one call, and the peer that keeps it waiting.
struct waiter {
    enum call call;
    pid_t child;
    int listener, client;
};

static uint8_t piece[1 << 16];

static void on_signal(int number)
{
    (void)number;
}

static bool send_much(int fd)
{
    ssize_t n = 0;

    for (ssize_t sent = 0; n >= 0 && sent < SENT_BYTES; sent += n)
        n = blocking_socket_send(fd, bytes_of(piece, sizeof piece));
    return n >= 0;
}

static bool make_call(const struct waiter *w, const struct addrinfo *address, int64_t ms)
{
    if (w->call == CONNECT)
        return blocking_socket_connect(address, ms) >= 0;
    if (w->call == SEND)
        return send_much(w->client);
    if (w->call == RECEIVE)
        return blocking_socket_receive(w->client, piece, 1) == 1;
    return recv(w->client, piece, 1, 0) == 1;
}

// Starts a child that exits with the errno of its call. `client` fills the listener's backlog.
static struct waiter start(enum call call, int64_t ms)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct addrinfo address = {
        .ai_family = AF_INET, .ai_addr = (struct sockaddr *)&at, .ai_addrlen = sizeof at};
    struct waiter w = {.call = call, .listener = socket(AF_INET, SOCK_STREAM, 0)};

    assert_int_equal(bind(w.listener, address.ai_addr, address.ai_addrlen), 0);
    assert_int_equal(getsockname(w.listener, address.ai_addr, &address.ai_addrlen), 0);
    assert_int_equal(listen(w.listener, 0), 0);
    w.client = blocking_socket_connect(&address, ms);
    assert_true(w.client >= 0);
    assert_int_equal(poll(&(struct pollfd){.fd = w.listener, .events = POLLIN}, 1, HUNG_MS), 1);
    w.child = fork();
    assert_true(w.child >= 0);
    if (w.child == 0)
        _exit(make_call(&w, &address, ms) ? 0 : errno);
    return w;
}

// Returns the letter that ps(1) shows: S while the child waits, and Z once it has exited.
static char state_of(const struct waiter *w)
{
    char path[64], state = 0;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)w->child);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    assert_int_equal(fscanf(file, "%*s %*s %c", &state), 1);
    fclose(file);
    return state;
}

static void wait_until_idle(const struct waiter *w)
{
    while (strchr("SZ", state_of(w)) == NULL)
        poll(NULL, 0, 1);
}

static void suspend_and_resume(const struct waiter *w)
{
    wait_until_idle(w);
    kill(w->child, SIGSTOP);
    assert_int_equal(waitpid(w->child, NULL, WUNTRACED), w->child);
    kill(w->child, SIGCONT);
    wait_until_idle(w);
}

static int errno_of(const struct waiter *w)
{
    int status;

    assert_int_equal(waitpid(w->child, &status, 0), w->child);
    close(w->client);
    close(w->listener);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void a_suspended_call_goes_on(void **state)
{
    (void)state;
    for (enum call call = CONNECT; call <= RECEIVE; call++) {
        struct waiter w = start(call, HUNG_MS);

        suspend_and_resume(&w);
        int peer = accept(w.listener, NULL, NULL);
        assert_int_equal(send(peer, "x", 1, 0), 1);
        while (state_of(&w) != 'Z')
            if (recv(peer, piece, sizeof piece, MSG_DONTWAIT) <= 0)
                poll(NULL, 0, 1);
        assert_int_equal(errno_of(&w), 0);
        close(peer);
    }
}

static void control_a_suspended_recv_fails(void **state)
{
    struct waiter w = start(PLAIN_RECV, HUNG_MS);

    (void)state;
    suspend_and_resume(&w);
    assert_int_equal(errno_of(&w), EINTR);
}

static void a_signal_handler_ends_a_call(void **state)
{
    (void)state;
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = on_signal, .sa_flags = SA_RESTART}, NULL);
    for (enum call call = CONNECT; call <= RECEIVE; call++) {
        struct waiter w = start(call, HUNG_MS);

        for (; state_of(&w) != 'Z'; poll(NULL, 0, 1))
            kill(w.child, SIGUSR1);
        assert_int_equal(errno_of(&w), EINTR);
    }
}

static void a_call_times_out(void **state)
{
    (void)state;
    for (enum call call = CONNECT; call <= RECEIVE; call++) {
        struct waiter w = start(call, 200);

        assert_int_equal(errno_of(&w), call == CONNECT ? ETIMEDOUT : EAGAIN);
    }
}

int suite_io_blocking_socket(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_suspended_call_goes_on),
        cmocka_unit_test(control_a_suspended_recv_fails),
        cmocka_unit_test(a_signal_handler_ends_a_call),
        cmocka_unit_test(a_call_times_out),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
