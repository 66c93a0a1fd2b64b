// SPDX-License-Identifier: Apache-2.0
//
// Parses the settings of leat.lua for listeners, TLS and authentication. Only the form of each
// value is checked here; runtime/server/listener_policy.c checks their combination.
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "runtime/base/datetime.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/suggest.h"
#include "scripts/config/settings_reader.h"

static int refuse(struct loading *x, const char *text)
{
    return err_set(x->e, LEAT_ELOAD, "%s", text);
}

// Returns the elements of a list. Any other value is a list of one, and `{}` is empty.
static struct value_array as_list(const struct value *v)
{
    if (v->type == VALUE_ARRAY)
        return *v->array;
    if (v->type == VALUE_OBJECT && v->object->n == 0)
        return (struct value_array){0};
    return (struct value_array){.items = (struct value *)v, .n = 1};
}

// Reads `true`, `false` or a table into a choice. Returns false for any other value.
static bool read_choice(enum settings_choice *choice, const struct value *v)
{
    if (v->type == VALUE_BOOL)
        *choice = v->b ? SETTINGS_ON : SETTINGS_OFF;
    else
        *choice = SETTINGS_TABLE;
    return v->type == VALUE_BOOL || v->type == VALUE_OBJECT;
}

// --- tls ---

static int read_names(struct loading *x, void *into, const struct value *v)
{
    struct bytes text = v->type == VALUE_TEXT ? v->s : BYTES_LIT("");
    bool *common_name = into;

    *common_name = bytes_eq_str(text, "cn");
    if (!*common_name && !bytes_eq_str(text, "subject"))
        return refuse(x, "must be \"subject\" or \"cn\"");
    return 0;
}

static int read_tls(struct loading *x, void *into, const struct value *v)
{
    struct settings_tls *tls = into;

    if (v->type != VALUE_OBJECT)
        return refuse(x, "must be a table: { cert = \"server.pem\", key = \"server.key\" }");
    tls->choice = SETTINGS_TABLE;
    int rc = settings_read_table(x, v, "tls.", &tls->files);
    if (rc == 0 && (tls->files.cert == NULL || tls->files.key == NULL))
        return refuse(x, "needs both cert and key; `leat tls init` creates them");
    if (rc == 0 && tls->files.clients == NULL && tls->files.revoked != NULL)
        return refuse(x, "revoked applies to client certificates, which need clients");
    return rc;
}

static int read_listener_tls(struct loading *x, void *into, const struct value *v)
{
    struct settings_tls *tls = into;

    if (!read_choice(&tls->choice, v))
        return refuse(x, "must be true, false, or a table with cert and key");
    return tls->choice == SETTINGS_TABLE ? read_tls(x, tls, v) : 0;
}

// --- auth ---

static int add_method(struct loading *x, unsigned *methods, const struct value *v)
{
    static const struct {
        const char *name;
        enum auth_method bit;
    } all[] = {{"scram", AUTH_SCRAM}, {"plain", AUTH_PLAIN}, {"cert", AUTH_CERT}};

    if (v->type != VALUE_TEXT)
        return refuse(x, "must be a list of \"scram\", \"plain\" and \"cert\"");
    struct suggestion near = {.name = (const char *)arena_copy(&x->out->arena, v->s).p};
    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        if (bytes_eq_str(v->s, all[i].name)) {
            *methods |= all[i].bit;
            return 0;
        }
        suggest(&near, all[i].name);
    }
    return err_set(x->e, LEAT_ELOAD, "\"%s\" is not \"scram\", \"plain\" or \"cert\"%s", near.name,
                   suggest_text(&near));
}

static int read_methods(struct loading *x, void *into, const struct value *v)
{
    struct value_array list = as_list(v);
    int rc = list.n > 0 ? 0 : refuse(x, "must name at least one of \"scram\", \"plain\", \"cert\"");

    for (size_t i = 0; i < list.n && rc == 0; i++)
        rc = add_method(x, into, &list.items[i]);
    return rc;
}

