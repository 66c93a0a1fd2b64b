// SPDX-License-Identifier: Apache-2.0
//
// Parses the setting `sinks` of leat.lua. The files that an entry names are not read here, so that
// commands can load the settings without access to secrets.
#include <math.h>

#include "runtime/base/datetime.h"
#include "runtime/base/limits.h"
#include "runtime/plan/sinks/http_request_rules.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "scripts/config/settings_reader.h"

enum { TIMEOUT_MS_MAX = 600 * 1000, RETRY_MS_MAX = 7 * 86400 * 1000 };
enum { VERIFY_MS_DEFAULT = 3600 * 1000 };

static int refuse(struct loading *x, const char *text)
{
    return err_set(x->e, LEAT_ELOAD, "%s", text);
}

// Reads a string or { file = PATH } into a struct sink_text.
static int read_text_or_file(struct loading *x, void *into, const struct value *v)
{
    struct sink_text *text = into;

    if (v->type == VALUE_TEXT && v->s.n > 0 && http_header_value_is_valid(v->s))
        return settings_read_text(x, &text->value, v);
    if (v->type == VALUE_OBJECT && v->object->n == 1 && bytes_eq_str(v->object->names[0], "file"))
        return settings_read_path(x, &text->file, &v->object->values[0]);
    return refuse(x, "must be a non-empty string on one line, or { file = \"path\" }");
}

static int read_header(struct loading *x, struct sink_settings *sink, struct bytes name,
                       const struct value *v)
{
    if (!http_header_name_is_valid(name))
        return refuse(x, "is not a valid header name");
    if (http_header_owner(name) == HTTP_HEADER_OF_LEAT)
        return refuse(x, "leat controls this header: remove it");
    if (http_header_is_configured(sink, name))
        return refuse(x, "the header is given twice");
    struct sink_header *h = &sink->headers[sink->n_headers++];

    h->name = (const char *)arena_copy(&x->out->arena, name).p;
    return read_text_or_file(x, &h->text, v);
}

static int read_headers(struct loading *x, void *into, const struct value *v)
{
    struct sink_settings *sink = into;

    if (v->type != VALUE_OBJECT || v->object->n > HTTP_HEADERS_MAX)
        return err_set(x->e, LEAT_ELOAD,
                       "must be a table of at most %d headers: { Authorization = { file = PATH } }",
                       HTTP_HEADERS_MAX);
    sink->headers = arena_zalloc(&x->out->arena, (v->object->n + 1) * sizeof *sink->headers);
    for (size_t i = 0; i < v->object->n; i++)
        if (read_header(x, sink, v->object->names[i], &v->object->values[i]) != 0)
            return err_wrap(x->e, LEAT_ELOAD, "%.*s", BYTES_FMT(v->object->names[i]));
    return 0;
}

static bool parse_duration(const struct value *v, int64_t max, int64_t *ms)
{
    return v->type == VALUE_TEXT && duration_parse(v->s, ms) == 0 && *ms >= 1 && *ms <= max;
}

static int read_timeout(struct loading *x, void *into, const struct value *v)
{
    return parse_duration(v, TIMEOUT_MS_MAX, into)
               ? 0
               : refuse(x, "must be a duration from \"1ms\" to \"10m\"");
}

static int read_verify(struct loading *x, void *into, const struct value *v)
{
    *(int64_t *)into = 0;
    if ((v->type == VALUE_BOOL && !v->b) || parse_duration(v, INT64_C(365) * 86400 * 1000, into))
        return 0;
    return refuse(x, "must be a duration of up to \"365d\", or false");
}

static int read_concurrency(struct loading *x, void *into, const struct value *v)
{
    if (v->type != VALUE_INT || v->i < 1 || v->i > SINK_CONCURRENCY_MAX)
        return err_set(x->e, LEAT_ELOAD, "must be an integer from 1 to %d", SINK_CONCURRENCY_MAX);
    *(int32_t *)into = (int32_t)v->i;
    return 0;
}

static int read_rate(struct loading *x, void *into, const struct value *v)
{
    double rate = v->type == VALUE_INT ? (double)v->i : v->type == VALUE_FLOAT ? v->f : 0;

    if (!isfinite(rate) || rate < 0.001 || rate > 1e6)
        return refuse(x, "must be a number of requests per second, from 0.001 to 1000000");
    *(double *)into = rate;
    return 0;
}

static int read_retry(struct loading *x, void *into, const struct value *v)
{
    struct sink_settings *sink = into;
    size_t n = v->type == VALUE_ARRAY ? v->array->n : 0;
    bool is_list = v->type == VALUE_ARRAY || (v->type == VALUE_OBJECT && v->object->n == 0);
    bool valid = is_list && n <= SINK_RETRIES_MAX;
    int64_t *delays = arena_alloc(&x->out->arena, (n + 1) * sizeof *delays);

    for (size_t i = 0; i < n && valid; i++)
        valid = parse_duration(&v->array->items[i], RETRY_MS_MAX, &delays[i]);
    if (!valid)
        return err_set(x->e, LEAT_ELOAD,
                       "must be a list of at most %d durations from \"1ms\" to \"7d\", as in "
                       "{ \"1s\", \"1m\" }",
                       SINK_RETRIES_MAX);
    sink->retry_ms = delays;
    sink->n_retry = n;
    return 0;
}

