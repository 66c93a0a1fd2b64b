// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/server_endpoint.h"

#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "runtime/base/edited_text.h"
#include "runtime/datadir/admin.h"
#include "runtime/client/tcp.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/secret_file.h"
#include "runtime/datadir/layout.h"
#include "runtime/datadir/waiting_note.h"
#include "runtime/registry/remote_http_client.h"
#include "scripts/settings.h"

#define SYSTEM_DATA "/var/lib/leat"
#define HTTP "http://"
#define HTTPS "https://"

enum { CONNECT_TIMEOUT_MS = 1000, ADMIN_WAIT_MS = 5000, RETRY_MS = 50 };

struct port {
    const char *option, *variable, *fallback, *scheme;
};

static const struct port http = {"--http", "LEAT_HTTP", "127.0.0.1:8080", HTTP};
static const struct port kafka = {"--brokers", "LEAT_BROKERS", "127.0.0.1:9092", ""};

const char *endpoint_option(const struct args *a, const char *option, const char *variable)
{
    const char *value = getenv(variable);

    return args_get(a, option, value != NULL && value[0] != 0 ? value : NULL);
}

// The `data` setting of a leat.lua, which is evaluated at most once.
struct data_setting {
    bool loaded;
    char dir[PATH_MAX]; // empty if the file has no such setting
};

static const char *data_of_settings(struct data_setting *cache, const char *file)
{
    struct settings s;

    if (!cache->loaded && file != NULL && access(file, F_OK) == 0) {
        settings_init(&s);
        (void)!settings_load(&s, file, NULL); // an error in another setting does not matter here
        snprintf(cache->dir, sizeof cache->dir, "%s", s.data != NULL ? s.data : "");
        settings_deinit(&s);
        cache->loaded = true;
    }
    return cache->dir[0] != 0 ? cache->dir : NULL;
}

// Returns the data directory that the command line or the environment names, or NULL.
static const char *named_data(const struct args *a)
{
    static struct data_setting cache;
    const char *dir = endpoint_option(a, "--data", "LEAT_DATA");

    return dir != NULL ? dir : data_of_settings(&cache, args_get(a, "--settings", NULL));
}

// Returns the data directory that ./leat.lua names, or NULL.
static const char *project_data(void)
{
    static struct data_setting cache;

    return data_of_settings(&cache, "leat.lua");
}

const char *endpoint_data(const struct args *a)
{
    const char *dir = named_data(a);

    if (dir != NULL)
        return dir;
    // Choose ./data only if it holds leat's files, since that directory name is common.
    if (access("data/" DATADIR_JOBS, F_OK) == 0 || access("data/" DATADIR_META, F_OK) == 0)
        return "data";
    if (project_data() != NULL)
        return project_data();
    return access(SYSTEM_DATA, F_OK) == 0 ? SYSTEM_DATA : "data";
}

// Normalizes an address for connecting and comparing: a wildcard host or "localhost" becomes the
// loopback address.
static const char *normalize_address(const char *address, struct arena *arena)
{
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (address_parse(address, host, &port, -1) != 0 ||
        !(address_is_wildcard(host) || strcmp(host, "localhost") == 0))
        return address;
    return arena_strdup(arena, address_text(strchr(host, ':') ? "::1" : "127.0.0.1", port).text);
}

static const struct remote_access *registry_of(const struct admin *admin, struct arena *arena)
{
    if (admin->registry == NULL)
        return admin->other_registry;
    struct remote_access *own = arena_zalloc(arena, sizeof *own);
    own->url = arena_printf(arena, "http://%s", normalize_address(admin->registry, arena));
    own->token = admin->token;
    return own;
}

static bool is_same_address(const char *a, const char *b, struct arena *arena)
{
    return b != NULL && strcmp(normalize_address(a, arena), normalize_address(b, arena)) == 0;
}

// Reads the server's address from admin.json in `dir`. Returns LEAT_ENOTFOUND without that file,
// LEAT_ECLOSED if its server has gone, LEAT_EINVAL if `wanted` is another server's address, and
// another error if the file cannot be used.
static int from_data_dir(const struct port *p, const char *dir, const char *wanted,
                         struct arena *arena, struct endpoint *out, struct err *e)
{
    struct admin admin;

    TRY(admin_read(dir, arena, &admin, e));
    if (admin_is_stale(dir))
        return LEAT_ECLOSED;
    const char *address = p == &http ? admin.http : admin.kafka;
    const char *first = p == &http ? admin.public_http : admin.public_kafka;
    if (address == NULL || !admin.is_private)
        return err_set(e, LEAT_EINVAL, "its admin.json %s",
                       address == NULL ? "has no Kafka address"
                                       : "is not trusted, because other users have access to it");
    if (p == &http || admin.cluster == NULL)
        address = normalize_address(address, arena);
    if (wanted != NULL && !is_same_address(wanted, address, arena) &&
        !is_same_address(wanted, first, arena))
        return LEAT_EINVAL;
    *out = (struct endpoint){address, admin.token, wanted == NULL ? admin.cluster : NULL,
                             registry_of(&admin, arena),
                             .public_address = first ? normalize_address(first, arena) : NULL};
    return 0;
}

