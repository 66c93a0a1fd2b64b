// SPDX-License-Identifier: Apache-2.0
//
// libcurl can block until a name lookup returns, so the thread may outlive http_thread_stop. It
// therefore shares nothing with the job, and the last of the two to let go frees the struct.
#include "runtime/connect/http/http_thread.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/thread.h"
#include "runtime/base/thread_start.h"
#include "runtime/connect/http/http_transfer.h"

enum { STOP_WAIT_MS = 2000, IDLE_WAIT_MS = 60000 };

// libcurl keeps an HTTP/2 connection after a stream has timed out, and cannot be told to drain one.
// A timeout therefore retires the whole pool: later requests get a new one, and the old connections
// close when their last request has ended.
struct connection_pool {
    CURLSH *share;
    int references; // its transfers, and the thread until it is retired
};

struct http_thread {
    struct thread thread;
    int event_fd; // readable when there are new requests, or the thread must stop

    pthread_mutex_t lock; // guards the fields up to `references`
    struct link submitted, finished;
    void (*wake)(void *arg);
    void *wake_arg;
    bool stopping;
    int references;

    // The remaining fields belong to the thread.
    struct http_endpoint endpoint;
    bool files_failed; // whether the last attempt to read the endpoint's files has failed
    CURLM *multi;
    struct connection_pool *pool;    // the one for new requests, or NULL
    struct link waiting;             // requests for which no transfer is idle
    struct link results;             // results that have not been handed over
    struct http_transfer *transfers; // one for each request that may be in flight
    struct http_transfer **idle;
    size_t n_transfers, n_idle;
};

static void move_all(struct link *from, struct link *to)
{
    for (struct link *l; (l = list_pop(from)) != NULL;)
        list_push(to, l);
}

static void release_pool(struct connection_pool **pool)
{
    if (*pool != NULL && --(*pool)->references == 0) {
        (void)libcurl.share_cleanup((*pool)->share);
        heap_free(*pool);
    }
    *pool = NULL;
}

static bool add_transfer(struct http_thread *t, struct http_transfer *x)
{
    if (t->pool == NULL) {
        t->pool = heap_alloc(sizeof *t->pool);
        *t->pool = (struct connection_pool){.share = libcurl.share_init(), .references = 1};
        if (t->pool->share == NULL || libcurl.share_set(t->pool->share, CURLSHOPT_SHARE,
                                                        CURL_LOCK_DATA_CONNECT) != CURLSHE_OK) {
            release_pool(&t->pool);
            return false;
        }
    }
    x->pool = t->pool;
    x->pool->references++;
    libcurl.set(x->handle, CURLOPT_SHARE, x->pool->share);
    return libcurl.multi_add(t->multi, x->handle) == CURLM_OK;
}

static void remove_transfer(struct http_thread *t, struct http_transfer *x)
{
    (void)libcurl.multi_remove(t->multi, x->handle);
    libcurl.set(x->handle, CURLOPT_SHARE, NULL);
    release_pool(&x->pool);
}

// Closes the connections, and frees what belongs to the thread.
static void close_transfers(struct http_thread *t)
{
    for (struct http_transfer *x = t->transfers; x < t->transfers + t->n_transfers; x++) {
        if (x->exchange != NULL) {
            remove_transfer(t, x);
            list_push(&t->results, &x->exchange->link);
        }
        http_transfer_deinit(x);
    }
    release_pool(&t->pool);
    if (t->multi != NULL)
        (void)libcurl.multi_cleanup(t->multi);
    http_exchanges_free(&t->waiting);
    http_exchanges_free(&t->results);
    http_endpoint_deinit(&t->endpoint);
    heap_free(t->transfers);
    heap_free((void *)t->idle);
}

static void release(struct http_thread *t)
{
    pthread_mutex_lock(&t->lock);
    bool is_last = --t->references == 0;
    pthread_mutex_unlock(&t->lock);
    if (!is_last)
        return;
    http_exchanges_free(&t->submitted);
    http_exchanges_free(&t->finished);
    if (t->event_fd >= 0)
        close(t->event_fd);
    wakeup_deinit(&t->thread.wakeup);
    pthread_mutex_destroy(&t->lock);
    heap_free(t);
}

// --- the thread ---

static void refuse(struct http_thread *t, struct http_exchange *x, const char *why)
{
    x->not_sent = true;
    buf_append_str(&x->response, why);
    list_push(&t->results, &x->link);
}

// Reads the sink's files if they have changed, and logs the first of a series of failures.
static int refresh_endpoint(struct http_thread *t, struct err *e)
{
    if (t->endpoint.valid && fail_switch("http_signs_once")) // a deliberate bug for tests
        return 0;
    int rc = http_endpoint_refresh(&t->endpoint, e);

    if (rc != 0 && !t->files_failed)
        warn_server(CODE("sink-blocked"), "sink", "%s sends nothing until its files are valid: %s",
                    t->endpoint.settings.name, e->text);
    t->files_failed = rc != 0;
    return rc;
}

static void start_waiting_requests(struct http_thread *t)
{
    struct err e = {0};

    if (list_empty(&t->waiting) || t->n_idle == 0)
        return;
    int rc = refresh_endpoint(t, &e);

    while (!list_empty(&t->waiting) && t->n_idle > 0) {
        struct http_exchange *x = container_of(list_pop(&t->waiting), struct http_exchange, link);
        struct http_transfer *transfer = t->idle[t->n_idle - 1];

        if (rc != 0) {
            refuse(t, x, e.text);
            continue;
        }
        http_transfer_begin(transfer, &t->endpoint, x);
        if (add_transfer(t, transfer)) {
            t->n_idle--;
        } else {
            remove_transfer(t, transfer);
            transfer->exchange = NULL;
            refuse(t, x, "libcurl cannot start a request");
        }
    }
}

