// SPDX-License-Identifier: Apache-2.0
#include "runtime/registry/schema_registry.h"

#include <pthread.h>
#include <time.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/trace.h"
#include "runtime/record/json_put.h"
#include "runtime/registry/decide_request.h"
#include "runtime/registry/readable_references.h"
#include "runtime/registry/schema_rules.h"

struct registry {
    struct catalog catalog;
    struct registry_log *log;
    struct registry_rules defaults;
    struct registry_readers readers;
    // Serializes changes to `image`. A thread holding write_lock may read `image` without `lock`.
    pthread_mutex_t write_lock;
    pthread_rwlock_t lock;
    struct image image;
    struct id_gap gap; // guarded like `image`
};

void registry_set_id_gap(struct registry *r, struct id_gap gap)
{
    pthread_mutex_lock(&r->write_lock);
    pthread_rwlock_wrlock(&r->lock);
    r->gap = gap;
    pthread_rwlock_unlock(&r->lock);
    pthread_mutex_unlock(&r->write_lock);
}

// --- requests ---

int registry_check_loaded(struct registry *r, struct err *e)
{
    struct err why;

    if (!r->log->is_replicated || r->log->check(r->log, &why) != LEAT_ECONNECT)
        return 0;
    return err_set(e, LEAT_ECONNECT, "%s", why.text);
}

static void commit(struct registry *r, const struct registry_request *q, struct arena *a,
                   struct registry_decision *d)
{
    struct err e;

    if (r->log->append(r->log, d->records.items, d->records.n, &e) != 0) {
        registry_reply_error(&d->reply, REGISTRY_NOT_WRITTEN, e.text, a);
        return;
    }
    (void)failpoint("registry_written");
    d->reply.changed = true;
    pthread_rwlock_wrlock(&r->lock);
    for (size_t i = 0; i < d->records.n; i++) {
        int rc = registry_apply(&r->image, d->records.items[i], NULL);
        ASSERT(rc == 0);
    }
    pthread_rwlock_unlock(&r->lock);
    if (d->redefined != 0)
        warn_server(CODE("schema-id-reused"), "registry",
                    "%s %s gave the id %d of a deleted schema to another one. Old records with "
                    "that id are now read with the wrong schema, and new ones by whoever has "
                    "cached the id: delete the old records, and restart leat and the clients",
                    q->method, q->path, d->redefined);
    if (d->forced)
        trace(TRACE_INFO, "registry", "force=true skipped the checks of %s %s: %.*s", q->method,
              q->path, (int)(d->reply.body.n < 80 ? d->reply.body.n : 80), d->reply.body.p);
}

static bool lock_for_write(struct registry *r)
{
    struct timespec deadline;

    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec += REGISTRY_WAIT_MS_MAX / 1000;
    return pthread_mutex_timedlock(&r->write_lock, &deadline) == 0;
}

// Handles a request, and with `for_write` commits its records. Returns false if it must be rerun.
static bool attempt(struct registry *r, const struct registry_context *s,
                    const struct registry_request *q, bool for_write, struct arena *a,
                    struct registry_decision *d)
{
    if (!for_write) {
        pthread_rwlock_rdlock(&r->lock);
        registry_decide(s, q, a, d);
        pthread_rwlock_unlock(&r->lock);
        return d->next == NULL && d->records.n == 0;
    }
    if (!lock_for_write(r)) {
        registry_reply_error(&d->reply, REGISTRY_TIMED_OUT,
                             "timed out waiting for other changes; retry the request", a);
        return true;
    }
    registry_decide(s, q, a, d);
    if (d->records.n > 0)
        commit(r, q, a, d);
    pthread_mutex_unlock(&r->write_lock);
    return d->next == NULL;
}

static void call(struct registry *r, const struct registry_request *q,
                 struct registry_viewer viewer, bool consult_readers, struct arena *a,
                 struct registry_reply *out)
{
    struct registry_context s = {&r->image, r->defaults, r->log->cluster_id, NULL, viewer, &r->gap};
    struct registry_decision d = {.reply.findings.arena = a};
    struct findings reader_findings = {.arena = a};
    struct err e;

    if (r->log->check(r->log, &e) != 0) {
        *out = d.reply;
        registry_reply_error(out, REGISTRY_OFF, e.text, a);
        return;
    }
    while (!attempt(r, &s, q, d.registers || d.records.n > 0, a, &d)) {
        if (d.next == NULL)
            continue;
        if (consult_readers && r->readers.check != NULL)
            r->readers.check(r->readers.arg, viewer.caller, d.subject, d.next, d.verbose,
                             &reader_findings);
        s.reader_findings = &reader_findings;
    }
    *out = d.reply;
    if (!out->changed && registry_check_loaded(r, &e) != 0) // the image was discarded meanwhile
        registry_reply_error(out, REGISTRY_OFF, e.text, a);
}

