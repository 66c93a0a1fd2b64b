// SPDX-License-Identifier: Apache-2.0
//
// bench_command_load PORT TOKEN CONNECTIONS REQUESTS WAY: a closed-loop load generator for the jobs
// of commands.py. Each connection books on 16 accounts of its own, with the expected version and an
// idempotency key. WAY is `command`, or `produce` for a record and then a query for its result.
#include <arpa/inet.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

#include "tests/bench/bench.h"

enum { ACCOUNTS = 16, EVENTS = 64 };

struct client {
    int fd;
    size_t number, n_sent;
    bool has_produced; // the next response is that of the query
    uint64_t began_ns;
    size_t n;
    char response[4096];
};

static const char *token;
static bool produces;

static void client_connect(struct client *c, uint16_t port, int poller)
{
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};

    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&to, sizeof to) != 0 ||
        epoll_ctl(poller, EPOLL_CTL_ADD, c->fd, &event) != 0) {
        bench_die("connect");
    }
}

static void client_write(struct client *c, const char *target, const char *headers,
                         const char *body)
{
    char text[2048];
    int n = snprintf(text, sizeof text,
                     "%.400s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %.200s\r\n%.200s"
                     "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%.400s",
                     target, token, headers, strlen(body), body);

    c->n = 0;
    if (write(c->fd, text, (size_t)n) != n) {
        bench_die("write");
    }
}

// Sends the next command. The first one of each account opens it.
static void client_send(struct client *c)
{
    size_t account = (c->number * ACCOUNTS) + (c->n_sent % ACCOUNTS);
    size_t version = c->n_sent++ / ACCOUNTS;
    char target[128];
    char headers[128];
    char body[256];

    c->began_ns = bench_now_ns();
    c->has_produced = false;
    if (produces) {
        (void)snprintf(body, sizeof body,
                       "{\"key\":\"a%zu\",\"value\":{\"key\":\"%zu-%zu\",\"version\":%zu,"
                       "\"amount\":5}}",
                       account, c->number, c->n_sent, version);
        client_write(c, "POST /v1/topics/requests/records", "", body);
    } else if (version == 0) {
        (void)snprintf(body, sizeof body, "{\"id\":\"a%zu\"}", account);
        client_write(c, "POST /accounts", "", body);
    } else {
        (void)snprintf(target, sizeof target, "POST /accounts/a%zu/bookings", account);
        (void)snprintf(
            headers, sizeof headers, "Idempotency-Key: \"%016llx\"\r\nIf-Match: \"%zu\"\r\n",
            (unsigned long long)((c->number << 32 | c->n_sent) * 0x9e3779b97f4a7c15ULL), version);
        client_write(c, target, headers, "{\"amount\":5}");
    }
}

// Returns whether the command has its result.
static bool client_receive(struct client *c)
{
    ssize_t n = read(c->fd, c->response + c->n, sizeof c->response - 1 - c->n);
    char target[256];

    if (n <= 0) {
        bench_die("read");
    }
    c->n += (size_t)n;
    c->response[c->n] = 0;
    const char *body = strstr(c->response, "\r\n\r\n");
    const char *length = strstr(c->response, "Content-Length: ");
    if (body == NULL || length == NULL || strlen(body + 4) < strtoul(length + 16, NULL, 10)) {
        return false;
    }
    if (strncmp(c->response, "HTTP/1.1 200", 12) != 0) {
        bench_die(c->response);
    }
    if (!produces || c->has_produced) {
        return true;
    }
    c->has_produced = true;
    (void)snprintf(target, sizeof target, "GET /results/%zu-%zu?min_position=requests:0@%lu",
                   c->number, c->n_sent, strtoul(strchr(body, '@') + 1, NULL, 10));
    client_write(c, target, "", "");
    return false;
}

int main(int argc, char **argv)
{
    if (argc != 6) {
        bench_die("usage: bench_command_load PORT TOKEN CONNECTIONS REQUESTS command|produce");
    }
    size_t n_clients = strtoul(argv[3], NULL, 10);
    size_t n = strtoul(argv[4], NULL, 10);
    struct client *clients = calloc(n_clients, sizeof *clients);
    double *us = calloc(n + n_clients, sizeof *us);
    uint64_t began_ns = bench_now_ns();
    int poller = epoll_create1(0);
    size_t sent = 0;
    struct rusage usage;

    token = argv[2];
    produces = strcmp(argv[5], "produce") == 0;
    for (; sent < n_clients; sent++) {
        clients[sent].number = sent;
        client_connect(&clients[sent], (uint16_t)strtoul(argv[1], NULL, 10), poller);
        client_send(&clients[sent]);
    }
    for (size_t done = 0; done < n;) {
        struct epoll_event events[EVENTS];

        for (int i = 0, ready = epoll_wait(poller, events, EVENTS, -1); i < ready; i++) {
            struct client *c = events[i].data.ptr;

            if (client_receive(c)) {
                us[done++] = (double)(bench_now_ns() - c->began_ns) / 1e3;
                if (sent++ < n) {
                    client_send(c);
                }
            }
        }
    }
    double seconds = (double)(bench_now_ns() - began_ns) / 1e9;
    getrusage(RUSAGE_SELF, &usage);
    printf("rate %.0f\np50_us %.1f\n", (double)n / seconds, bench_quantile(us, n, 0.5));
    printf("p99_us %.1f\n", bench_quantile(us, n, 0.99));
    printf("own_cpu %.3f\n", ((double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                              ((double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6)) /
                                 seconds);
    free(clients);
    free(us);
    return 0;
}
