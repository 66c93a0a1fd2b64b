// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/pg_conn.h"

#include <ctype.h>
#include <errno.h>
#include <libpq-fe.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/blocking_assert.h"
#include "runtime/base/dynlib.h"
#include "runtime/base/edited_text.h"
#include "runtime/base/heap.h"

// clang-format off
#define PQ_FUNCTIONS(X) \
    X(PQclear) X(PQconnectdbParams) X(PQconninfoFree) X(PQconninfoParse) X(PQconsumeInput) \
    X(PQerrorMessage) X(PQfinish) X(PQflush) X(PQfreemem) X(PQgetCopyData) X(PQgetResult) \
    X(PQgetisnull) X(PQgetlength) X(PQgetvalue) X(PQisBusy) X(PQnfields) X(PQntuples) \
    X(PQputCopyData) X(PQresultErrorField) X(PQresultStatus) X(PQsendQuery) X(PQserverVersion) \
    X(PQsetNoticeProcessor) X(PQsetSingleRowMode) X(PQsetnonblocking) X(PQsocket) X(PQstatus) \
    X(PQuser) X(PQbackendPID)
// The functions that only a sink needs. Pipelines came with libpq 14.
#define PQ_SINK_FUNCTIONS(X) \
    X(PQenterPipelineMode) X(PQexitPipelineMode) X(PQpipelineSync) X(PQputCopyEnd) \
    X(PQsendQueryParams) X(PQsendQueryPrepared)
// clang-format on

enum { ADDRESS_SIZE = 8192, COLUMNS_MAX = 1664 }; // PostgreSQL allows 1664 result columns
enum { SQLSTATE_SIZE = 6, UNSENT_BYTES_MAX = 256 << 10 };

struct pg_connection {
#define X(name) typeof(name) *name;
    PQ_FUNCTIONS(X)
    PQ_SINK_FUNCTIONS(X)
#undef X
    PGconn *conn;
    int stop_fd;
    int money_scale;
    char sqlstate[SQLSTATE_SIZE]; // the code of the last error that the server sent
    char routine[32];             // the function that raised it
    int queued;                   // the statements in the open pipeline
    size_t unsent;                // the bytes of parameters since the output was last drained
    char *received;               // the last replication message
    struct bytes cells[COLUMNS_MAX];
};

// The settings of every connection. With row_security off, a policy that would hide rows raises an
// error. Keepalives let the server free the slot and locks of a dead client, and tcp_user_timeout
// does so while a response is unacknowledged. Other timeouts are off, since during a snapshot one
// connection is idle and the other is in a long transaction. Commits never wait for a standby,
// since they would hold their locks and stall the replication stream meanwhile.
static const char session_settings[] =
    "set datestyle = 'ISO'; set timezone = 'UTC'; set intervalstyle = 'iso_8601';"
    "set bytea_output = 'hex'; set extra_float_digits = 3; set lc_monetary = 'C';"
    "set row_security = off; set statement_timeout = 0; set lock_timeout = 0; set jit = off;"
    "set idle_in_transaction_session_timeout = 0; set tcp_keepalives_idle = 30;"
    "set tcp_keepalives_interval = 5; set default_transaction_isolation = 'read committed';"
    "set tcp_user_timeout = 60000; set synchronous_commit = local;"
    "select set_config(name, '0', false) from pg_settings"
    " where name in ('idle_session_timeout', 'transaction_timeout')";

// --- errors and waiting ---

static int set_error(struct err *e, int code, const char *text, const char *detail)
{
    size_t n = 0;

    (void)err_set(e, code, "%s%s%s", text, detail != NULL ? ": " : "",
                  detail != NULL ? detail : "");
    if (e == NULL)
        return code;
    for (const char *p = e->text; *p != 0; p++)
        if (!isspace((unsigned char)*p))
            e->text[n++] = *p;
        else if (p[1] != 0 && !isspace((unsigned char)p[1]))
            e->text[n++] = ' ';
    e->text[bytes_utf8_prefix(bytes_of(e->text, n))] = 0;
    return code;
}

static int lost(struct pg_connection *l, struct err *e)
{
    return set_error(e, LEAT_ECONNECT, l->PQerrorMessage(l->conn), NULL);
}