static int read_session(struct loading *x, void *into, const struct value *v)
{
    int64_t *ms = into;

    if (v->type != VALUE_TEXT || duration_parse(v->s, ms) != 0 || *ms < 1)
        return refuse(x, "must be a duration such as \"1h\"");
    return 0;
}

static int read_auth(struct loading *x, void *into, const struct value *v)
{
    struct settings_auth *auth = into;

    if (!read_choice(&auth->choice, v) || auth->choice == SETTINGS_OFF)
        return refuse(x, "must be true, or a table such as { by = { \"scram\" } }");
    return auth->choice == SETTINGS_TABLE ? settings_read_table(x, v, "auth.", auth) : 0;
}

static int read_listener_auth(struct loading *x, void *into, const struct value *v)
{
    struct settings_auth *auth = into;

    if (!read_choice(&auth->choice, v))
        return refuse(x, "must be true, false, or a table such as { by = { \"scram\" } }");
    int rc = auth->choice == SETTINGS_TABLE ? read_auth(x, auth, v) : 0;
    if (rc == 0 && auth->tokens != NULL)
        return refuse(x, "tokens apply to the whole server: move them to the top-level auth");
    if (rc == 0 && auth->jwt.issuer != NULL)
        return refuse(x, "jwt applies to the whole server: move it to the top-level auth");
    return rc;
}

static int read_super(struct loading *x, void *into, const struct value *v)
{
    struct value_array list = as_list(v);
    struct settings *s = x->out;

    (void)into;
    s->super_users = arena_alloc(&s->arena, (list.n + 1) * sizeof *s->super_users);
    for (s->n_super_users = 0; s->n_super_users < list.n; s->n_super_users++) {
        const struct value *item = &list.items[s->n_super_users];

        if (item->type != VALUE_TEXT)
            return refuse(x, "must be a list of principals, as in { \"User:admin\" }");
        const char *name = (const char *)arena_copy(&s->arena, item->s).p;
        if (strncmp(name, "User:", 5) != 0 || name[5] == 0 || strlen(name) != item->s.n)
            return err_set(x->e, LEAT_ELOAD, "\"%s\" is not a principal such as \"User:admin\"",
                           name);
        if (strcmp(name, "User:*") == 0)
            return refuse(x, "takes no wildcard; acls = false lets every user do everything");
        s->super_users[s->n_super_users] = name;
    }
    return 0;
}

static int read_acls(struct loading *x, void *into, const struct value *v)
{
    return v->type == VALUE_BOOL && read_choice(into, v) ? 0 : refuse(x, "must be true or false");
}

// --- auth.jwt ---

static int read_jwt_text(struct loading *x, void *into, const struct value *v)
{
    if (v->type != VALUE_TEXT || v->s.n == 0 || memchr(v->s.p, 0, v->s.n) != NULL)
        return refuse(x, "must be a string that is not empty");
    return settings_read_text(x, into, v);
}

// Whoever can change the keys on their way can log in as any user, so a network needs TLS.
static int read_keys_url(struct loading *x, struct jwt_settings *jwt, struct bytes text)
{
    const char *url = (const char *)arena_copy(&x->out->arena, text).p;
    bool is_https = bytes_starts(text, BYTES_LIT("https://"));
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (!is_https && !bytes_starts(text, BYTES_LIT("http://")))
        return refuse(x, "must be a URL that begins with https://, or { file = PATH }");
    const char *at = url + strlen(is_https ? "https://" : "http://");
    const char *authority = arena_printf(&x->out->arena, "%.*s", (int)strcspn(at, "/?"), at);

    if (strcspn(url, " \t\r\n") != text.n || address_parse(authority, host, &port, 0) != 0)
        return refuse(x, "must be https://HOST/PATH, without blanks, a user or a password");
    jwt->keys_url = url;
    jwt->is_loopback = address_is_loopback(host);
    if (!is_https && !jwt->is_loopback)
        return err_set(x->e, LEAT_ELOAD,
                       "keys from %s could be replaced on their way: use https://", host);
    return 0;
}

