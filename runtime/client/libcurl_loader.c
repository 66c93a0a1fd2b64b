// SPDX-License-Identifier: Apache-2.0
#include "runtime/client/libcurl_loader.h"

#include <pthread.h>

#include "runtime/base/dynlib.h"

struct libcurl libcurl;

static int bind_functions(struct err *e)
{
    void *library = dynlib_open("LEAT_LIBCURL", "libcurl.so.4");
    bool bound = true;

#define X(name, field) bound = bound && dynlib_bind(library, #name, (void *)&libcurl.field);
    LIBCURL_FUNCTIONS(X)
#undef X
    if (!bound)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "cannot load libcurl (%s); on Debian: apt-get install libcurl4, or set "
                       "LEAT_LIBCURL to its path",
                       dynlib_error());
    if (libcurl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return err_set(e, LEAT_EUNSUPPORTED, "cannot initialize libcurl");
    return 0;
}

int libcurl_load(struct err *e)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static bool loaded;

    pthread_mutex_lock(&lock);
    int rc = loaded ? 0 : bind_functions(e);
    loaded = rc == 0;
    pthread_mutex_unlock(&lock);
    return rc;
}

// --- a single GET ---

struct get_transfer {
    const struct libcurl_request *request;
    struct buf *body;
};

static size_t on_get_body(char *p, size_t size, size_t n, void *arg)
{
    struct get_transfer *t = arg;

    if (size * n > t->request->bytes_max - t->body->n)
        return 0;
    buf_append(t->body, p, size * n);
    return size * n;
}

// libcurl calls this at least once a second.
static int on_get_progress(void *cancel, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                           curl_off_t sent)
{
    (void)to_get, (void)got, (void)to_send, (void)sent;
    return wakeup_ended(cancel);
}

int libcurl_get(const struct libcurl_request *request, struct buf *body, struct err *e)
{
    struct get_transfer t = {request, body};
    CURL *h = libcurl.init();
    long status = 0;

    if (h == NULL)
        return err_set(e, LEAT_ECONNECT, "cannot initialize libcurl");
    libcurl.set(h, CURLOPT_URL, request->url);
    libcurl.set(h, CURLOPT_NOSIGNAL, 1L);
    libcurl.set(h, CURLOPT_TIMEOUT_MS, (long)request->timeout_ms);
    libcurl.set(h, CURLOPT_USERAGENT, "leat/" LEAT_VERSION);
    libcurl.set(h, CURLOPT_WRITEFUNCTION, on_get_body);
    libcurl.set(h, CURLOPT_WRITEDATA, &t);
    libcurl.set(h, CURLOPT_XFERINFOFUNCTION, on_get_progress);
    libcurl.set(h, CURLOPT_XFERINFODATA, request->cancel);
    libcurl.set(h, CURLOPT_NOPROGRESS, 0L);
    if (request->is_loopback)
        libcurl.set(h, CURLOPT_PROXY, "");
    if (request->ca != NULL) {
        libcurl.set(h, CURLOPT_CAINFO, request->ca);
        libcurl.set(h, CURLOPT_CAPATH, NULL);
    }
    CURLcode code = libcurl.perform(h);

    libcurl.getinfo(h, CURLINFO_RESPONSE_CODE, &status);
    libcurl.cleanup(h);
    if (code == CURLE_WRITE_ERROR)
        return err_set(e, LEAT_ECONNECT, "the response is larger than %zu bytes",
                       request->bytes_max);
    if (code != CURLE_OK)
        return err_set(e, LEAT_ECONNECT, "%s", libcurl.describe(code));
    if (status != 200)
        return err_set(e, LEAT_ECONNECT, "the response has status %ld%s", status,
                       status / 100 == 3 ? "; leat follows no redirect, so use its target" : "");
    return 0;
}