static int read_postgres(struct loading *x, void *into, const struct value *v)
{
    static const char prefix[] = "file:";
    const char **address = into;

    if (settings_read_text(x, address, v) != 0)
        return LEAT_ELOAD;
    if (bytes_starts(v->s, bytes_str(prefix))) {
        struct value path = value_text(bytes_str(*address + strlen(prefix)));

        if (settings_read_path(x, address, &path) != 0)
            return LEAT_ELOAD;
        *address = arena_printf(&x->out->arena, "%s%s", prefix, *address);
        return 0;
    }
    if (plan_postgres_has_password(*address))
        return refuse(x, "the address has a password: read it from \"env:NAME\" or \"file:PATH\", "
                         "or put the password in PGPASSWORD or ~/.pgpass");
    if (strpbrk(*address, ":=") == NULL)
        return refuse(x, "must be an address such as \"postgres://leat@db/bi\", \"env:NAME\" or "
                         "\"file:PATH\"");
    return 0;
}

// Checks the combination of an entry's settings. `given` is its table.
static int check_entry(struct loading *x, struct sink_settings *sink, const struct value *given)
{
    bool is_http = sink->url.value != NULL || sink->url.file != NULL;
    struct http_url url;

    if (is_http == (sink->postgres != NULL))
        return refuse(x, "must have either `http` or `postgres`, as in { http = "
                         "\"https://crm.example/hooks\" }");
    sink->kind = is_http ? SINK_HTTP : SINK_POSTGRES;
    for (size_t i = 0; i < given->object->n && !is_http; i++)
        if (!bytes_eq_str(given->object->names[i], "postgres") &&
            !bytes_eq_str(given->object->names[i], "verify"))
            return err_set(x->e, LEAT_ELOAD, "%.*s: applies only to HTTP sinks",
                           BYTES_FMT(given->object->names[i]));
    for (size_t i = 0; i < given->object->n && is_http; i++)
        if (bytes_eq_str(given->object->names[i], "verify"))
            return refuse(x, "verify: applies only to PostgreSQL sinks");
    if ((sink->cert != NULL) != (sink->key != NULL))
        return refuse(x, "a client certificate needs both `cert` and `key`");
    if (sink->url.value != NULL && http_url_parse(sink->url.value, sink, &url, x->e) != 0)
        return err_wrap(x->e, LEAT_ELOAD, "http");
    return 0;
}

static int read_entry(struct loading *x, struct sink_settings *sink, const struct value *v)
{
    if (!sink_name_is_valid(sink->name))
        return err_set(x->e, LEAT_ELOAD,
                       "a sink's name consists of up to %d letters, digits, '_', '-' and '.'",
                       SINK_NAME_BYTES_MAX);
    sink->concurrency = SINK_CONCURRENCY_DEFAULT;
    sink->timeout_ms = SINK_TIMEOUT_MS_DEFAULT;
    sink->verify_ms = VERIFY_MS_DEFAULT;

    int rc = settings_read_table(x, v, "sinks.NAME.", sink);
    return rc != 0 ? rc : check_entry(x, sink, v);
}

static int read_sinks(struct loading *x, void *into, const struct value *v)
{
    struct sink_catalog *all = into;
    struct arena *a = &x->out->arena;
    int rc = 0;

    if (v->type != VALUE_OBJECT)
        return refuse(x, "must be a table by name: { crm = { http = \"https://crm.example\" } }");
    *all = (struct sink_catalog){.file = arena_strdup(a, x->file)};
    all->entries = arena_zalloc(a, (v->object->n + 1) * sizeof *all->entries);
    for (size_t i = 0; i < v->object->n && rc == 0; i++) {
        struct sink_settings *sink = &all->entries[all->n++];

        sink->name = (const char *)arena_copy(a, v->object->names[i]).p;
        rc = read_entry(x, sink, &v->object->values[i]);
        if (rc != 0)
            return err_wrap(x->e, rc, "%s", sink->name);
    }
    return rc;
}

#define IN_SINK(field) offsetof(struct sink_settings, field)
#define EXAMPLE(more) "sinks = { crm = { http = \"https://crm.example/hooks\"" more " } }"