// Detects PostgreSQL's row security error, so that advice can be added. All permission errors share
// one SQLSTATE and messages may be translated, so the raising function's name is checked.
static bool is_row_security(struct pg_connection *l, const PGresult *r)
{
    const char *function = l->PQresultErrorField(r, PG_DIAG_SOURCE_FUNCTION);

    return function != NULL && strcmp(function, "check_enable_rls") == 0;
}

static int result_error(struct pg_connection *l, const PGresult *r, struct err *e)
{
    const char *text = l->PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY);
    const char *severity = l->PQresultErrorField(r, PG_DIAG_SEVERITY_NONLOCALIZED);
    const char *state = l->PQresultErrorField(r, PG_DIAG_SQLSTATE);
    const char *routine = l->PQresultErrorField(r, PG_DIAG_SOURCE_FUNCTION);

    snprintf(l->routine, sizeof l->routine, "%s", routine != NULL ? routine : "");
    snprintf(l->sqlstate, sizeof l->sqlstate, "%s", state != NULL ? state : "");
    if (text == NULL || severity == NULL)
        return lost(l, e);
    if (is_row_security(l, r))
        return err_set(e, LEAT_ESQL, "%s; a permission is missing: alter role \"%s\" bypassrls",
                       text, l->PQuser(l->conn));
    return set_error(e, strcmp(severity, "ERROR") == 0 ? LEAT_ESQL : LEAT_ECONNECT, text,
                     l->PQresultErrorField(r, PG_DIAG_MESSAGE_HINT));
}

// Reads what arrives within `ms` (-1: no timeout). `unsent` is the result of PQflush: if output is
// left, the wait also ends when the socket can take more.
static int await_socket(struct pg_connection *l, int unsent, int ms, struct err *e)
{
    struct pollfd fds[] = {
        {.fd = l->PQsocket(l->conn), .events = unsent > 0 ? POLLIN | POLLOUT : POLLIN},
        {.fd = l->stop_fd, .events = POLLIN}};

    if (unsent < 0 || fds[0].fd < 0)
        return lost(l, e);
    if (poll(fds, ARRAY_LEN(fds), ms) < 0 && errno != EINTR)
        return err_errno(e, errno, "poll");
    if (fds[1].revents != 0)
        return err_set(e, LEAT_ECANCELED, "the job is stopping");
    return l->PQconsumeInput(l->conn) ? 0 : lost(l, e);
}

// Flushes queued output and reads what arrives within `ms` (-1: no timeout).
static int exchange(struct pg_connection *l, int ms, struct err *e)
{
    return await_socket(l, l->PQflush(l->conn), ms, e);
}

// --- connecting ---

static int load(struct pg_connection *l, bool for_sink, struct err *e)
{
    void *library = dynlib_open("LEAT_LIBPQ", "libpq.so.5");
    bool loaded = true;

#define X(name) loaded = loaded && dynlib_bind(library, #name, &l->name);
    PQ_FUNCTIONS(X)
    bool found = loaded;
    if (for_sink) {
        PQ_SINK_FUNCTIONS(X)
    }
#undef X
    if (loaded)
        return 0;
    if (found) {
        (void)err_set(e, LEAT_EUNSUPPORTED,
                      "a sink needs libpq 14 or newer: install it, or name its file in LEAT_LIBPQ");
        return LEAT_EUNSUPPORTED;
    }
    (void)err_set(e, LEAT_EUNSUPPORTED,
                  "cannot load libpq (%s); on Debian: apt-get install libpq5, or name its file in "
                  "LEAT_LIBPQ",
                  dynlib_error());
    return LEAT_EUNSUPPORTED;
}

static int find_address(const char *given, char out[ADDRESS_SIZE], struct err *e)
{
    if (bytes_starts(bytes_str(given), BYTES_LIT("file:"))) {
        const char *path = given + strlen("file:");
        FILE *f = fopen(path, "re");

        if (f == NULL)
            return err_errno(e, errno, "the address cannot be read from %s", path);
        out[fread(out, 1, ADDRESS_SIZE - 1, f)] = 0;
        (void)fclose(f);
        (void)edited_text_normalize(out, strlen(out));
    } else {
        bool named = bytes_starts(bytes_str(given), BYTES_LIT("env:"));
        const char *text = named ? getenv(given + strlen("env:")) : given;

        snprintf(out, ADDRESS_SIZE, "%s", text != NULL ? text : "");
    }
    for (size_t n = strlen(out); n > 0 && isspace((unsigned char)out[n - 1]); n--)
        out[n - 1] = 0;
    if (out[0] == 0)
        return err_set(e, LEAT_EINVAL, "the address \"%s\" is empty or not set for the server",
                       given);
    return 0;
}

