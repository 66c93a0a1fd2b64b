// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/http/http_endpoint.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/base64.h"
#include "runtime/base/bytes_split.h"
#include "runtime/base/clock.h"
#include "runtime/base/edited_text.h"
#include "runtime/base/secret_file.h"
#include "runtime/io/crypto.h"

// File times advance in the kernel's ticks, so a file this young can change again unnoticed.
enum { RECENT_MS = 50 };

struct watched_file {
    const char *path;
    struct stat seen; // the status before the last read
    bool was_recent;
};

// --- the settings ---

static const char *copy_string(struct http_endpoint *p, const char *text)
{
    return text != NULL ? arena_strdup(&p->arena, text) : NULL;
}

static const char *watch(struct http_endpoint *p, const char *path)
{
    if (path == NULL)
        return NULL;
    p->files[p->n_files].path = copy_string(p, path);
    return p->files[p->n_files++].path;
}

static struct sink_text copy_text(struct http_endpoint *p, struct sink_text text)
{
    return (struct sink_text){.value = copy_string(p, text.value), .file = watch(p, text.file)};
}

void http_endpoint_init(struct http_endpoint *p, const struct sink_settings *settings)
{
    enum { OTHER_FILES = 6 }; // the URL, the proxy, the secrets and the three of TLS
    struct sink_settings *s = &p->settings;

    *p = (struct http_endpoint){.settings = *settings};
    p->files = arena_zalloc(&p->arena, (s->n_headers + OTHER_FILES) * sizeof *p->files);
    s->name = copy_string(p, s->name);
    s->retry_ms = NULL;
    s->url = copy_text(p, s->url);
    s->proxy = copy_text(p, s->proxy);
    s->secret_file = watch(p, s->secret_file);
    s->ca = watch(p, s->ca);
    s->cert = watch(p, s->cert);
    s->key = watch(p, s->key);
    s->headers = arena_alloc(&p->arena, (s->n_headers + 1) * sizeof *s->headers);
    for (size_t i = 0; i < s->n_headers; i++)
        s->headers[i] = (struct sink_header){copy_string(p, settings->headers[i].name),
                                             copy_text(p, settings->headers[i].text)};
}

void http_endpoint_deinit(struct http_endpoint *p)
{
    arena_deinit(&p->arena);
    arena_deinit(&p->contents);
    buf_deinit(&p->signed_content);
}

// --- the files ---

static bool same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

// Returns whether the file may have changed since the last call.
static bool has_changed(struct watched_file *f)
{
    struct stat now;

    if (stat(f->path, &now) != 0)
        return true;
    bool changed = f->was_recent || now.st_ino != f->seen.st_ino || now.st_dev != f->seen.st_dev ||
                   now.st_size != f->seen.st_size || !same_time(now.st_ctim, f->seen.st_ctim);
    int64_t age_ms =
        clock_wall_ms(clock_system()) - now.st_ctim.tv_sec * 1000 - now.st_ctim.tv_nsec / 1000000;

    f->seen = now;
    f->was_recent = age_ms > -RECENT_MS && age_ms < RECENT_MS;
    return changed;
}

// Gives the string, or the one line of its file. Gives NULL if the setting has neither.
static int read_text(struct http_endpoint *p, struct sink_text text, const char **out,
                     struct err *e)
{
    *out = text.value;
    if (text.file == NULL)
        return 0;
    int rc = secret_read(text.file, &p->contents, out, e);

    *out = (const char *)arena_copy(&p->contents, edited_text_trim(bytes_str(*out))).p;
    if (rc == 0 && (**out == 0 || !http_header_value_is_valid(bytes_str(*out))))
        return err_set(e, LEAT_ELOAD, "%s must have one line, without control characters",
                       text.file);
    return rc;
}

static int add_secret(struct http_endpoint *p, struct bytes word, struct err *e)
{
    const struct bytes prefix = BYTES_LIT("whsec_");
    const char *file = p->settings.secret_file;

    if (p->n_secrets == WEBHOOK_SECRETS_MAX)
        return err_set(e, LEAT_ELOAD, "%s has more than %d secrets: remove the old ones", file,
                       WEBHOOK_SECRETS_MAX);
    if (bytes_starts(word, prefix))
        word = bytes_of(word.p + prefix.n, word.n - prefix.n);
    struct bytes *secret = &p->secrets[p->n_secrets++];

    if (!base64_read(word, &p->contents, secret) || secret->n < WEBHOOK_SECRET_BYTES_MIN)
        return err_set(e, LEAT_ELOAD,
                       "secret %zu in %s is not whsec_ and the base64 of at least %d bytes; create "
                       "one with: echo whsec_$(head -c 32 /dev/urandom | base64)",
                       p->n_secrets, file, WEBHOOK_SECRET_BYTES_MIN);
    return 0;
}

