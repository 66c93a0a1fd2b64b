// SPDX-License-Identifier: Apache-2.0
//
// The receiver and the baseline sender of the benchmark of HTTP sinks (sinks.py).
//
//   bench_webhooks receive COUNT DELAY_MS    prints its port, answers COUNT records after the
//                                            delay, and prints their rate
//   bench_webhooks send URL COUNT IN_FLIGHT  posts signed bodies of 200 bytes with bare libcurl
//
// A request with the field "fail" gets that status, and its records are not counted.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/base/base64.h"
#include "runtime/base/clock.h"
#include "runtime/client/libcurl_loader.h"
#include "runtime/io/crypto.h"

enum { CONNECTIONS_MAX = 300, BODY_BYTES = 200, READ_BYTES = 65536 };

static void require(bool ok, const char *what)
{
    if (ok)
        return;
    perror(what);
    exit(1);
}

static int64_t now_ns(void)
{
    return clock_mono_ns(clock_system());
}

// --- the receiver ---

struct connection {
    struct buf in;
    int64_t records; // those of the request that waits for its response; 0: there is none
    int64_t due_ns;
    int status;
};

struct receiver {
    struct pollfd fds[CONNECTIONS_MAX]; // the first is the listener
    struct connection connections[CONNECTIONS_MAX];
    nfds_t n;
    int64_t delay_ns, first_ns, answered;
};

// Removes a complete request from the buffer and returns its number of records, or returns 0.
static int64_t take_request(struct buf *in, int *status)
{
    const char *text = buf_cstr(in), *body = strstr(text, "\r\n\r\n");
    const char *length = strstr(text, "Content-Length: ");
    int64_t items = 0;

    if (body == NULL || length == NULL ||
        in->n < (size_t)(body + 4 - text) + strtoul(length + strlen("Content-Length: "), NULL, 10))
        return 0;
    for (const char *at = body; (at = strstr(at + 1, "\"data\":")) != NULL;)
        items++;

    const char *fail = strstr(body, "\"fail\":");
    *status = fail != NULL ? (int)strtol(strchr(fail, ':') + 1, NULL, 10) : 200;
    buf_clear(in);
    return items > 0 ? items : 1;
}

static void read_from(struct receiver *r, nfds_t i)
{
    struct connection *c = &r->connections[i];

    buf_reserve(&c->in, READ_BYTES);
    ssize_t n = read(r->fds[i].fd, c->in.p + c->in.n, READ_BYTES);

    require(n > 0, "the sender has closed a connection");
    c->in.n += (size_t)n;
    c->records = take_request(&c->in, &c->status);
    c->due_ns = now_ns() + r->delay_ns;
    if (r->first_ns == 0)
        r->first_ns = now_ns();
}

// Sends the responses that are due. Returns the nanoseconds until the next one, at most a second.
static int64_t respond(struct receiver *r)
{
    int64_t now = now_ns(), wait = 999999999;

    for (nfds_t i = 1; i < r->n; i++) {
        struct connection *c = &r->connections[i];

        if (c->records > 0 && c->due_ns <= now) {
            char head[64];
            int n = snprintf(head, sizeof head, "HTTP/1.1 %d Status\r\nContent-Length: 0\r\n\r\n",
                             c->status);

            require(write(r->fds[i].fd, head, (size_t)n) == n, "write");
            r->answered += c->status == 200 ? c->records : 0;
            c->records = 0;
        } else if (c->records > 0 && c->due_ns - now < wait) {
            wait = c->due_ns - now;
        }
    }
    return wait;
}

static void receive(int64_t count, int64_t delay_ms)
{
    static struct receiver r;
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    int listener = socket(AF_INET, SOCK_STREAM, 0);

    require(listener >= 0 && bind(listener, (struct sockaddr *)&at, size) == 0 &&
                listen(listener, CONNECTIONS_MAX) == 0 &&
                getsockname(listener, (struct sockaddr *)&at, &size) == 0 &&
                setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0,
            "listen");
    printf("%d\n", ntohs(at.sin_port));
    (void)fflush(stdout);
    r.fds[r.n++] = (struct pollfd){listener, POLLIN, 0};
    r.delay_ns = delay_ms * 1000000;
    for (int64_t wait = 0; r.answered < count; wait = respond(&r)) {
        require(ppoll(r.fds, r.n, &(struct timespec){0, wait}, NULL) >= 0, "ppoll");
        for (nfds_t i = 1; i < r.n; i++)
            if (r.fds[i].revents != 0)
                read_from(&r, i);
        if (r.fds[0].revents != 0 && r.n < CONNECTIONS_MAX)
            r.fds[r.n++] = (struct pollfd){accept(listener, NULL, NULL), POLLIN, 0};
    }
    printf("%.1f\n", (double)count * 1e9 / (double)(now_ns() - r.first_ns));
}