static int read_jwt_keys(struct loading *x, void *into, const struct value *v)
{
    if (v->type == VALUE_OBJECT)
        return settings_read_table(x, v, "auth.jwt.keys.", into);
    return read_keys_url(x, into, v->type == VALUE_TEXT ? v->s : BYTES_LIT(""));
}

static int read_jwt_jobs(struct loading *x, void *into, const struct value *v)
{
    struct value_array list = as_list(v);
    struct jwt_settings *jwt = into;
    int rc = list.n > 0 ? 0 : LEAT_ELOAD;

    jwt->jobs = arena_alloc(&x->out->arena, (list.n + 1) * sizeof *jwt->jobs);
    for (jwt->n_jobs = 0; jwt->n_jobs < list.n && rc == 0; jwt->n_jobs++)
        rc = read_jwt_text(x, (void *)&jwt->jobs[jwt->n_jobs], &list.items[jwt->n_jobs]);
    return rc == 0 ? 0 : refuse(x, "must be a list of at least one job's name");
}

static int read_jwt(struct loading *x, void *into, const struct value *v)
{
    const struct jwt_settings *jwt = into;
    int rc = settings_read_table(x, v, "auth.jwt.", into);

    if (rc != 0)
        return rc;
    if (jwt->issuer == NULL || jwt->audience == NULL ||
        (jwt->keys_url == NULL && jwt->keys_file == NULL))
        return refuse(x,
                      "needs issuer, audience and keys, as in { issuer = \"https://id.example\", "
                      "audience = \"blog\", keys = \"https://id.example/jwks.json\" }");
    if (jwt->ca != NULL && !bytes_starts(bytes_str(jwt->keys_url), BYTES_LIT("https://")))
        return refuse(x, "ca applies only to keys from an https:// URL: remove it");
    return 0;
}

// --- listen ---

static int read_listener(struct loading *x, struct settings_listener *l, const struct value *v)
{
    if (v->type == VALUE_TEXT)
        return settings_read_text(x, &l->address, v);
    int rc = settings_read_table(x, v, "listen.NAME.", l);
    return rc == 0 && l->address == NULL ? refuse(x, "needs its address: at = \"host:port\"") : rc;
}

int settings_read_listeners(struct loading *x, void *into, const struct value *v)
{
    struct settings_listeners *out = into;
    bool is_kafka = out == &x->out->kafka_listen, is_registry = out == &x->out->registry_listen;
    struct value_array list = as_list(v);
    int rc = 0;

    *out = (struct settings_listeners){.n = 1, .at[0].address = "none"};
    if (is_registry && v->type == VALUE_BOOL && !v->b)
        return 0;
    if (list.n == 0 || list.n > (is_kafka ? ARRAY_LEN(out->at) : 1))
        return is_kafka
                   ? err_set(x->e, LEAT_ELOAD, "must have 1 to %zu listeners", ARRAY_LEN(out->at))
                   : refuse(x, "must have exactly one listener");
    *out = (struct settings_listeners){.n = list.n};
    for (size_t i = 0; i < list.n && rc == 0; i++) {
        if (list.items[i].type != VALUE_TEXT && list.items[i].type != VALUE_OBJECT)
            rc = err_set(x->e, LEAT_ELOAD, "must be \"host:port\"%s, or a table with `at`",
                         is_registry ? " or false" : "");
        else
            rc = read_listener(x, &out->at[i], &list.items[i]);
        if (rc != 0 && list.n > 1)
            err_wrap(x->e, rc, "listener %zu", i + 1);
    }
    return rc;
}

// --- http_origins ---

enum { ORIGIN_SIZE = 256 };