static bool has_scheme(const char *address, const char *scheme)
{
    return strncasecmp(address, scheme, strlen(scheme)) == 0;
}

// Parses HOST:PORT, http://HOST[:PORT] or https://HOST[:PORT], each with an optional slash.
static bool parse_http_address(const char *text, char host[ADDRESS_HOST_SIZE], int *port)
{
    bool is_tls = has_scheme(text, HTTPS), is_plain = has_scheme(text, HTTP);
    struct address authority;

    text += is_tls ? strlen(HTTPS) : is_plain ? strlen(HTTP) : 0;
    size_t n = strlen(text);
    if (n > 0 && text[n - 1] == '/')
        n--;
    if (n >= sizeof authority.text)
        return false;
    snprintf(authority.text, sizeof authority.text, "%.*s", (int)n, text);
    return address_parse(authority.text, host, port, is_tls ? 443 : is_plain ? 80 : -1) == 0;
}

// Returns the address that an option or the environment names, without a scheme; or else NULL.
static const char *given_address(const struct args *a, const struct port *p, struct arena *arena)
{
    const char *given = endpoint_option(a, p->option, p->variable);
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (given == NULL || p != &http || !parse_http_address(given, host, &port))
        return given;
    return arena_strdup(arena, address_text(host, port).text);
}

// Returns whether the command's address is --http, --brokers or their variable, which --data beats.
static bool has_address(const struct args *a, const struct port *p)
{
    return endpoint_option(a, p->option, p->variable) != NULL &&
           (args_has(a, p->option) || !args_has(a, "--data"));
}

static int find(const struct args *a, const struct port *p, struct arena *arena,
                struct endpoint *out, struct err *e)
{
    const char *dir = named_data(a), *given = given_address(a, p, arena);
    const char *wanted = has_address(a, p) ? given : NULL;
    struct err why = {0};

    *out = (struct endpoint){.address = given != NULL ? given : p->fallback};
    int rc = from_data_dir(p, dir != NULL ? dir : "data", wanted, arena, out, &why);
    if (rc != 0 && dir == NULL && project_data() != NULL)
        rc = from_data_dir(p, dir = project_data(), wanted, arena, out, &why);
    if (rc == LEAT_ECLOSED && dir == NULL)
        dir = "data";
    if (rc != 0 && dir == NULL)
        (void)from_data_dir(p, SYSTEM_DATA, wanted, arena, out, NULL);
    if (rc == 0 || dir == NULL || wanted != NULL)
        return 0;
    const char *reason = waiting_note_read(dir, arena);
    if (reason != NULL)
        return err_set(e, LEAT_ECONNECT, "the node of %s is waiting for its cluster: %s", dir,
                       reason);
    if (rc == LEAT_ENOTFOUND || rc == LEAT_ECLOSED)
        return err_set(e, LEAT_ECONNECT,
                       "no server is running with the data directory %s; is `leat serve` running?",
                       dir);
    if (given != NULL)
        return 0;
    return err_set(e, LEAT_ECONNECT,
                   "cannot find the server of the data directory %s: %s. Run the command as the "
                   "server's user, or name the server with %s",
                   dir, why.text, p->option);
}

static int probe(const struct port *p, const char *addresses, struct arena *arena, struct err *e)
{
    char *rest = arena_strdup(arena, addresses);
    int fd = -1, rc = LEAT_ECONNECT;

    while (rc == LEAT_ECONNECT && rest != NULL)
        rc = tcp_connect(strsep(&rest, ","), p->option, p->scheme, CONNECT_TIMEOUT_MS, &fd, e);
    if (rc == 0)
        (void)close(fd);
    return rc;
}

// Returns whether the server may still be starting. A server opens its ports shortly before it
// writes admin.json, the file with its admin token and schema registry address.
static bool may_be_starting(const struct args *a, struct arena *arena)
{
    const char *dir = endpoint_data(a);

    return access(arena_printf(arena, PATH_LOCK, dir), F_OK) == 0 &&
           access(arena_printf(arena, PATH_ADMIN, dir), F_OK) != 0;
}

// Polls until the port is open. Each attempt locates the server again, because admin.json appears
// only after startup.
static int wait_for(const struct args *a, const struct port *p, const char *duration, struct err *e)
{
    int64_t started = clock_mono_ms(clock_system()), ms;
    struct endpoint at;
    struct arena arena = {0};
    int64_t opened = -1; // the time at which the port first accepted a connection
    int rc;

    if (duration_parse(bytes_str(duration), &ms) != 0)
        return err_set(e, LEAT_EUSAGE, "--wait expects a duration such as 30s, not \"%s\"",
                       duration);
    for (;;) {
        err_clear(e);
        rc = find(a, p, &arena, &at, e);
        if (rc == 0)
            rc = probe(p, at.address, &arena, e);
        int64_t now = clock_mono_ms(clock_system());
        opened = rc == 0 && opened < 0 ? now : opened;
        bool early =
            rc == 0 && p == &http && now - opened < ADMIN_WAIT_MS && may_be_starting(a, &arena);
        arena_deinit(&arena);
        if ((rc != LEAT_ECONNECT && !early) || now - started >= ms)
            return rc;
        (void)poll(NULL, 0, RETRY_MS);
    }
}

