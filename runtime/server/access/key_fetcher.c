// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/access/key_fetcher.h"

#include "runtime/auth/jwt_verifier.h"
#include "runtime/base/buf.h"
#include "runtime/base/clock.h"
#include "runtime/base/thread_start.h"
#include "runtime/client/libcurl_loader.h"
#include "runtime/io/crypto.h"
#include "runtime/io/file.h"

enum { KEY_SET_BYTES_MAX = 1 << 20, KEY_FETCH_TIMEOUT_MS = 5000 };

// Performs a fetch that the verifier has begun.
static int fetch_keys(struct key_fetcher *f, struct err *e)
{
    const struct jwt_settings *s = f->settings;
    struct libcurl_request request = {.url = s->keys_url,
                                      .ca = s->ca,
                                      .is_loopback = s->is_loopback,
                                      .timeout_ms = KEY_FETCH_TIMEOUT_MS,
                                      .bytes_max = KEY_SET_BYTES_MAX,
                                      .cancel = &f->thread.wakeup};
    struct buf text = BUF_EMPTY;
    int rc = s->keys_file != NULL ? io_file_load(s->keys_file, KEY_SET_BYTES_MAX, &text, e)
                                  : err_wrap(e, libcurl_get(&request, &text, e), "%s", s->keys_url);

    rc = jwt_keys_end_fetch(f->verifier, rc == 0 ? bytes_of(buf_cstr(&text), text.n) : BYTES_NULL,
                            e);
    buf_deinit(&text);
    return rc;
}

static void *key_fetcher_run(void *arg)
{
    struct key_fetcher *f = arg;

    while (!wakeup_ended(&f->thread.wakeup)) {
        int64_t wait_ms = jwt_keys_begin_fetch(f->verifier);

        if (wait_ms > 0)
            (void)wakeup_wait(&f->thread.wakeup, wait_ms);
        else
            (void)fetch_keys(f, &(struct err){0}); // the monitor reports a failure
    }
    return NULL;
}

void key_fetcher_init(struct key_fetcher *f, const struct jwt_settings *settings)
{
    *f = (struct key_fetcher){.settings = settings};
    wakeup_init(&f->thread.wakeup);
    if (settings->issuer != NULL)
        f->verifier = jwt_verifier_new(settings, clock_system(), &f->thread.wakeup);
}

int key_fetcher_start(struct key_fetcher *f, struct err *e)
{
    if (f->verifier == NULL)
        return 0;
    int rc = crypto_load(e);

    if (rc == 0 && f->settings->keys_file == NULL)
        rc = libcurl_load(e);
    else if (rc == 0 && jwt_keys_begin_fetch(f->verifier) == 0)
        rc = fetch_keys(f, e);
    if (rc != 0)
        return err_wrap(e, rc, "auth.jwt.keys");
    rc = thread_start(&f->thread.id, "jwt-keys", key_fetcher_run, f);
    f->thread.started = rc == 0;
    return rc == 0 ? 0 : err_errno(e, rc, "cannot start the thread for auth.jwt.keys");
}

void key_fetcher_deinit(struct key_fetcher *f)
{
    wakeup_end(&f->thread.wakeup);
    if (f->thread.started)
        pthread_join(f->thread.id, NULL);
    if (f->verifier != NULL)
        jwt_verifier_free(f->verifier);
    wakeup_deinit(&f->thread.wakeup);
}