// Writes the origin of a URL as browsers send it (RFC 6454): in lower case, and without a default
// port. Applications in a web view have schemes of their own. Returns false if there is no origin.
static bool serialize_origin(struct bytes url, char out[ORIGIN_SIZE])
{
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (url.n >= ORIGIN_SIZE)
        return false;
    for (size_t i = 0; i < url.n; i++) {
        if (url.p[i] <= ' ' || url.p[i] > '~')
            return false;
        out[i] = (char)tolower(url.p[i]);
    }
    out[url.n] = 0;
    char *authority = out + strspn(out, "abcdefghijklmnopqrstuvwxyz0123456789+-.");
    if (authority == out || strncmp(authority, "://", strlen("://")) != 0)
        return false;
    authority += strlen("://");
    authority[strcspn(authority, "/?#")] = 0;
    int usual = strstr(out, "https://") == out ? 443 : strstr(out, "http://") == out ? 80 : 0;
    if (address_parse(authority, host, &port, usual) != 0)
        return false;
    struct address address = address_text(host, port);
    if (port == usual)
        *strrchr(address.text, ':') = 0;
    size_t room = ORIGIN_SIZE - (size_t)(authority - out);
    return (size_t)snprintf(authority, room, "%s", address.text) < room;
}

int settings_check_origin(struct bytes origin, struct err *e)
{
    char sent[ORIGIN_SIZE];

    if (origin.n > 0 && memchr(origin.p, '*', origin.n) != NULL)
        return err_set(e, LEAT_ELOAD, "\"%.*s\" has a wildcard: list each origin",
                       BYTES_FMT(origin));
    if (!serialize_origin(origin, sent))
        return err_set(e, LEAT_ELOAD,
                       "\"%.*s\" is not an origin: write the page's scheme, host and port in "
                       "ASCII, as in \"http://localhost:5173\"",
                       BYTES_FMT(origin));
    if (!bytes_eq_str(origin, sent))
        return err_set(e, LEAT_ELOAD, "\"%.*s\" is not an origin as browsers send it: write \"%s\"",
                       BYTES_FMT(origin), sent);
    return 0;
}

static int read_origins(struct loading *x, void *into, const struct value *v)
{
    struct value_array list = as_list(v);
    struct server_options *o = into;

    o->http_origins = arena_alloc(&x->out->arena, (list.n + 1) * sizeof *o->http_origins);
    for (o->n_http_origins = 0; o->n_http_origins < list.n; o->n_http_origins++) {
        const struct value *item = &list.items[o->n_http_origins];

        if (item->type != VALUE_TEXT)
            return refuse(x, "must be a list of origins, as in { \"https://app.example\" }");
        if (settings_check_origin(item->s, x->e) != 0)
            return LEAT_ELOAD;
        o->http_origins[o->n_http_origins] = (const char *)arena_copy(&x->out->arena, item->s).p;
    }
    return 0;
}

// --- the rows ---

#define IN(field) offsetof(struct settings, field)
#define IN_LISTENER(field) offsetof(struct settings_listener, field)
#define IN_TLS(field) offsetof(struct tls_files, field)
#define IN_AUTH(field) offsetof(struct settings_auth, field)
#define IN_JWT(field) offsetof(struct jwt_settings, field)
#define JWT_EXAMPLE(rest)                                                                          \
    "auth = { jwt = { issuer = \"https://id.example\", audience = \"blog\", " rest " } }"
#define JWT_URL "keys = \"https://id.example/jwks.json\""