static void collect_results(struct http_thread *t)
{
    int left;

    for (CURLMsg *m; (m = libcurl.multi_read(t->multi, &left)) != NULL;) {
        char *owner = NULL;

        if (m->msg != CURLMSG_DONE)
            continue;
        (void)libcurl.getinfo(m->easy_handle, CURLINFO_PRIVATE, &owner);
        struct http_transfer *transfer = (void *)owner;
        CURLcode code = m->data.result;

        ASSERT(transfer != NULL);
        if (code == CURLE_OPERATION_TIMEDOUT && transfer->pool == t->pool &&
            !fail_switch("http_keeps_connections"))
            release_pool(&t->pool);
        remove_transfer(t, transfer);
        list_push(&t->results, &http_transfer_end(transfer, &t->endpoint.settings, code)->link);
        t->idle[t->n_idle++] = transfer;
    }
}

// Hands the results over and takes the new requests. Returns false if the thread must stop.
static bool exchange_with_job(struct http_thread *t)
{
    pthread_mutex_lock(&t->lock);
    bool running = !t->stopping, has_results = !list_empty(&t->results);

    move_all(&t->results, &t->finished);
    move_all(&t->submitted, &t->waiting);
    if (running && has_results)
        t->wake(t->wake_arg);
    pthread_mutex_unlock(&t->lock);
    return running;
}

static void wait_for_events(struct http_thread *t)
{
    struct curl_waitfd own = {.fd = t->event_fd, .events = CURL_WAIT_POLLIN};
    eventfd_t count;

    (void)libcurl.multi_wait(t->multi, &own, 1, IDLE_WAIT_MS, NULL);
    if (own.revents != 0)
        (void)eventfd_read(t->event_fd, &count);
}

static void *run(void *arg)
{
    struct http_thread *t = arg;
    int running;

    (void)refresh_endpoint(t, &(struct err){0}); // a wrong path shows before the first record
    while (exchange_with_job(t)) {
        start_waiting_requests(t);
        (void)libcurl.multi_perform(t->multi, &running);
        collect_results(t);
        if (list_empty(&t->results))
            wait_for_events(t);
    }
    close_transfers(t);
    release(t);
    return NULL;
}

// --- the job's side ---

static int open_transfers(struct http_thread *t, struct err *e)
{
    const struct sink_settings *s = &t->endpoint.settings;
    size_t n = (size_t)s->concurrency;
    int rc = 0;

    t->transfers = heap_zalloc(n * sizeof *t->transfers);
    t->idle = (struct http_transfer **)heap_alloc(n * sizeof *t->idle);
    t->multi = libcurl.multi_init();
    if (t->multi == NULL)
        return err_set(e, LEAT_ENOMEM, "cannot create a libcurl handle");
    (void)libcurl.multi_set(t->multi, CURLMOPT_MAXCONNECTS, (long)n);
    while (t->n_transfers < n && rc == 0) {
        t->idle[t->n_idle++] = &t->transfers[t->n_transfers];
        rc = http_transfer_init(&t->transfers[t->n_transfers++], s, e);
    }
    return rc;
}

int http_thread_start(struct http_thread **out, const struct sink_settings *settings,
                      void (*wake)(void *arg), void *wake_arg, struct err *e)
{
    int rc = libcurl_load(e);

    ASSERT(settings->concurrency >= 1 && settings->concurrency <= SINK_CONCURRENCY_MAX);
    if (rc != 0)
        return rc;
    struct http_thread *t = heap_alloc(sizeof *t);

    *t = (struct http_thread){.wake = wake, .wake_arg = wake_arg, .references = 2};
    pthread_mutex_init(&t->lock, NULL);
    wakeup_init(&t->thread.wakeup);
    list_init(&t->submitted);
    list_init(&t->finished);
    list_init(&t->waiting);
    list_init(&t->results);
    http_endpoint_init(&t->endpoint, settings);
    t->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    rc = t->event_fd >= 0 ? open_transfers(t, e) : err_errno(e, errno, "eventfd");
    if (rc == 0 && thread_start(&t->thread.id, "http-sink", run, t) != 0)
        rc = err_set(e, LEAT_ENOMEM, "cannot start the thread of sink %s", settings->name);
    if (rc != 0) {
        close_transfers(t);
        t->references = 1;
        release(t);
        return rc;
    }
    t->thread.started = true;
    *out = t;
    return 0;
}

void http_thread_stop(struct http_thread *t)
{
    pthread_mutex_lock(&t->lock);
    t->stopping = true;
    pthread_mutex_unlock(&t->lock);
    (void)eventfd_write(t->event_fd, 1);
    thread_end(&t->thread, STOP_WAIT_MS);
    release(t);
}

void http_thread_send(struct http_thread *t, struct http_exchange *x)
{
    pthread_mutex_lock(&t->lock);
    bool is_first = list_empty(&t->submitted);
    list_push(&t->submitted, &x->link);
    pthread_mutex_unlock(&t->lock);
    if (is_first)
        (void)eventfd_write(t->event_fd, 1);
}

void http_thread_collect(struct http_thread *t, struct link *out)
{
    pthread_mutex_lock(&t->lock);
    move_all(&t->finished, out);
    pthread_mutex_unlock(&t->lock);
}
