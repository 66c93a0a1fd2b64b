// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/access/http_logins.h"

#include "runtime/base/clock.h"
#include "runtime/base/trace.h"
#include "runtime/broker/access_control.h"
#include "runtime/broker/broker.h"
#include "runtime/broker/login.h"
#include "runtime/http/login/cluster_sessions.h"
#include "runtime/http/server.h"
#include "runtime/io/file.h"

enum { POLL_MS = 1000 };

void http_logins_of_broker(struct http_server *http, struct broker *b)
{
    http_set_logins(http, broker_authorizer(b), broker_password_checker(b),
                    broker_login_throttle(b));
}

static int commit_session(void *broker, struct shared_change *change, struct err *e)
{
    static const struct principal nobody; // sessions are not audited

    return broker_update_access(
        broker, &(struct access_update){shared_session_plan, change, .caller = &nobody}, e);
}

static const char *cluster_id(void *broker)
{
    return broker_cluster_id(broker);
}

void http_logins_share_sessions(struct http_server *http, struct broker *b)
{
    cluster_sessions_start(http, &(struct session_store){commit_session, cluster_id, b});
}

static int read_file(const char *path, struct buf *text, struct err *e)
{
    int rc = io_file_load(path, (size_t)TOKEN_FILE_BYTES_MAX + 1, text, e);

    if (rc == 0 && text->n > TOKEN_FILE_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG, "the file is larger than %d MiB",
                       TOKEN_FILE_BYTES_MAX >> 20);
    return rc;
}

int http_logins_of_file(struct http_logins *l, struct http_server *http,
                        const struct auth_config *auth, struct err *e)
{
    if (!auth->enabled && auth->tokens_file == NULL)
        return 0;
    l->own = authorizer_new();
    l->file = auth->tokens_file;
    http_set_logins(http, l->own, NULL, NULL);
    if (l->file == NULL)
        return 0;
    int rc = read_file(l->file, &l->text, e);

    if (rc == 0)
        rc = authorizer_load_tokens(l->own, buf_bytes(&l->text), e);
    return err_wrap(e, rc, "auth.tokens %s (`leat token add NAME --file PATH` writes this file)",
                    l->file);
}

void http_logins_poll(struct http_logins *l)
{
    struct buf text = BUF_EMPTY;
    struct err e = {0};

    if (l->file == NULL || clock_mono_ms(clock_system()) < l->poll_ms)
        return;
    l->poll_ms = clock_mono_ms(clock_system()) + POLL_MS;
    int rc = read_file(l->file, &text, &e);
    bool same =
        rc != 0 ? l->unreadable : !l->unreadable && bytes_eq(buf_bytes(&text), buf_bytes(&l->text));

    buf_deinit(&l->text);
    l->text = text;
    l->unreadable = rc != 0;
    if (same)
        return;
    if (rc == 0 && authorizer_load_tokens(l->own, buf_bytes(&text), &e) == 0) {
        trace(TRACE_INFO, "http", "reloaded the tokens in %s", l->file);
        return;
    }
    // The edit may have been meant to remove a token, so the old tokens must not stay.
    rc = authorizer_load_tokens(l->own, BYTES_LIT(""), NULL);
    ASSERT(rc == 0);
    trace(TRACE_ERROR, "http", "auth.tokens %s: %s; no token is accepted until the file is fixed",
          l->file, e.text);
}

void http_logins_deinit(struct http_logins *l)
{
    authorizer_free(l->own);
    buf_deinit(&l->text);
}