int pg_conn_find_address(const char *given, struct err *e)
{
    char address[ADDRESS_SIZE];
    int rc = find_address(given, address, e);

    explicit_bzero(address, sizeof address);
    return rc;
}

// Validates the address, so that libpq's errors cannot leak the password: libpq quotes an address
// that it cannot parse, and takes part of a password with a bare @ or / for the host or database.
static int check_address(struct pg_connection *l, const char *address, struct err *e)
{
    PQconninfoOption *options = l->PQconninfoParse(address, NULL);
    bool valid = options != NULL;

    for (const PQconninfoOption *o = options; valid && o->keyword != NULL; o++)
        if (o->val != NULL && strstr(address, "://") != NULL && strchr(o->val, '@') != NULL)
            valid = strcmp(o->keyword, "host") != 0 && strcmp(o->keyword, "port") != 0 &&
                    strcmp(o->keyword, "dbname") != 0;
    l->PQconninfoFree(options);
    if (valid)
        return 0;
    return err_set(e, LEAT_EINVAL,
                   "the address is neither postgres://USER@HOST:PORT/DATABASE nor host=... "
                   "dbname=..., or has an option that libpq does not know; in a URL's password, "
                   "write @ as %%40, / as %%2F and %% as %%25");
}

static const char *option_of(const PQconninfoOption *o, const char *keyword, const char *fallback)
{
    while (o->keyword != NULL && strcmp(o->keyword, keyword) != 0)
        o++;
    return o->keyword != NULL && o->val != NULL && o->val[0] != 0 ? o->val : fallback;
}

// Appends the options that choose the database, or nothing if the address is invalid.
static void put_database(struct pg_connection *l, const char *given, struct buf *out)
{
    char address[ADDRESS_SIZE];
    struct err e;
    PQconninfoOption *o =
        find_address(given, address, &e) == 0 ? l->PQconninfoParse(address, NULL) : NULL;

    explicit_bzero(address, sizeof address);
    if (o == NULL)
        return;
    buf_printf(out, "%s\n%s\n%s\n%s\n%s", option_of(o, "service", ""), option_of(o, "host", ""),
               option_of(o, "hostaddr", ""), option_of(o, "port", "5432"),
               option_of(o, "dbname", option_of(o, "user", "")));
    l->PQconninfoFree(o);
}

bool pg_conn_same_database(const char *a, const char *b)
{
    struct pg_connection *l = heap_zalloc(sizeof *l);
    struct buf first = BUF_EMPTY, second = BUF_EMPTY;
    struct err e;

    if (load(l, false, &e) == 0) {
        put_database(l, a, &first);
        put_database(l, b, &second);
    }
    bool is_same = first.n > 0 && bytes_eq(buf_bytes(&first), buf_bytes(&second));

    buf_deinit(&first);
    buf_deinit(&second);
    heap_free(l);
    return is_same;
}

static void drop_notice(void *arg, const char *text)
{
    (void)arg;
    (void)text;
}

// Rejects connection poolers. A pooler may run each transaction in a different server session, so
// our settings and advisory locks would leak to the application. A pooler is recognized by the fake
// process id that it reports for cancel requests. Some proxies fake the id too but keep one
// session, and the user can turn off this check for them.
static int check_own_session(struct pg_connection *l, struct err *e)
{
    char sql[160];

    snprintf(sql, sizeof sql,
             "select where pg_backend_pid() = %d or"
             " lower(current_setting('leat.own_session', true)) in ('on', 'true')",
             l->PQbackendPID(l->conn));
    int rc = pg_conn_row(l, sql, NULL, NULL, 0, e);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    return err_set(e, LEAT_EINVAL,
                   "the address is that of a connection pooler, which would pass leat's settings "
                   "and locks on to other clients; use the host and port of PostgreSQL itself. For "
                   "a proxy that gives each client its own session, see `leat docs postgres`");
}

