// SPDX-License-Identifier: Apache-2.0
#include "runtime/registry/remote_http_client.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "runtime/base/host_port_address.h"
#include "runtime/base/blocking_assert.h"
#include "runtime/base/heap.h"
#include "runtime/base/http_escape.h"
#include "runtime/base/limits.h"
#include "runtime/base/secret_file.h"
#include "runtime/client/http_get.h"
#include "runtime/client/libcurl_loader.h"
#include "runtime/schema/json_object.h"

#define MEDIA_TYPE "application/vnd.schemaregistry.v1+json"

enum { FIRST_NOT_FOUND = 40401, LAST_NOT_FOUND = 40499 };

struct remote {
    struct arena arena;
    struct remote_access access;
    bool is_loopback;
    remote_transport *transport; // NULL: libcurl
    void *transport_arg;
    atomic_bool canceled;
    pthread_mutex_t lock; // guards the fields below, and is held during a request
    CURL *handle;         // NULL until the library is loaded
    struct curl_slist *headers;
    char curl_error[CURL_ERROR_SIZE];
};

// --- opening ---

// Validates the URL. Errors never quote it, because an invalid URL may contain a password.
static int check_url(struct remote *r, struct err *e)
{
    const char *url = r->access.url;
    size_t scheme = strncmp(url, "https://", 8) == 0 ? 8 : strncmp(url, "http://", 7) == 0 ? 7 : 0;
    struct bytes authority = bytes_of(url + scheme, strcspn(url + scheme, "/"));
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (strchr(url, '@') != NULL)
        return err_set(e, LEAT_EUSAGE,
                       "a registry's URL must not contain a user or a password; in leat.lua, write "
                       "registry = { url = ..., user = ..., password_file = ... }");
    if (scheme == 0 || strpbrk(url, "?# \t\r\n") != NULL ||
        address_parse((const char *)arena_copy(&r->arena, authority).p, host, &port, 80) != 0)
        return err_set(e, LEAT_EUSAGE,
                       "a registry's URL must be http://HOST:PORT or https://HOST:PORT, optionally "
                       "with a path");
    r->is_loopback = address_is_loopback(host);
    return 0;
}

static int check_login(struct remote *r, struct err *e)
{
    const struct remote_access *x = &r->access;

    if ((x->user != NULL) != (x->password_file != NULL))
        return err_set(e, LEAT_EUSAGE,
                       "the registry at %s needs both a user and a password file, "
                       "or neither",
                       x->url);
    if (x->ca != NULL && strncmp(x->url, "https:", 6) != 0)
        return err_set(e, LEAT_EUSAGE, "certificates are given, but %s is not https", x->url);
    if (x->token != NULL && !r->is_loopback && strncmp(x->url, "https:", 6) != 0)
        return err_set(e, LEAT_EUSAGE, "%s is not https, so a token would be sent unencrypted",
                       x->url);
    const char *files[] = {x->password_file, x->ca};
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        if (files[i] != NULL && access(files[i], R_OK) != 0)
            return err_set(e, LEAT_EUSAGE, "the registry at %s: cannot read %s: %s", x->url,
                           files[i], strerror(errno));
    return 0;
}

static const char *copy_string(struct remote *r, const char *text)
{
    return text != NULL ? arena_strdup(&r->arena, text) : NULL;
}

int remote_open(struct remote **out, const struct remote_access *access, struct err *e)
{
    struct remote *r = heap_zalloc(sizeof *r);
    struct bytes url = bytes_str(access->url);
    int rc;

    ASSERT(access->url != NULL);
    arena_init(&r->arena);
    pthread_mutex_init(&r->lock, NULL);
    while (url.n > 0 && url.p[url.n - 1] == '/')
        url.n--;
    r->access = (struct remote_access){.url = (const char *)arena_copy(&r->arena, url).p,
                                       .user = copy_string(r, access->user),
                                       .password_file = copy_string(r, access->password_file),
                                       .ca = copy_string(r, access->ca),
                                       .token = copy_string(r, access->token)};
    rc = check_url(r, e);
    if (rc == 0)
        rc = check_login(r, e);
    if (rc != 0)
        remote_close(r);
    *out = rc == 0 ? r : NULL;
    return rc;
}