static const struct server_setting rows[] = {
    {settings_read_text, IN_LISTENER(address),
     .term = {"listen.NAME.at", "string",
              .about = "The address of a listener that is written as a table.",
              .example = "listen = { kafka = { at = \"127.0.0.1:19092\" } }"}},
    {settings_read_text, IN_LISTENER(advertise),
     .term = {"listen.NAME.advertise", "string",
              .about = "The host, or host and port, under which clients reach the listener. Kafka "
                       "clients are told it, and HTTP accepts it in `Host`.",
              .example = "listen = { kafka = { at = \"127.0.0.1:9092\", advertise = \"db1\" } }"}},
    {read_listener_tls, IN_LISTENER(tls),
     .term = {"listen.NAME.tls", "boolean|table",
              .about = "Whether the listener uses TLS, or its own `tls` table. By default only "
                       "non-loopback listeners do.",
              .example = "listen = { http = { at = \"127.0.0.1:8080\", tls = false } }"}},
    {read_listener_auth, IN_LISTENER(auth),
     .term =
         {"listen.NAME.auth", "boolean|table",
          .about =
              "Whether the listener authenticates, or its own `by` and `session`. Omitted fields "
              "come from the top-level `auth`. By default all listeners do once `auth` is set.",
          .example = "listen = { http = { at = \"127.0.0.1:8080\", auth = false } }"}},
    {settings_read_bool, IN_LISTENER(insecure),
     .term = {"listen.NAME.insecure", "boolean",
              .about = "Allows a non-loopback listener to lack TLS or authentication.",
              .example = "listen = { http = { at = \"127.0.0.1:8080\", insecure = false } }"}},
    {read_origins, IN(server),
     .term = {"http_origins", "string[]",
              .about = "The origins whose pages may run named queries and send commands from a "
                       "browser (CORS). `--http-origin` replaces them.",
              .example = "http_origins = { \"https://app.example\", \"http://localhost:5173\" }"}},
    {read_tls, IN(tls),
     .term = {"tls", "table",
              .about = "The certificate of the listeners that use TLS. A path `credential:NAME` "
                       "is a file that systemd passes with `LoadCredential=`. Such a path works "
                       "for every file in `tls`, `auth`, `nodes`, `registry` and `kafka.client`. A "
                       "command finds the file only if `CREDENTIALS_DIRECTORY` is set.",
              .example = "tls = { cert = \"tls/server.pem\", key = \"tls/server.key\" }"}},
    {settings_read_path, IN_TLS(cert),
     .term = {"tls.cert", "string",
              .about = "The PEM file with the server's certificate, followed by intermediate ones.",
              .example = "tls = { cert = \"fullchain.pem\", key = \"privkey.pem\" }"}},
    {settings_read_path, IN_TLS(key),
     .term = {"tls.key", "string",
              .about = "The PEM file with the unencrypted private key. It is ECDSA, Ed25519, or "
                       "RSA of at least 2048 bits. A file that every user may write is refused, "
                       "and one that every user may read is a problem.",
              .example = "tls = { cert = \"tls/server.pem\", key = \"tls/server.key\" }"}},
    {settings_read_path, IN_TLS(clients),
     .term = {"tls.clients", "string",
              .about = "The PEM file with the authorities of client certificates, for `\"cert\"` "
                       "in `auth.by`.",
              .example = "tls = { cert = \"s.pem\", key = \"s.key\", clients = \"ca.pem\" }"}},
    {settings_read_path, IN_TLS(revoked),
     .term = {"tls.revoked", "string",
              .about = "The PEM file with the revocation lists of those authorities. The issuer of "
                       "each list must be in `clients`.",
              .example = "tls = { cert = \"s.pem\", key = \"s.key\", clients = \"ca.pem\", "
                         "revoked = \"crl.pem\" }"}},
    {read_names, IN_TLS(common_name),
     .term = {"tls.names", "string",
              .about = "The user name of a client certificate: its `\"subject\"`, the default, or "
                       "only its common name, `\"cn\"`. With `\"cn\"`, the subject must have "
                       "exactly one common name, which is not `leat`, `ANONYMOUS` or `*`.",
              .example = "tls = { cert = \"s.pem\", key = \"s.key\", clients = \"ca.pem\", "
                         "names = \"cn\" }"}},
    {read_auth, IN(auth),
     .term = {"auth", "boolean|table",
              .about = "Turns authentication on for all listeners, including those on loopback.",
              .example = "auth = true"}},
    {read_methods, IN_AUTH(methods),
     .term =
         {"auth.by", "string[]",
          .about =
              "The ways to log in: `\"scram\"`, `\"plain\"` and `\"cert\"`. The default is SCRAM, "
              "PLAIN over TLS or loopback, and certificates if `tls.clients` is set. The server "
              "does not start if a Kafka listener has no usable method, or would use `\"plain\"` "
              "beyond loopback without TLS. HTTP accepts tokens with any method.",
          .example = "auth = { by = { \"scram\" } }"}},
    {read_session, IN_AUTH(session_ms),
     .term = {"auth.session", "string",
              .about = "The time after which a Kafka client must log in again (KIP-368). The "
                       "default is no limit. A client that cannot, such as librdkafka 2.0, is "
                       "disconnected at its next request, and reconnects. Logins by certificate "
                       "and those of local commands do not expire.",
              .example = "auth = { session = \"1h\" }"}},
    {settings_read_path, IN_AUTH(tokens),
     .term = {"auth.tokens", "string",
              .about = "With an external cluster: the file with the hashes of HTTP tokens.",
              .example = "kafka = \"kafka-1:9092\", auth = { tokens = \"tokens\" }"}},
    {read_jwt, IN_AUTH(jwt),
     .term = {"auth.jwt", "table",
              .about = "Lets end users log in over HTTP with a JSON Web Token from an identity "
                       "provider. They reach only queries and commands with `allow`. Like any "
                       "`auth`, it turns authentication on, so requests without credentials are "
                       "refused. A token needs `sub` and `exp`; clocks may differ by 5 s.",
              .example = JWT_EXAMPLE(JWT_URL)}},
    {read_jwt_text, IN_JWT(issuer),
     .term = {"auth.jwt.issuer", "string", .about = "The exact value of a token's `iss`.",
              .example = JWT_EXAMPLE(JWT_URL)}},
    {read_jwt_text, IN_JWT(audience),
     .term = {"auth.jwt.audience", "string",
              .about = "The value that a token's `aud` must be or contain.",
              .example = JWT_EXAMPLE(JWT_URL)}},
    {read_jwt_keys,
     .term = {"auth.jwt.keys", "string|table",
              .about = "The URL of the provider's public keys, a JSON Web Key Set; `http://` only "
                       "on loopback. It is fetched every 5 minutes, and for an unknown key at most "
                       "every 2 s. Keys may be RSA with 2048 to 8192 bits, ECDSA or Ed25519.",
              .example = JWT_EXAMPLE(JWT_URL)}},
    {settings_read_path, IN_JWT(keys_file),
     .term = {"auth.jwt.keys.file", "string",
              .about = "A file with the key set, instead of a URL. It is reread every second.",
              .example = JWT_EXAMPLE("keys = { file = \"jwks.json\" }")}},
    {settings_read_path, IN_JWT(ca),
     .term = {"auth.jwt.ca", "string",
              .about = "The PEM file with the authorities to trust for that URL, instead of the "
                       "system's.",
              .example = JWT_EXAMPLE(JWT_URL ", ca = \"ca.pem\"")}},
    {read_jwt_jobs,
     .term = {"auth.jwt.jobs", "string[]",
              .about = "The jobs that end users may reach. The default is every job with `allow`.",
              .example = JWT_EXAMPLE(JWT_URL ", jobs = { \"blog\" }")}},
    {read_super, .term = {"super", "string[]", .about = "The principals that may do everything.",
                          .example = "auth = true, super = { \"User:admin\" }"}},
    {read_acls, IN(acls),
     .term = {"acls", "boolean",
              .about = "`false` lets everyone who has logged in do everything. By default ACLs "
                       "apply as soon as a listener authenticates.",
              .example = "auth = true, acls = false"}},
};

const struct server_setting *listener_setting(size_t index)
{
    return index < ARRAY_LEN(rows) ? &rows[index] : NULL;
}