static const struct server_setting rows[] = {
    {read_sinks, offsetof(struct settings, sinks),
     .term = {"sinks", "table",
              .about = "The destinations that jobs name in `:http` and `:postgres`. A job that "
                       "names an undefined sink does not load. A change needs a restart, and "
                       "then also applies to queued deliveries. The files that a sink names are "
                       "read again when they change. While one is missing or invalid, the sink "
                       "sends nothing and parks nothing.",
              .example = EXAMPLE("")}},
    {read_text_or_file, IN_SINK(url),
     .term = {"sinks.NAME.http", "string|table",
              .about = "The URL of an HTTP sink, or `{ file = PATH }` if the URL is a secret. A "
                       "job's `path` is appended to its path. A sink has one URL, so each "
                       "customer's endpoint needs its own sink. leat sends the requests with "
                       "libcurl (`libcurl4`, or the file that `LEAT_LIBCURL` names).",
              .example = "sinks = { chat = { http = { file = \"chat.url\" } } }"}},
    {settings_read_path, IN_SINK(secret_file),
     .term = {"sinks.NAME.secret_file", "string",
              .about = "The file of Standard Webhooks secrets (`whsec_...`), one on each line. "
                       "Every request is signed with each of them. Replace the file by a rename, "
                       "so that it is never read half-written.",
              .example = EXAMPLE(", secret_file = \"crm.whsec\"")}},
    {read_headers,
     .term = {"sinks.NAME.headers", "table",
              .about = "Headers for every request. Each value is a string or `{ file = PATH }`. "
                       "A file has the whole value, such as `Bearer TOKEN`. leat does not "
                       "refresh OAuth tokens, but another program can rewrite that file.",
              .example = EXAMPLE(", headers = { Authorization = { file = \"crm.token\" } }")}},
    {settings_read_path, IN_SINK(ca),
     .term = {"sinks.NAME.ca", "string",
              .about = "A file of certificates to trust for this sink, instead of the system's.",
              .example = EXAMPLE(", ca = \"ca.pem\"")}},
    {settings_read_path, IN_SINK(cert),
     .term = {"sinks.NAME.cert", "string",
              .about = "The client certificate, for mutual TLS. A "
                       "changed certificate applies only to new "
                       "connections.",
              .example = EXAMPLE(", cert = \"leat.pem\", key = \"leat.key\"")}},
    {settings_read_path, IN_SINK(key),
     .term = {"sinks.NAME.key", "string",
              .about = "The private key of the client certificate. "
                       "It must be unencrypted.",
              .example = EXAMPLE(", cert = \"leat.pem\", key = \"leat.key\"")}},
    {read_text_or_file, IN_SINK(proxy),
     .term = {"sinks.NAME.proxy", "string|table",
              .about = "The URL of a proxy, or `{ file = PATH }` if it has a password. Variables "
                       "such as `https_proxy` are ignored.",
              .example = EXAMPLE(", proxy = \"http://proxy.example:3128\"")}},
    {settings_read_bool, IN_SINK(insecure),
     .term = {"sinks.NAME.insecure", "boolean",
              .about = "Allows plain HTTP to another machine or through a proxy. Certificates are "
                       "always verified.",
              .example = "sinks = { crm = { http = \"http://crm.internal\", insecure = true } }"}},
    {read_timeout, IN_SINK(timeout_ms),
     .term = {"sinks.NAME.timeout", "string",
              .about = "The time limit of one request, including connecting. The default is 15 "
                       "s. A request that hangs occupies one of the `concurrency` slots for this "
                       "long.",
              .example = EXAMPLE(", timeout = \"5s\"")}},
    {read_concurrency, IN_SINK(concurrency),
     .term = {"sinks.NAME.concurrency", "integer",
              .about = "The most requests that a job has in flight, up to 256. The default is "
                       "16. Each job and each shard counts separately.",
              .example = EXAMPLE(", concurrency = 4")}},
    {read_rate, IN_SINK(rate),
     .term = {"sinks.NAME.rate", "number",
              .about = "The most requests that a job sends per second. The default is no limit. "
                       "Each job and each shard counts separately.",
              .example = EXAMPLE(", rate = 50")}},
    {read_retry,
     .term = {"sinks.NAME.retry", "string[]",
              .about = "The delays between the attempts of a delivery, which is parked after the "
                       "last. The default is 1s, 5s, 30s, 2m, 10m, 30m, 2h, 6h and 10h.",
              .example = EXAMPLE(", retry = { \"1s\", \"1m\", \"1h\" }")}},
    {read_postgres, IN_SINK(postgres),
     .term = {"sinks.NAME.postgres", "string",
              .about = "The address of a PostgreSQL sink, without a password; or `env:NAME` or "
                       "`file:PATH`, from which the address is read.",
              .example = "sinks = { bi = { postgres = \"file:bi.url\" } }"}},
    {read_verify, IN_SINK(verify_ms),
     .term = {"sinks.NAME.verify", "string|boolean",
              .about = "The time between two comparisons of a mirror with its table, or `false` "
                       "for none in the background. The default is 1 h. It is counted from the "
                       "end of one to the start of the next. After a restart, an unfinished or "
                       "overdue comparison begins again in a minute.",
              .example = "sinks = { bi = { postgres = \"file:bi.url\", verify = \"1d\" } }"}},
};

const struct server_setting *sink_setting(size_t index)
{
    return index < ARRAY_LEN(rows) ? &rows[index] : NULL;
}