struct remote *remote_open_with(const char *name, remote_transport *transport, void *arg)
{
    struct remote *r = heap_zalloc(sizeof *r);

    arena_init(&r->arena);
    pthread_mutex_init(&r->lock, NULL);
    r->access.url = copy_string(r, name);
    r->transport = transport;
    r->transport_arg = arg;
    return r;
}

void remote_close(struct remote *r)
{
    if (r == NULL)
        return;
    if (r->handle != NULL) {
        libcurl.cleanup(r->handle);
        libcurl.free_all(r->headers);
    }
    pthread_mutex_destroy(&r->lock);
    arena_deinit(&r->arena);
    heap_free(r);
}

static int load(struct remote *r, struct err *e)
{
    static const char *const headers[] = {("Accept: " MEDIA_TYPE ", application/json"),
                                          ("Content-Type: " MEDIA_TYPE), "Expect:"};
    int rc = libcurl_load(e);

    if (rc != 0)
        return rc;
    r->handle = libcurl.init();
    if (r->handle == NULL)
        return err_set(e, LEAT_EUNSUPPORTED, "cannot initialize libcurl");
    for (size_t i = 0; i < ARRAY_LEN(headers); i++)
        r->headers = libcurl.append(r->headers, headers[i]);
    if (r->access.token != NULL) {
        struct buf header = BUF_EMPTY;

        http_authorization(r->access.token, &header);
        r->headers = libcurl.append(r->headers, arena_move_str(&r->arena, &header));
    }
    return 0;
}

int remote_load(struct remote *r, struct err *e)
{
    pthread_mutex_lock(&r->lock);
    int rc = r->handle != NULL ? 0 : load(r, e);
    pthread_mutex_unlock(&r->lock);
    return rc;
}

void remote_cancel(struct remote *r)
{
    atomic_store(&r->canceled, true);
}

const char *remote_url(const struct remote *r)
{
    return r->access.url;
}

const char *remote_escape(struct arena *a, const char *text)
{
    struct buf b = BUF_EMPTY;

    http_escape(bytes_str(text), &b);
    return arena_move_str(a, &b);
}

// --- one request ---

static size_t on_body(char *p, size_t size, size_t n, void *arg)
{
    struct buf *body = arg;

    if (size * n > REGISTRY_ANSWER_BYTES_MAX - body->n)
        return 0;
    buf_append(body, p, size * n);
    return size * n;
}

// Aborts the transfer once the client is canceled. libcurl calls this at least once a second.
static int on_progress(void *arg, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent)
{
    (void)to_get, (void)got, (void)to_send, (void)sent;
    return atomic_load(&((struct remote *)arg)->canceled);
}

// Sets the connection options. By default libcurl follows no redirects and verifies certificates.
// The URL's scheme has been validated, so no other protocol can be used.
static void set_connection(struct remote *r, const char *password)
{
    CURL *h = r->handle;

    libcurl.reset(h);
    r->curl_error[0] = 0;
    libcurl.set(h, CURLOPT_ERRORBUFFER, r->curl_error);
    libcurl.set(h, CURLOPT_NOSIGNAL, 1L);
    libcurl.set(h, CURLOPT_TIMEOUT_MS, (long)REGISTRY_WAIT_MS_MAX);
    libcurl.set(h, CURLOPT_PATH_AS_IS, 1L); // keeps a subject named ".." in the URL
    libcurl.set(h, CURLOPT_USERAGENT, "leat/" LEAT_VERSION);
    libcurl.set(h, CURLOPT_HTTPHEADER, r->headers);
    libcurl.set(h, CURLOPT_WRITEFUNCTION, on_body);
    libcurl.set(h, CURLOPT_XFERINFOFUNCTION, on_progress);
    libcurl.set(h, CURLOPT_XFERINFODATA, r);
    libcurl.set(h, CURLOPT_NOPROGRESS, 0L);
    if (r->is_loopback)
        libcurl.set(h, CURLOPT_PROXY, "");
    if (r->access.ca != NULL) {
        libcurl.set(h, CURLOPT_CAINFO, r->access.ca);
        libcurl.set(h, CURLOPT_CAPATH, NULL);
    }
    if (password != NULL) {
        libcurl.set(h, CURLOPT_USERNAME, r->access.user);
        libcurl.set(h, CURLOPT_PASSWORD, password);
    }
}

