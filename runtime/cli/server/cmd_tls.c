// SPDX-License-Identifier: Apache-2.0
//
// leat tls: a private certificate authority in one directory. It issues the server's certificate
// and those of clients, and keeps their revocation list.
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/random.h"
#include "runtime/cli/command.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/io/file.h"
#include "runtime/io/file_replace.h"
#include "runtime/io/tls_issue.h"
#include "runtime/record/json_put.h"

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define HOUR_MS (INT64_C(3600) * 1000)

enum {
    DAYS_DEFAULT = 365,
    AUTHORITY_DAYS = 3650,
    COMMON_NAME_MAX = 64,
    DNS_NAME_MAX = 253,
    FILE_BYTES_MAX = 8 * 1024 * 1024,
    FILES_MAX = 7, // the number of files that init writes
};

struct authority {
    const struct args *args;
    struct arena arena;
    const char *dir;
    struct tls_pair pair;
    int64_t now_ms, until_ms; // the validity of the certificates that this command issues
    struct tls_hosts hosts;
    struct {
        const char *path, *purpose;
    } written[FILES_MAX];
    size_t n_written;
};

// --- files ---

static const char *path_of(struct authority *ca, const char *name, const char *suffix)
{
    bool has_slash = ca->dir[strlen(ca->dir) - 1] == '/';

    return arena_printf(&ca->arena, "%s%s%s%s", ca->dir, has_slash ? "" : "/", name, suffix);
}

static int check_absent(const char *path, const char *advice, struct err *e)
{
    struct stat is;

    return lstat(path, &is) == 0 ? err_set(e, LEAT_EEXISTS, "%s exists: %s", path, advice) : 0;
}

// Writes a file with mode 0600. It appears by a rename, so a server never reads a part of it. Root
// keeps the owner of the file that it replaces, who is the server's user.
static int store(struct authority *ca, const char *path, const struct buf *pem, const char *purpose,
                 struct err *e)
{
    const char *temporary = arena_printf(&ca->arena, "%s.new", path);
    int keep = geteuid() == 0 ? REPLACE_KEEP_OWNER : 0;

    TRY(plain_replace(path, temporary, buf_bytes(pem), keep, e));
    ASSERT(ca->n_written < FILES_MAX);
    ca->written[ca->n_written].path = path;
    ca->written[ca->n_written++].purpose = purpose;
    return 0;
}

static int load_pair(struct authority *ca, const char *name, struct tls_pair *out, struct err *e)
{
    int rc = io_file_load(path_of(ca, name, ".pem"), FILE_BYTES_MAX, &out->cert, e);

    if (rc == LEAT_ENOTFOUND)
        return err_wrap(e, rc, "run `leat tls init` first, or name its directory with --dir");
    if (rc == 0)
        rc = io_file_load(path_of(ca, name, ".key"), FILE_BYTES_MAX, &out->key, e);
    if (rc == LEAT_ENOTFOUND)
        return err_set(e, rc,
                       "this command needs the key %s, which is missing: copy it back, or run the "
                       "command where you keep it",
                       path_of(ca, name, ".key"));
    return rc;
}

// --- names ---

static bool is_host(const char *name)
{
    const char *labels = strncmp(name, "*.", 2) == 0 ? name + 2 : name;
    struct in6_addr ip;

    if (inet_pton(AF_INET6, name, &ip) == 1)
        return true;
    return labels[0] != 0 && labels[0] != '.' && strlen(name) <= DNS_NAME_MAX &&
           labels[strspn(labels, LETTERS_AND_DIGITS "-_.")] == 0;
}

static int add_host(struct tls_hosts *hosts, const char *name, struct err *e)
{
    if (!is_host(name))
        return err_set(e, LEAT_EUSAGE,
                       "\"%s\" is not a host name or an IP address: leave out scheme and port",
                       name);
    for (size_t i = 0; i < hosts->n; i++)
        if (strcmp(hosts->names[i], name) == 0)
            return 0;
    if (hosts->n == TLS_HOSTS_MAX)
        return err_set(e, LEAT_EUSAGE, "a certificate can have at most %d hosts", TLS_HOSTS_MAX);
    hosts->names[hosts->n++] = name;
    return 0;
}

