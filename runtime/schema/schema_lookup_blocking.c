// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/schema_lookup_blocking.h"

#include <poll.h>

#include "runtime/base/blocking_assert.h"
#include "runtime/base/clock.h"
#include "runtime/base/limits.h"

enum { PAUSE_MS = 2 };

struct attempt {
    struct catalog *inner;
    int64_t until_ms;
    int rc;
};

static struct attempt attempt_of(struct catalog *c)
{
    ASSERT_MAY_BLOCK();
    return (struct attempt){.inner = container_of(c, struct catalog_blocking, base)->inner,
                            .until_ms = clock_mono_ms(clock_system()) + REGISTRY_WAIT_MS_MAX};
}

// Records the result of a call and returns whether to retry it.
static bool should_retry(struct attempt *t, int rc, struct err *e)
{
    t->rc = rc;
    if (rc != LEAT_EAGAIN)
        return false;
    if (clock_mono_ms(clock_system()) >= t->until_ms) {
        t->rc = err_wrap(e, LEAT_ECONNECT, "no response within %d s", REGISTRY_WAIT_MS_MAX / 1000);
        return false;
    }
    err_clear(e);
    (void)poll(NULL, 0, PAUSE_MS);
    return true;
}

static int blocking_by_id(struct catalog *c, struct bytes context, int32_t id, struct arena *a,
                          struct catalog_entry *out, struct err *e)
{
    struct attempt t = attempt_of(c);

    while (should_retry(&t, t.inner->ops->by_id(t.inner, context, id, a, out, e), e))
        continue;
    return t.rc;
}

static int blocking_id_of(struct catalog *c, struct bytes context, struct uuid guid, int32_t *id,
                          struct err *e)
{
    struct attempt t = attempt_of(c);

    while (should_retry(&t, t.inner->ops->id_of(t.inner, context, guid, id, e), e))
        continue;
    return t.rc;
}

static int blocking_by_subject(struct catalog *c, const char *subject, int32_t version,
                               struct arena *a, struct catalog_entry *out, struct err *e)
{
    struct attempt t = attempt_of(c);

    while (should_retry(&t, t.inner->ops->by_subject(t.inner, subject, version, a, out, e), e))
        continue;
    return t.rc;
}

static int blocking_register(struct catalog *c, const char *subject, const struct schema_text *text,
                             int32_t *id, struct err *e)
{
    struct attempt t = attempt_of(c);

    while (should_retry(&t, t.inner->ops->register_schema(t.inner, subject, text, id, e), e))
        continue;
    return t.rc;
}

static const struct catalog_ops blocking_ops = {.by_id = blocking_by_id,
                                                .id_of = blocking_id_of,
                                                .by_subject = blocking_by_subject,
                                                .register_schema = blocking_register};

struct catalog *catalog_blocking_init(struct catalog_blocking *storage, struct catalog *inner)
{
    *storage = (struct catalog_blocking){{&blocking_ops}, inner};
    return inner != NULL ? &storage->base : NULL;
}