static int read_secrets(struct http_endpoint *p, struct err *e)
{
    static const char blanks[] = " \t\r\n";
    const char *at = "";
    int rc = crypto_load(e);

    if (rc == 0)
        rc = secret_read(p->settings.secret_file, &p->contents, &at, e);
    for (at += strspn(at, blanks); rc == 0 && *at != 0; at += strspn(at, blanks)) {
        size_t n = strcspn(at, blanks);

        rc = add_secret(p, bytes_of(at, n), e);
        at += n;
    }
    if (rc == 0 && p->n_secrets == 0)
        return err_set(e, LEAT_ELOAD, "%s has no secret: add a line with whsec_...",
                       p->settings.secret_file);
    return rc;
}

static int read_headers(struct http_endpoint *p, struct err *e)
{
    const struct sink_settings *s = &p->settings;

    p->header_lines =
        (const char **)arena_alloc(&p->contents, (s->n_headers + 1) * sizeof *p->header_lines);
    for (size_t i = 0; i < s->n_headers; i++) {
        const char *value;
        int rc = read_text(p, s->headers[i].text, &value, e);

        if (rc != 0)
            return err_wrap(e, rc, "header %s", s->headers[i].name);
        p->header_lines[i] = arena_printf(&p->contents, "%s: %s", s->headers[i].name, value);
    }
    return 0;
}

static int read_url(struct http_endpoint *p, struct err *e)
{
    const struct sink_settings *s = &p->settings;
    const char *url;
    int rc = read_text(p, s->url, &url, e);

    if (rc != 0)
        return rc;
    rc = http_url_parse(url, s, &p->url, e);
    return rc != 0 && s->url.file != NULL ? err_wrap(e, rc, "%s", s->url.file) : rc;
}

static int read_files(struct http_endpoint *p, struct err *e)
{
    const struct sink_settings *s = &p->settings;
    const char *const tls_files[] = {s->ca, s->cert, s->key}; // libcurl reads them as it connects

    arena_reset(&p->contents);
    p->n_secrets = 0;
    for (size_t i = 0; i < ARRAY_LEN(tls_files); i++)
        if (tls_files[i] != NULL && access(tls_files[i], R_OK) != 0)
            return err_set(e, LEAT_ELOAD, "cannot read %s: %s", tls_files[i], strerror(errno));
    int rc = read_url(p, e);

    if (rc == 0)
        rc = read_text(p, s->proxy, &p->proxy, e);
    if (rc == 0)
        rc = read_headers(p, e);
    return rc == 0 && s->secret_file != NULL ? read_secrets(p, e) : rc;
}

int http_endpoint_refresh(struct http_endpoint *p, struct err *e)
{
    bool changed = !p->valid;

    for (size_t i = 0; i < p->n_files; i++)
        changed |= has_changed(&p->files[i]);
    if (!changed)
        return 0;
    int rc = read_files(p, e);

    p->valid = rc == 0;
    return rc;
}

// --- requests ---

void http_endpoint_url(const struct http_endpoint *p, struct bytes path, struct buf *out)
{
    struct bytes base = p->url.path, query = path;

    path = bytes_take_until(&query, '?');
    ASSERT(p->valid);
    ASSERT(path.n == 0 || path.p[0] == '/');
    if (path.n > 0 && base.n > 0 && base.p[base.n - 1] == '/')
        base.n--;
    buf_append_bytes(out, p->url.origin);
    buf_append_bytes(out, base);
    buf_append_bytes(out, path);
    buf_append_bytes(out, p->url.query);
    if (query.n > 0 && p->url.query.n != 1)
        buf_append_byte(out, p->url.query.n > 0 ? '&' : '?');
    buf_append_bytes(out, query);
}

void http_endpoint_sign(struct http_endpoint *p, struct bytes id, int64_t seconds,
                        struct bytes body, struct buf *out)
{
    uint8_t mac[CRYPTO_SHA256_BYTES];

    ASSERT(p->valid);
    buf_clear(&p->signed_content);
    buf_printf(&p->signed_content, "%.*s.%lld.", BYTES_FMT(id), (long long)seconds);
    buf_append_bytes(&p->signed_content, body);
    for (size_t i = 0; i < p->n_secrets; i++) {
        crypto_hmac(CRYPTO_SHA256, p->secrets[i], buf_bytes(&p->signed_content), mac);
        buf_append_str(out, i > 0 ? " v1," : "v1,");
        base64_append(out, bytes_of(mac, sizeof mac));
    }
}