// Adds the hosts on the command line, and those of the loopback interface.
static int add_hosts(struct authority *ca, struct err *e)
{
    static const char *const loopback[] = {"localhost", "127.0.0.1", "::1"};
    int rc = 0;

    for (size_t i = 1; i < ca->args->n_positional && rc == 0; i++)
        rc = add_host(&ca->hosts, ca->args->positional[i], e);
    for (size_t i = 0; i < ARRAY_LEN(loopback) && rc == 0; i++)
        rc = add_host(&ca->hosts, loopback[i], e);
    return rc;
}

// Checks a client's name, which is also the name of its files.
static int check_client_name(const char *name, struct err *e)
{
    static const char *const reserved[] = {"ca", "server", "revoked", "leat", "ANONYMOUS"};

    if (strspn(name, LETTERS_AND_DIGITS) == 0 || strlen(name) > COMMON_NAME_MAX ||
        name[strspn(name, LETTERS_AND_DIGITS "-_.@")] != 0)
        return err_set(e, LEAT_EUSAGE,
                       "\"%s\" cannot be a client's name: use 1 to %d letters, digits and -_.@, "
                       "beginning with a letter or a digit",
                       name, COMMON_NAME_MAX);
    for (size_t i = 0; i < ARRAY_LEN(reserved); i++)
        if (strcmp(name, reserved[i]) == 0)
            return err_set(e, LEAT_EUSAGE, "the name \"%s\" is reserved: choose another", name);
    return 0;
}

// --- issuing ---

// Describes a certificate that is valid from an hour ago, for clients whose clocks are late.
static struct tls_request request_for(const struct authority *ca, enum tls_role role,
                                      const char *name)
{
    return (struct tls_request){.role = role,
                                .common_name = name,
                                .from_ms = ca->now_ms - HOUR_MS,
                                .until_ms = ca->until_ms,
                                .issuer = &ca->pair};
}

// Creates the authority. Its name is unique, so that clients can trust several of them.
static int create_authority(struct authority *ca, struct err *e)
{
    const char *name =
        arena_printf(&ca->arena, "leat authority %08x", (unsigned)random_entropy_u64());
    struct tls_request r = request_for(ca, TLS_AUTHORITY, name);

    r.issuer = NULL;
    r.until_ms = ca->now_ms + HOUR_MS * 24 * AUTHORITY_DAYS;
    TRY(tls_issue(&r, &ca->pair, e));
    TRY(store(ca, path_of(ca, "ca", ".key"), &ca->pair.key,
              "the authority's key: whoever has it can issue certificates", e));
    return store(ca, path_of(ca, "ca", ".pem"), &ca->pair.cert,
                 "the authority's certificate: give it to every client", e);
}

// Issues the server's certificate, for the key in `server` or a new one.
static int issue_server(struct authority *ca, struct tls_pair *server, struct err *e)
{
    struct tls_request r = request_for(ca, TLS_SERVER, "leat server");
    bool has_key = server->key.n > 0;

    r.hosts = &ca->hosts;
    TRY(tls_issue(&r, server, e));
    if (!has_key)
        TRY(store(ca, path_of(ca, "server", ".key"), &server->key, "the server's key", e));
    return store(ca, path_of(ca, "server", ".pem"), &server->cert, "the server's certificate", e);
}

static int issue_client(struct authority *ca, const char *name, struct err *e)
{
    struct tls_request r = request_for(ca, TLS_CLIENT, name);
    struct tls_pair client = {0};
    int rc = tls_issue(&r, &client, e);

    if (rc == 0)
        rc = store(ca, path_of(ca, name, ".key"), &client.key, "a client's key", e);
    if (rc == 0)
        rc = store(ca, path_of(ca, name, ".pem"), &client.cert,
                   arena_printf(&ca->arena, "the client certificate of User:CN=%s", name), e);
    tls_pair_deinit(&client);
    return rc;
}

// Signs the revocation list again, with the certificate `cert` added unless it is BYTES_NULL.
static int update_revoked(struct authority *ca, struct bytes cert, struct err *e)
{
    const char *path = path_of(ca, "revoked", ".pem");
    SCOPED(buf_deinit) struct buf list = BUF_EMPTY;
    int rc = io_file_load(path, FILE_BYTES_MAX, &list, e);

    if (rc == 0 || rc == LEAT_ENOTFOUND)
        rc = tls_revoke(&ca->pair, cert, &list, e);
    if (rc == 0)
        rc = store(ca, path, &list, "the list of revoked client certificates", e);
    return rc;
}