// Asks for the decimals of money, before session_settings replaces the database's lc_monetary. The
// query fails if the database cannot encode the currency's symbol, and then cannot show money.
static int read_money_scale(struct pg_connection *l, struct err *e)
{
    struct arena a;
    const char *scale;

    arena_init(&a);
    int rc = pg_conn_row(l, "select least(scale('0'::money::numeric), 10)", &a, &scale, 1, e);
    l->money_scale = rc == 1 ? (int)strtol(scale, NULL, 10) : 2;
    arena_deinit(&a);
    return rc < 0 && rc != LEAT_ESQL ? rc : 0;
}

// Uses libpq's blocking connect, the only call that tries the next host when one does not respond.
static int connect_to(struct pg_connection *l, const char *address, const struct pg_conn_options *o,
                      struct err *e)
{
    // Options before "dbname" are defaults, which the user's connection string can override.
    const char *const pairs[][2] = {
        {"connect_timeout", "5"},
        {"keepalives_idle", "10"},
        {"keepalives_interval", "5"},
        {"tcp_user_timeout", "30000"},
        {"fallback_application_name", o->name},
        {"dbname", address},
        {"client_encoding", "UTF8"},
        {"replication", o->replication ? "database" : NULL},
    };
    const char *keys[ARRAY_LEN(pairs) + 1] = {0}, *values[ARRAY_LEN(pairs) + 1] = {0};

    for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
        keys[i] = pairs[i][0];
        values[i] = pairs[i][1];
    }
    l->conn = l->PQconnectdbParams(keys, values, 1);
    if (l->PQstatus(l->conn) != CONNECTION_OK || l->PQsetnonblocking(l->conn, 1) != 0)
        return lost(l, e);
    if (pg_conn_version(l) < 130000)
        return err_set(e, LEAT_EUNSUPPORTED, "the server is older than version 13");
    (void)l->PQsetNoticeProcessor(l->conn, drop_notice, NULL);
    int rc = check_own_session(l, e);
    if (rc == 0)
        rc = read_money_scale(l, e);
    return rc == 0 ? pg_conn_run(l, session_settings, e) : rc;
}

int pg_conn_open(struct pg_connection **out, const struct pg_conn_options *o, struct err *e)
{
    struct pg_connection *l = heap_zalloc(sizeof *l);
    char address[ADDRESS_SIZE] = "";
    int rc = load(l, o->for_sink, e);

    ASSERT_MAY_BLOCK();
    l->stop_fd = o->stop_fd;
    if (rc == 0)
        rc = find_address(o->address, address, e);
    if (rc == 0)
        rc = check_address(l, address, e);
    if (rc == 0)
        rc = connect_to(l, address, o, e);
    explicit_bzero(address, sizeof address);
    if (rc != 0)
        pg_conn_close(l);
    *out = rc == 0 ? l : NULL;
    return rc;
}

void pg_conn_close(struct pg_connection *l)
{
    if (l != NULL && l->conn != NULL) {
        l->PQfreemem(l->received);
        l->PQfinish(l->conn);
    }
    heap_free(l);
}

int pg_conn_version(const struct pg_connection *l)
{
    return l->PQserverVersion(l->conn);
}

int pg_conn_money_scale(const struct pg_connection *l)
{
    return l->money_scale;
}

const char *pg_conn_sqlstate(const struct pg_connection *l)
{
    return l->sqlstate;
}

const char *pg_conn_error_routine(const struct pg_connection *l)
{
    return l->routine;
}

// --- queries ---

static int next_result(struct pg_connection *l, PGresult **out, struct err *e)
{
    int rc = 0;

    while (rc == 0 && l->PQisBusy(l->conn))
        rc = exchange(l, -1, e);
    *out = rc == 0 ? l->PQgetResult(l->conn) : NULL;
    return rc;
}

static int deliver_rows(struct pg_connection *l, const PGresult *r, pg_row_cb *row, void *arg,
                        struct err *e)
{
    int n = l->PQnfields(r), rc = 0;