// --- the sender ---

struct transfer {
    CURL *handle;
    struct curl_slist *headers;
    struct buf text;
};

static void add_header(struct transfer *t)
{
    t->headers = libcurl.append(t->headers, buf_cstr(&t->text));
    buf_clear(&t->text);
}

static void post(CURLM *multi, struct transfer *t, struct bytes body, int64_t number)
{
    long long seconds = clock_wall_ms(clock_system()) / 1000, id = number;
    uint8_t mac[CRYPTO_SHA256_BYTES];

    libcurl.free_all(t->headers);
    t->headers = libcurl.append(NULL, "Content-Type: application/json");
    buf_printf(&t->text, "%032llx.%lld.%.*s", id, seconds, BYTES_FMT(body));
    crypto_hmac(CRYPTO_SHA256, bytes_of(body.p, sizeof mac), buf_bytes(&t->text), mac);
    buf_clear(&t->text);
    buf_append_str(&t->text, "webhook-signature: v1,");
    base64_append(&t->text, bytes_of(mac, sizeof mac));
    add_header(t);
    buf_printf(&t->text, "webhook-id: %032llx", id);
    add_header(t);
    buf_printf(&t->text, "Idempotency-Key: %032llx", id);
    add_header(t);
    buf_printf(&t->text, "webhook-timestamp: %lld", seconds);
    add_header(t);
    libcurl.set(t->handle, CURLOPT_HTTPHEADER, t->headers);
    require(libcurl.multi_add(multi, t->handle) == CURLM_OK, "curl_multi_add_handle");
}

static void send_all(const char *url, int64_t count, int64_t in_flight)
{
    static struct transfer transfers[CONNECTIONS_MAX];
    static char body[BODY_BYTES + 1];
    int64_t started = 0, done = 0;
    int left;

    require(in_flight < CONNECTIONS_MAX && libcurl_load(NULL) == 0, "libcurl");
    CURLM *multi = libcurl.multi_init();

    memset(body, '1', BODY_BYTES);
    libcurl.multi_set(multi, CURLMOPT_MAXCONNECTS, (long)in_flight);
    for (struct transfer *t = transfers; started < in_flight && started < count; t++) {
        t->handle = libcurl.init();
        libcurl.set(t->handle, CURLOPT_URL, url);
        libcurl.set(t->handle, CURLOPT_PROXY, "");
        libcurl.set(t->handle, CURLOPT_NOSIGNAL, 1L);
        libcurl.set(t->handle, CURLOPT_POSTFIELDS, body);
        libcurl.set(t->handle, CURLOPT_PRIVATE, t);
        post(multi, t, bytes_str(body), started++);
    }
    while (done < count) {
        int64_t before = done;

        libcurl.multi_perform(multi, &left);
        for (CURLMsg *m; (m = libcurl.multi_read(multi, &left)) != NULL; done++) {
            char *t = NULL;

            require(m->data.result == CURLE_OK, libcurl.describe(m->data.result));
            libcurl.getinfo(m->easy_handle, CURLINFO_PRIVATE, &t);
            libcurl.multi_remove(multi, m->easy_handle);
            if (started < count)
                post(multi, (void *)t, bytes_str(body), started++);
        }
        if (done == before)
            libcurl.multi_wait(multi, NULL, 0, 1000, NULL);
    }
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], "receive") == 0)
        receive(strtoll(argv[2], NULL, 10), strtoll(argv[3], NULL, 10));
    else if (argc == 5 && strcmp(argv[1], "send") == 0)
        send_all(argv[2], strtoll(argv[3], NULL, 10), strtoll(argv[4], NULL, 10));
    else
        return 2;
    return 0;
}