// --- subcommands ---

static int init(struct authority *ca, struct err *e)
{
    const char *client = args_get(ca->args, "--client", "admin");
    const char *const names[] = {"ca", "server", "revoked", client};
    struct tls_pair server = {0};
    int rc = check_client_name(client, e);

    if (rc == 0)
        rc = add_hosts(ca, e);
    for (size_t i = 0; i < ARRAY_LEN(names) * 2 && rc == 0; i++)
        rc = check_absent(path_of(ca, names[i / 2], i % 2 == 0 ? ".pem" : ".key"),
                          "use `leat tls renew` or `leat tls client`, or another --dir", e);
    if (rc == 0 && mkdir(ca->dir, 0700) != 0 && errno != EEXIST)
        rc = err_errno(e, errno, "cannot create the directory %s", ca->dir);
    if (rc == 0)
        rc = create_authority(ca, e);
    if (rc == 0)
        rc = issue_server(ca, &server, e);
    if (rc == 0)
        rc = issue_client(ca, client, e);
    if (rc == 0)
        rc = update_revoked(ca, BYTES_NULL, e);
    for (size_t i = 0; rc < 0 && i < ca->n_written; i++) // so that the command can be repeated
        (void)unlink(ca->written[i].path);
    tls_pair_deinit(&server);
    return rc;
}

static int add_client(struct authority *ca, struct err *e)
{
    static const char advice[] = "choose another name, or move that client's files away";
    const char *name = ca->args->positional[1];
    int rc = check_client_name(name, e);

    if (rc == 0)
        rc = check_absent(path_of(ca, name, ".pem"), advice, e);
    if (rc == 0)
        rc = check_absent(path_of(ca, name, ".key"), advice, e);
    if (rc == 0)
        rc = load_pair(ca, "ca", &ca->pair, e);
    return rc < 0 ? rc : issue_client(ca, name, e);
}

// Keeps the server's key, so that only one file changes and a reload never sees a mixed pair.
static int renew(struct authority *ca, struct err *e)
{
    struct tls_pair server = {0};
    int rc = load_pair(ca, "ca", &ca->pair, e);

    if (rc == 0)
        rc = load_pair(ca, "server", &server, e);
    if (rc == 0 && ca->args->n_positional == 1)
        rc = tls_hosts_read(buf_bytes(&server.cert), &ca->arena, &ca->hosts, e);
    if (rc == 0)
        rc = add_hosts(ca, e);
    if (rc == 0)
        rc = issue_server(ca, &server, e);
    tls_pair_deinit(&server);
    return rc;
}

static int revoke_client(struct authority *ca, struct err *e)
{
    const char *name = ca->args->positional[1], *path = path_of(ca, name, ".pem");
    SCOPED(buf_deinit) struct buf cert = BUF_EMPTY;
    int rc = check_client_name(name, e);

    if (rc == 0)
        rc = load_pair(ca, "ca", &ca->pair, e);
    if (rc == 0)
        rc = io_file_load(path, FILE_BYTES_MAX, &cert, e);
    if (rc == 0 && (rc = update_revoked(ca, bytes_str(buf_cstr(&cert)), e)) < 0)
        err_wrap(e, rc, "cannot revoke %s", path);
    return rc;
}

// --- output ---

static void print_json(const struct authority *ca, bool has_issued)
{
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;

    json_put_open(&json, NULL, '{');
    json_put_open(&json, "files", '[');
    for (size_t i = 0; i < ca->n_written; i++)
        json_put_text(&json, NULL, ca->written[i].path);
    json_put_close(&json, ']');
    json_put_open(&json, "hosts", '[');
    for (size_t i = 0; i < ca->hosts.n; i++)
        json_put_text(&json, NULL, ca->hosts.names[i]);
    json_put_close(&json, ']');
    json_put_time(&json, "expires", has_issued ? ca->until_ms / 1000 * 1000 : INT64_MIN);
    json_put_close(&json, '}');
    puts(buf_cstr(&json));
}