    if (n > COLUMNS_MAX)
        return err_set(e, LEAT_EPROTO, "the server sends a row of %d columns", n);
    for (int i = 0; i < l->PQntuples(r) && rc == 0; i++) {
        for (int k = 0; k < n; k++)
            l->cells[k] = l->PQgetisnull(r, i, k)
                              ? BYTES_NULL
                              : bytes_of(l->PQgetvalue(r, i, k), (size_t)l->PQgetlength(r, i, k));
        rc = row(arg, l->cells, n, e);
    }
    return rc;
}

int pg_conn_rows(struct pg_connection *l, const char *sql, pg_row_cb *row, void *arg, struct err *e)
{
    int outcome = 0;

    if (!l->PQsendQuery(l->conn, sql) || !l->PQsetSingleRowMode(l->conn))
        return lost(l, e);
    for (;;) {
        PGresult *r;
        int rc = next_result(l, &r, e);

        if (r == NULL)
            return rc != 0 ? rc : outcome;
        ExecStatusType status = l->PQresultStatus(r);
        if (status == PGRES_FATAL_ERROR || status == PGRES_BAD_RESPONSE)
            outcome = result_error(l, r, e);
        else if (row != NULL)
            rc = deliver_rows(l, r, row, arg, e);
        l->PQclear(r);
        if (rc != 0 || status == PGRES_COPY_BOTH || outcome == LEAT_ECONNECT)
            return rc != 0 ? rc : outcome;
    }
}

int pg_conn_run(struct pg_connection *l, const char *sql, struct err *e)
{
    return pg_conn_rows(l, sql, NULL, NULL, e);
}

struct copied_row {
    struct arena *arena;
    const char **cells;
    int n;
    bool found;
};

static int copy_row(void *arg, const struct bytes *cells, int n, struct err *e)
{
    struct copied_row *r = arg;

    if (n < r->n)
        return err_set(e, LEAT_EPROTO, "the server returned %d columns, not %d", n, r->n);
    for (int i = 0; i < r->n; i++)
        r->cells[i] = cells[i].n > 0 ? (const char *)arena_copy(r->arena, cells[i]).p : "";
    r->found = true;
    return 0;
}

int pg_conn_row(struct pg_connection *l, const char *sql, struct arena *a, const char **cells,
                int n, struct err *e)
{
    struct copied_row r = {.arena = a, .cells = cells, .n = n};

    for (int i = 0; i < n; i++)
        cells[i] = "";
    int rc = pg_conn_rows(l, sql, copy_row, &r, e);
    return rc != 0 ? rc : r.found;
}

// --- pipelines and COPY ---

// Waits until libpq has sent its output, which it would otherwise buffer without a limit.
static int drain(struct pg_connection *l, struct err *e)
{
    int rc = 0, unsent = 0;

    l->unsent = 0;
    while (rc == 0 && (unsent = l->PQflush(l->conn)) > 0)
        rc = await_socket(l, unsent, -1, e);
    return unsent < 0 ? lost(l, e) : rc;
}

// Reads the results of one statement. The first error of the server goes to *outcome and `e`.
static int read_results(struct pg_connection *l, int *outcome, struct err *e)
{
    for (;;) {
        PGresult *r;
        int rc = next_result(l, &r, e);

        if (r == NULL)
            return rc;
        ExecStatusType status = l->PQresultStatus(r);
        if (status == PGRES_FATAL_ERROR || status == PGRES_BAD_RESPONSE)
            *outcome = result_error(l, r, e);
        l->PQclear(r);
        if (*outcome == LEAT_ECONNECT)
            return LEAT_ECONNECT;
        if (status == PGRES_COPY_IN || status == PGRES_PIPELINE_SYNC)
            return 0;
    }
}

int pg_conn_queue_sql(struct pg_connection *l, const char *sql, struct err *e)
{
    if (l->queued++ == 0 && !l->PQenterPipelineMode(l->conn))
        return lost(l, e);
    return l->PQsendQueryParams(l->conn, sql, 0, NULL, NULL, NULL, NULL, 0) ? 0 : lost(l, e);
}