static int transport_error(const struct remote *r, CURLcode code, struct err *e)
{
    const char *url = r->access.url;

    if (code == CURLE_WRITE_ERROR)
        return err_set(e, LEAT_ECONNECT, "a response from the registry at %s is larger than %d MiB",
                       url, REGISTRY_ANSWER_BYTES_MAX >> 20);
    if (code == CURLE_OPERATION_TIMEDOUT)
        return err_set(e, LEAT_ECONNECT, "the registry at %s did not respond within %d s", url,
                       REGISTRY_WAIT_MS_MAX / 1000);
    if (code == CURLE_COULDNT_CONNECT) // libcurl's own message would vary with the elapsed time
        return err_set(e, LEAT_ECONNECT, "cannot connect to the registry at %s; is it running?",
                       url);
    return err_set(e, LEAT_ECONNECT, "cannot reach the registry at %s: %s%s", url,
                   r->curl_error[0] != 0 ? r->curl_error : libcurl.describe(code),
                   code == CURLE_PEER_FAILED_VERIFICATION && r->access.ca == NULL
                       ? "; set `ca` to a file of trusted certificates, or pass --ca-file"
                       : "");
}

static int exchange(struct remote *r, const struct remote_request *q, struct arena *a,
                    struct remote_response *out, struct err *e)
{
    struct buf body = BUF_EMPTY;
    CURL *h = r->handle;
    const char *target = NULL;
    long status = 0;

    libcurl.set(h, CURLOPT_URL, arena_printf(a, "%s%s", r->access.url, q->path));
    libcurl.set(h, CURLOPT_WRITEDATA, &body);
    if (!bytes_is_null(q->body)) {
        libcurl.set(h, CURLOPT_POSTFIELDSIZE, (long)q->body.n);
        libcurl.set(h, CURLOPT_POSTFIELDS, q->body.p);
    }
    libcurl.set(h, CURLOPT_CUSTOMREQUEST, q->method != NULL ? q->method : "GET");
    CURLcode code = atomic_load(&r->canceled) ? CURLE_ABORTED_BY_CALLBACK : libcurl.perform(h);
    if (code == CURLE_OK && libcurl.getinfo(h, CURLINFO_RESPONSE_CODE, &status) == CURLE_OK) {
        out->status = (int)status;
        out->body = arena_copy(a, buf_bytes(&body));
        if (libcurl.getinfo(h, CURLINFO_REDIRECT_URL, &target) == CURLE_OK && target != NULL)
            out->target = arena_printf(a, "%.*s", (int)strcspn(target, "?"), target);
    }
    buf_deinit(&body);
    return code == CURLE_OK ? 0 : transport_error(r, code, e);
}

static void read_body(struct remote_response *x, struct arena *a)
{
    int64_t code;

    if (value_decode(FORMAT_JSON, x->body, a, &x->json, NULL) != 0)
        x->json = VALUE_OF_MISSING;
    if (x->status < 400 || !value_is_object(&x->json))
        return;
    struct value_object o = json_object_of(&x->json, a);
    if (json_object_int(&o, "error_code", &code) && code > 0 && code <= INT32_MAX)
        x->error_code = (int)code;
    x->message = (const char *)arena_copy(a, json_object_text(&o, "message")).p;
}