// Waits up to --timeout for a starting server that has not written admin.json yet.
static int wait_for_admin_file(const struct args *a, const struct port *p, struct arena *arena,
                               struct err *e)
{
    struct endpoint at;
    int64_t seconds = 0;

    if (args_int(a, "--timeout", 1, INT32_MAX, &seconds, NULL) != 0 || seconds == 0 ||
        find(a, p, arena, &at, NULL) == 0)
        return 0;
    return wait_for(a, p, arena_printf(arena, "%llds", (long long)seconds), e);
}

static int locate(const struct args *a, const struct port *p, struct arena *arena,
                  struct endpoint *out, struct err *e)
{
    const char *duration = args_get(a, "--wait", ""); // empty in `leat produce`, where it is a flag
    int rc = duration[0] != 0 ? wait_for(a, p, duration, e) : 0;

    return rc != 0 ? rc : find(a, p, arena, out, e);
}

int endpoint_login_read(const struct args *a, struct arena *arena, struct endpoint_login *out,
                        struct err *e)
{
    const char *file = endpoint_option(a, "--token-file", "LEAT_TOKEN_FILE");
    struct err why = {0};

    *out = (struct endpoint_login){.ca = endpoint_option(a, "--ca-file", "LEAT_CA_FILE")};
    if (file == NULL)
        return 0;
    if (secret_read(file, arena, &out->token, &why) != 0)
        return err_set(e, LEAT_EUSAGE, "--token-file: %s", why.text);
    if (strchr(out->token, ':') == NULL) // blanks can be part of a password, but not of a token
        out->token = (const char *)arena_copy(arena, edited_text_trim(bytes_str(out->token))).p;
    if (strpbrk(out->token, "\r\n") != NULL)
        return err_set(e, LEAT_EUSAGE,
                       "--token-file: %s must have one line, with a token or USER:PASSWORD", file);
    return 0;
}

// Switches to TLS and to the user's own credential, where the command asks for them. The server of
// a data directory keeps its admin token unless --token-file is on the command line: the variable
// is meant for the server in LEAT_HTTP.
static int apply_login(const struct args *a, struct arena *arena, struct endpoint *at,
                       struct err *e)
{
    bool named = has_address(a, &http);
    bool https = named && has_scheme(endpoint_option(a, http.option, http.variable), HTTPS);
    struct endpoint_login login;
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (at->token != NULL && !named && !args_has(a, "--token-file"))
        return 0;
    int rc = endpoint_login_read(a, arena, &login, e);
    if (rc != 0 || (at->token != NULL && login.token == NULL))
        return rc;
    if (named || at->public_address != NULL)
        at->address = named ? given_address(a, &http, arena) : at->public_address;
    if (https || (!named && at->public_address != NULL)) {
        struct tls_client_config *tls = arena_zalloc(arena, sizeof *tls);
        tls->ca = login.ca;
        at->tls = tls;
    }
    at->token = login.token;
    at->public_address = NULL;
    if (at->token != NULL && at->tls == NULL && address_parse(at->address, host, &port, -1) == 0 &&
        !address_is_loopback(host))
        return err_set(e, LEAT_EUSAGE, "the token would be sent unencrypted: write --http %s%s",
                       HTTPS, at->address);
    return 0;
}

int endpoint_http(const struct args *a, struct arena *arena, struct endpoint *out, struct err *e)
{
    int rc = locate(a, &http, arena, out, e);

    return rc != 0 ? rc : apply_login(a, arena, out, e);
}

// Returns whether the command names an HTTP server to which the default Kafka port is unrelated.
static bool names_remote_server(const struct args *a)
{
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (!has_address(a, &http))
        return false;
    const char *address = endpoint_option(a, http.option, http.variable);

    return has_scheme(address, HTTPS) ||
           (args_has(a, http.option) && parse_http_address(address, host, &port) &&
            !address_is_loopback(host) && !address_is_wildcard(host));
}

int endpoint_check_brokers(const struct args *a, const char *brokers, struct err *e)
{
    if (brokers != kafka.fallback || !names_remote_server(a))
        return 0;
    return err_set(e, LEAT_EUSAGE,
                   "this command uses the server's Kafka port, but %s names only its HTTP port: "
                   "add --brokers HOST:PORT, and --client-file FILE for TLS and a login",
                   args_has(a, http.option) ? http.option : http.variable);
}

int endpoint_brokers(const struct args *a, struct arena *arena, struct endpoint *out, struct err *e)
{
    int rc = args_get(a, "--wait", "")[0] == 0 ? wait_for_admin_file(a, &kafka, arena, e) : 0;

    return rc != 0 ? rc : locate(a, &kafka, arena, out, e);
}