int pg_conn_queue(struct pg_connection *l, const char *statement, const char *const *values, int n,
                  struct err *e)
{
    if (l->queued++ == 0 && !l->PQenterPipelineMode(l->conn))
        return lost(l, e);
    if (!l->PQsendQueryPrepared(l->conn, statement, n, values, NULL, NULL, 0))
        return lost(l, e);
    for (int i = 0; i < n; i++)
        l->unsent += bytes_str(values[i]).n;
    return l->unsent < UNSENT_BYTES_MAX ? 0 : drain(l, e);
}

int pg_conn_end_segment(struct pg_connection *l, struct err *e)
{
    int queued = l->queued;

    l->queued = 0;
    return l->PQpipelineSync(l->conn) ? queued : lost(l, e);
}

int pg_conn_await_segment(struct pg_connection *l, int statements, int *succeeded, struct err *e)
{
    int outcome = 0, rc = 0;

    *succeeded = 0;
    for (int i = 0; i <= statements && rc == 0; i++) { // the last result is that of the sync
        rc = read_results(l, &outcome, e);
        *succeeded += i < statements && outcome == 0;
    }
    return rc != 0 ? rc : outcome;
}

int pg_conn_sync(struct pg_connection *l, int *succeeded, struct err *e)
{
    int rc = l->queued > 0 ? pg_conn_end_segment(l, e) : 0;

    *succeeded = 0;
    if (rc <= 0)
        return rc;
    rc = pg_conn_await_segment(l, rc, succeeded, e);
    return (rc == 0 || rc == LEAT_ESQL) && !l->PQexitPipelineMode(l->conn) ? lost(l, e) : rc;
}

int pg_conn_copy_begin(struct pg_connection *l, const char *sql, struct err *e)
{
    int outcome = 0;

    ASSERT(l->queued == 0);
    int rc = l->PQsendQuery(l->conn, sql) ? read_results(l, &outcome, e) : lost(l, e);
    return rc != 0 ? rc : outcome;
}

int pg_conn_copy_put(struct pg_connection *l, struct bytes data, struct err *e)
{
    if (l->PQputCopyData(l->conn, (const char *)data.p, (int)data.n) != 1)
        return lost(l, e);
    return drain(l, e);
}

int pg_conn_copy_end(struct pg_connection *l, struct err *e)
{
    int outcome = 0;
    int rc = l->PQputCopyEnd(l->conn, NULL) == 1 ? read_results(l, &outcome, e) : lost(l, e);

    return rc != 0 ? rc : outcome;
}

// --- replication stream ---

static int stream_ended(struct pg_connection *l, struct err *e)
{
    PGresult *r;
    int rc = next_result(l, &r, e);

    if (r != NULL && l->PQresultStatus(r) == PGRES_FATAL_ERROR)
        rc = result_error(l, r, e);
    l->PQclear(r);
    return rc != 0 ? rc : err_set(e, LEAT_ECONNECT, "the server has ended the replication");
}

int pg_conn_receive(struct pg_connection *l, int wait_ms, struct bytes *out, struct err *e)
{
    l->PQfreemem(l->received);
    int n = l->PQgetCopyData(l->conn, &l->received, 1);
    if (n == 0) {
        int rc = exchange(l, wait_ms, e);
        if (rc != 0)
            return rc;
        n = l->PQgetCopyData(l->conn, &l->received, 1);
    }
    if (n < 0)
        return n == -1 ? stream_ended(l, e) : lost(l, e);
    *out = bytes_of(l->received, (size_t)n);
    return n > 0;
}

int pg_conn_send(struct pg_connection *l, struct bytes message, struct err *e)
{
    bool queued = l->PQputCopyData(l->conn, (const char *)message.p, (int)message.n) == 1;

    return queued && l->PQflush(l->conn) >= 0 ? 0 : lost(l, e);
}

// --- quoting ---

static const char *doubled(struct arena *a, const char *text, const char *specials)
{
    char *out = arena_zalloc(a, 2 * strlen(text) + 1), *p = out;

    for (; *text != 0; text++) {
        if (strchr(specials, *text) != NULL)
            *p++ = *text;
        *p++ = *text;
    }
    return out;
}

const char *pg_conn_literal(struct arena *a, const char *text)
{
    return arena_printf(a, "E'%s'", doubled(a, text, "'\\"));
}

const char *pg_conn_identifier(struct arena *a, const char *name)
{
    return arena_printf(a, "\"%s\"", doubled(a, name, "\""));
}