void registry_call(struct registry *r, const struct registry_request *q, struct arena *a,
                   struct registry_reply *out)
{
    call(r, q, (struct registry_viewer){0}, true, a, out);
}

void registry_call_as(struct registry *r, const struct registry_request *q,
                      const struct registry_viewer *viewer, struct arena *a,
                      struct registry_reply *out)
{
    call(r, q, *viewer, true, a, out);
}

bool registry_references_reach(struct registry *r, const struct registry_viewer *viewer,
                               struct bytes subject, int32_t version)
{
    pthread_rwlock_rdlock(&r->lock);
    bool reached = readable_references_reach(&r->image, viewer, subject, version);
    pthread_rwlock_unlock(&r->lock);
    return reached;
}

bool registry_has_id(struct registry *r, struct bytes subject, int32_t id)
{
    bool has = false;

    pthread_rwlock_rdlock(&r->lock);
    const struct image_subject *s = image_subject(&r->image, subject);
    for (size_t i = s != NULL ? s->versions.n : 0; i-- > 0 && !has;)
        has = s->versions.items[i]->schema->id == id && !s->versions.items[i]->deleted;
    pthread_rwlock_unlock(&r->lock);
    return has;
}

// --- the catalog ---

static struct registry *registry_of(struct catalog *c)
{
    return container_of(c, struct registry, catalog);
}

// Replaces the error `rc` with the log's error if the registry is unavailable.
static int explain(struct registry *r, int rc, struct err *e)
{
    int off = rc != 0 ? r->log->check(r->log, e) : 0;

    return off != 0 ? off : rc;
}

static int copy_entry(const struct registry *r, const struct image_version *v, struct arena *a,
                      struct catalog_entry *out, struct err *e)
{
    struct schema_text text;
    struct value rule_set;
    struct err why;

    if (image_text(&r->image, &v->schema->contents, a, &text, &why) != 0)
        return err_set(e, LEAT_ENOTFOUND, "schema %d: %s", v->schema->id, why.text);
    *out = (struct catalog_entry){.text = schema_text_copy(&text, a),
                                  .id = v->schema->id,
                                  .subject = arena_strdup(a, v->subject->name),
                                  .version = v->number};
    if (v->schema->contents.rule_set.n > 0 &&
        value_decode(FORMAT_JSON, v->schema->contents.rule_set, a, &rule_set, NULL) == 0)
        schema_rules_find(&rule_set, a, out);
    return 0;
}

static int catalog_by_id(struct catalog *c, struct bytes context, int32_t id, struct arena *a,
                         struct catalog_entry *out, struct err *e)
{
    struct registry *r = registry_of(c);

    (void)context;
    if (registry_check_loaded(r, e) != 0)
        return LEAT_ECONNECT;
    pthread_rwlock_rdlock(&r->lock);
    const struct image_schema *s = image_schema(&r->image, id);
    int rc = s != NULL
                 ? copy_entry(r, s->users.items[0], a, out, e)
                 : err_set(e, LEAT_ENOTFOUND, "the registry has no schema with the id %d", id);
    pthread_rwlock_unlock(&r->lock);
    return explain(r, rc, e);
}

static int catalog_id_of(struct catalog *c, struct bytes context, struct uuid guid, int32_t *id,
                         struct err *e)
{
    struct registry *r = registry_of(c);
    char text[UUID_TEXT_SIZE];

    (void)context;
    if (registry_check_loaded(r, e) != 0)
        return LEAT_ECONNECT;
    pthread_rwlock_rdlock(&r->lock);
    const struct image_schema *s = image_by_guid(&r->image, guid);
    *id = s != NULL ? s->id : 0;
    pthread_rwlock_unlock(&r->lock);
    if (*id != 0)
        return 0;
    uuid_text(guid, text);
    return explain(
        r, err_set(e, LEAT_ENOTFOUND, "the registry has no schema with the guid %s", text), e);
}

static void copy_ids(const struct image_subject *s, struct arena *a, struct catalog_entry *out)
{
    int32_t *ids = arena_alloc(a, s->versions.n * sizeof *ids);

    out->ids = ids;
    for (size_t i = 0; i < s->versions.n; i++)
        if (!s->versions.items[i]->deleted)
            ids[out->n_ids++] = s->versions.items[i]->schema->id;
}

