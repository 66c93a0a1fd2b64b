// SPDX-License-Identifier: Apache-2.0
//
// bench_http_load PORT CONNECTIONS REQUESTS KEYS PATH [FILE]: an HTTP load generator that requests
// PATH with a random key appended. Each keep-alive connection has one request in flight. FILE has a
// line for each key, with the text to append instead, a blank, and a bearer token.
#include <arpa/inet.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "tests/bench/bench.h"

struct asker {
    int fd;
    uint64_t asked_ns;
    size_t n;
    char answer[4096];
};

static char **key_lines; // the lines of FILE, each split into two strings; or NULL

static void read_key_lines(const char *path, size_t n)
{
    FILE *file = fopen(path, "r");

    key_lines = calloc(n, sizeof *key_lines);
    for (size_t i = 0; i < n; i++) {
        if (file == NULL || getline(&key_lines[i], &(size_t){0}, file) < 0 ||
            strchr(key_lines[i], ' ') == NULL)
            bench_die(path);
        key_lines[i][strcspn(key_lines[i], "\n")] = 0;
        key_lines[i][strcspn(key_lines[i], " ")] = 0;
    }
    fclose(file);
}

static void asker_connect(struct asker *a, uint16_t port, int poller)
{
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = a};

    a->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (a->fd < 0 || connect(a->fd, (struct sockaddr *)&to, sizeof to) != 0 ||
        epoll_ctl(poller, EPOLL_CTL_ADD, a->fd, &event) != 0)
        bench_die("connect");
}

static void asker_send(struct asker *a, const char *path, size_t key)
{
    char text[4096];
    int n;

    if (key_lines == NULL)
        n = snprintf(text, sizeof text, "GET %.400s%zu HTTP/1.1\r\nHost: localhost\r\n\r\n", path,
                     key);
    else
        n = snprintf(
            text, sizeof text,
            "GET %.400s%.400s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %.3000s\r\n\r\n",
            path, key_lines[key], key_lines[key] + strlen(key_lines[key]) + 1);

    a->n = 0;
    a->asked_ns = bench_now_ns();
    if (write(a->fd, text, (size_t)n) != n)
        bench_die("write");
}

// Returns whether the response, one row, is complete.
static bool asker_receive(struct asker *a)
{
    ssize_t n = read(a->fd, a->answer + a->n, sizeof a->answer - 1 - a->n);

    if (n <= 0)
        bench_die("read");
    a->n += (size_t)n;
    a->answer[a->n] = 0;
    if (strstr(a->answer, "}\n") == NULL)
        return false;
    if (strncmp(a->answer, "HTTP/1.1 200", 12) != 0)
        bench_die(a->answer);
    return true;
}

int main(int argc, char **argv)
{
    if (argc != 6 && argc != 7)
        bench_die("usage: bench_http_load PORT CONNECTIONS REQUESTS KEYS PATH [FILE]");
    size_t n_askers = strtoul(argv[2], NULL, 10), n = strtoul(argv[3], NULL, 10);
    size_t keys = strtoul(argv[4], NULL, 10), sent = 0, done = 0;
    struct asker *askers = calloc(n_askers, sizeof *askers);
    double *us = calloc(n + n_askers, sizeof *us);
    uint64_t seed = 1, began = bench_now_ns();
    int poller = epoll_create1(0);

    if (argc == 7)
        read_key_lines(argv[6], keys);
    for (; sent < n_askers; sent++) {
        asker_connect(&askers[sent], (uint16_t)strtoul(argv[1], NULL, 10), poller);
        asker_send(&askers[sent], argv[5], bench_random(&seed) % keys);
    }
    while (done < n) {
        struct epoll_event events[64];
        for (int i = 0, ready = epoll_wait(poller, events, 64, -1); i < ready; i++) {
            struct asker *a = events[i].data.ptr;
            if (!asker_receive(a))
                continue;
            us[done++] = (double)(bench_now_ns() - a->asked_ns) / 1e3;
            if (sent++ < n)
                asker_send(a, argv[5], bench_random(&seed) % keys);
        }
    }
    printf("rate %.0f\n", (double)n * 1e9 / (double)(bench_now_ns() - began));
    printf("p99_us %.1f\n", bench_quantile(us, n, 0.99));
    free(askers);
    free(us);
    return 0;
}