// Sends the request. Returns 0 if a response arrived, whatever its status.
static int remote_send(struct remote *r, const struct remote_request *q, struct arena *a,
                       struct remote_response *out, struct err *e)
{
    const char *password = NULL;
    struct arena tmp;
    int rc = remote_load(r, e);

    ASSERT_MAY_BLOCK();
    ASSERT(q->path[0] == '/');
    *out = (struct remote_response){.message = ""};
    arena_init(&tmp);
    if (rc == 0 && r->access.user != NULL &&
        secret_read(r->access.password_file, &tmp, &password, e) != 0) {
        if (e != NULL)
            e->code = LEAT_ECONNECT;
        rc = err_wrap(e, LEAT_ECONNECT, "the password for the registry at %s", r->access.url);
    }
    if (rc == 0) {
        pthread_mutex_lock(&r->lock);
        set_connection(r, password);
        rc = exchange(r, q, a, out, e);
        pthread_mutex_unlock(&r->lock);
    }
    arena_deinit(&tmp);
    if (rc == 0)
        read_body(out, a);
    return rc;
}

static int send_by_transport(struct remote *r, const struct remote_request *q, struct arena *a,
                             struct remote_response *out, struct err *e)
{
    struct buf body = BUF_EMPTY;

    *out = (struct remote_response){.message = ""};
    int rc = r->transport(r->transport_arg, q, &out->status, &body, e);
    if (rc == 0) {
        out->body = arena_copy(a, buf_bytes(&body));
        read_body(out, a);
    }
    buf_deinit(&body);
    return rc;
}

// --- interpreting responses ---

static int code_of(const struct remote_response *x)
{
    if (x->status == 404 && x->error_code >= FIRST_NOT_FOUND && x->error_code <= LAST_NOT_FOUND)
        return LEAT_ENOTFOUND;
    if (x->error_code == 0)
        return LEAT_ECONNECT;
    return x->status == 409 ? LEAT_ESCHEMA : x->status == 422 ? LEAT_EINVAL : LEAT_ECONNECT;
}

// Returns advice for an HTTP failure such as 401 or a redirect, or NULL if there is none.
static const char *advice_for(const struct remote *r, const struct remote_response *x)
{
    if (x->status == 401 && r->access.token != NULL)
        return "it rejected the token or password";
    if (x->status == 401)
        return r->access.user != NULL
                   ? "it rejected the user and password"
                   : "it requires a user and a password; set them in `registry` in leat.lua, and "
                     "pass that file to commands with --settings, or pass --token-file";
    if (x->status / 100 == 3)
        return "leat does not follow redirects; use the target URL";
    if (x->message[0] != 0)
        return NULL;
    if (x->status == 403)
        return "a permission is missing";
    return x->status >= 500 ? "it has an internal error" : "is that the URL of a schema registry?";
}

int remote_perform(struct remote *r, const struct remote_request *q, struct arena *a,
                   struct remote_response *out, struct err *e)
{
    struct buf message = BUF_EMPTY;
    int rc = (r->transport != NULL ? send_by_transport : remote_send)(r, q, a, out, e);

    if (rc != 0 || (out->status / 100 == 2 && out->json.type != VALUE_MISSING))
        return rc;
    const char *advice = advice_for(r, out);
    buf_append_cut(&message, bytes_str(advice != NULL ? advice : out->message), ERR_TEXT_MAX);
    if (out->target != NULL)
        buf_printf(&message, ", %s", out->target);
    rc = code_of(out);
    if (rc != LEAT_ECONNECT && advice == NULL)
        (void)err_set(e, rc, "%s", buf_cstr(&message));
    else
        (void)err_set(e, rc, "the registry at %s responded to %s with status %d: %s", r->access.url,
                      q->path, out->status, buf_cstr(&message));
    buf_deinit(&message);
    return rc;
}