static int catalog_by_subject(struct catalog *c, const char *subject, int32_t version,
                              struct arena *a, struct catalog_entry *out, struct err *e)
{
    struct registry *r = registry_of(c);
    int rc = r->log->check(r->log, e);

    if (rc != 0)
        return rc;
    pthread_rwlock_rdlock(&r->lock);
    const struct image_version *v =
        image_version(image_subject(&r->image, bytes_str(subject)),
                      version == CATALOG_LATEST ? IMAGE_LATEST : version, false);
    if (v == NULL && version == CATALOG_LATEST)
        rc = err_set(e, LEAT_ENOTFOUND, "the registry has no subject %s", subject);
    else if (v == NULL)
        rc = err_set(e, LEAT_ENOTFOUND, "the registry has no version %d of subject %s", version,
                     subject);
    else if ((rc = copy_entry(r, v, a, out, e)) == 0)
        copy_ids(v->subject, a, out);
    pthread_rwlock_unlock(&r->lock);
    return registry_check_loaded(r, e) != 0 ? LEAT_ECONNECT : rc;
}

static int read_registered_id(const struct registry_reply *reply, struct arena *a, int32_t *id,
                              struct err *e)
{
    struct value body, member;

    if (reply->status != 200)
        return err_set(e, reply->status < 500 ? LEAT_ESCHEMA : LEAT_ECONNECT, "%s", reply->message);

    bool has_id = value_decode(FORMAT_JSON, reply->body, a, &body, NULL) == 0 &&
                  value_member(&body, BYTES_LIT("id"), a, &member, NULL) == 0;
    ASSERT(has_id && member.type == VALUE_INT);
    *id = (int32_t)member.i;
    return 0;
}

static int catalog_register(struct catalog *c, const char *subject, const struct schema_text *t,
                            int32_t *id, struct err *e)
{
    struct registry *r = registry_of(c);
    struct buf path = BUF_EMPTY, body = BUF_EMPTY;
    struct registry_reply reply;
    struct arena a;
    int rc = r->log->check(r->log, e);

    ASSERT(t->n_parts == 0);
    if (rc != 0)
        return rc;
    buf_append_str(&path, "/subjects/");
    for (const char *p = subject; *p != 0; p++)
        buf_printf(&path, "%%%02x", (uint8_t)*p);
    buf_append_str(&path, "/versions");
    json_put_open(&body, NULL, '{');
    contents_put(&(struct contents){.kind = t->kind, .text = t->text}, &body);
    json_put_close(&body, '}');
    arena_init(&a);
    call(r, &(struct registry_request){"POST", buf_cstr(&path), NULL, buf_bytes(&body)},
         (struct registry_viewer){0}, false, &a, &reply);
    rc = read_registered_id(&reply, &a, id, e);
    arena_deinit(&a);
    buf_deinit(&path);
    buf_deinit(&body);
    return rc;
}

struct catalog *registry_catalog(struct registry *r)
{
    return &r->catalog;
}

// --- lifecycle ---

struct registry *registry_new(struct registry_rules defaults, struct registry_log *log)
{
    static const struct catalog_ops ops = {.by_id = catalog_by_id,
                                           .id_of = catalog_id_of,
                                           .by_subject = catalog_by_subject,
                                           .register_schema = catalog_register};
    struct registry *r = heap_alloc(sizeof *r);

    *r = (struct registry){.catalog.ops = &ops, .log = log, .defaults = defaults};
    pthread_mutex_init(&r->write_lock, NULL);
    pthread_rwlock_init(&r->lock, NULL);
    image_init(&r->image);
    return r;
}

void registry_free(struct registry *r)
{
    if (r == NULL)
        return;
    image_deinit(&r->image);
    pthread_rwlock_destroy(&r->lock);
    pthread_mutex_destroy(&r->write_lock);
    heap_free(r);
}

int registry_replay(struct registry *r, struct registry_record record, struct err *e)
{
    pthread_rwlock_wrlock(&r->lock);
    int rc = registry_apply(&r->image, record, e);
    pthread_rwlock_unlock(&r->lock);
    return rc;
}

int registry_reload(struct registry *r, int (*load)(void *arg, struct err *e), void *arg,
                    struct err *e)
{
    pthread_mutex_lock(&r->write_lock);
    pthread_rwlock_wrlock(&r->lock);
    image_deinit(&r->image);
    image_init(&r->image);
    pthread_rwlock_unlock(&r->lock);
    int rc = load(arg, e);
    pthread_mutex_unlock(&r->write_lock);
    return rc;
}

void registry_set_readers(struct registry *r, struct registry_readers readers)
{
    r->readers = readers;
}