static void print_text(const struct authority *ca, bool has_issued)
{
    char until[DATETIME_TEXT_SIZE];
    size_t width = 0;

    for (size_t i = 0; i < ca->n_written; i++)
        if (strlen(ca->written[i].path) > width)
            width = strlen(ca->written[i].path);
    for (size_t i = 0; i < ca->n_written; i++)
        terminal_printf(stdout, "%-*s  %s\n", (int)width, ca->written[i].path,
                        ca->written[i].purpose);
    if (!has_issued)
        return;
    datetime_format(ca->until_ms, until);
    printf("Valid until %.10s", until);
    for (size_t i = 0; i < ca->hosts.n; i++)
        terminal_printf(stdout, "%s%s", i == 0 ? " for " : ", ", ca->hosts.names[i]);
    puts(".");
}

static void print_settings(struct authority *ca)
{
    terminal_printf(stdout,
                    "\nAdd this to leat.lua:\n"
                    "  tls = { cert = \"%s\", key = \"%s\",\n"
                    "          clients = \"%s\", revoked = \"%s\" },\n",
                    path_of(ca, "server", ".pem"), path_of(ca, "server", ".key"),
                    path_of(ca, "ca", ".pem"), path_of(ca, "revoked", ".pem"));
}

struct action {
    int (*run)(struct authority *ca, struct err *e);
};

static const struct verb verbs[] = {
    {"init", VERB_ACTION(init), 0, TLS_HOSTS_MAX, .options = "--client --days"},
    {"client", VERB_ACTION(add_client), 1, 1, .missing = "needs the client's name",
     .options = "--days"},
    {"renew", VERB_ACTION(renew), 0, TLS_HOSTS_MAX, .options = "--days"},
    {"revoke", VERB_ACTION(revoke_client), 1, 1, .missing = "needs the client's name"},
    {0},
};

static int tls_run(struct args *a)
{
    const struct action *v = a->verb != NULL ? a->verb->action : NULL;
    struct authority ca = {.args = a, .dir = args_get(a, "--dir", "tls")};
    int64_t days = DAYS_DEFAULT;
    struct err e = {0};

    if (v == NULL)
        return unknown_verb(a, "one of init, client, renew and revoke");
    if (ca.dir[0] == 0)
        return usage_error(a, "--dir needs a directory");
    int rc = args_int(a, "--days", 1, AUTHORITY_DAYS, &days, &e);
    ca.now_ms = clock_wall_ms(clock_system());
    ca.until_ms = ca.now_ms + HOUR_MS * 24 * days;
    if (rc == 0)
        rc = v->run(&ca, &e);
    if (rc == 0)
        rc = io_file_sync(ca.dir, &e);
    if (rc == 0)
        (args_has(a, "--json") ? print_json : print_text)(&ca, v->run != revoke_client);
    if (rc == 0 && v->run == init && !args_has(a, "--json"))
        print_settings(&ca);
    tls_pair_deinit(&ca.pair);
    arena_deinit(&ca.arena);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_tls = {
    .name = "tls",
    .arguments = "init [HOST...] | client NAME | renew [HOST...] | revoke NAME",
    .summary = "create a certificate authority, and certificates for the server and clients",
    .details =
        "init creates an authority, a server certificate, a first client certificate and an empty "
        "revocation list. HOST is a name or an IP address that clients connect to; localhost, "
        "127.0.0.1 and ::1 are always included. Keys are ECDSA P-256, and files have mode 0600.\n"
        "client issues a certificate for User:CN=NAME, and revoke adds it to the revocation list. "
        "renew replaces the server's certificate, for the same hosts unless others are given. A "
        "running server applies changed files within 5 seconds, or at once on SIGHUP.",
    .examples = "  leat tls init shop.example 10.0.0.5\n"
                "  leat tls client billing --days 90\n"
                "  leat tls renew\n"
                "  leat tls revoke billing",
    .min_positional = 1,
    .max_positional = -1,
    .options = {{"--dir", 0, "DIR", "the directory of the files (tls)"},
                {"--days", 0, "N", "how long new certificates are valid (365)"},
                {"--client", 0, "NAME", "init: the name of the first client (admin)"}},
    .verbs = verbs,
    .run = tls_run,
};
