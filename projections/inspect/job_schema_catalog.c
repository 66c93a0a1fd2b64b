// SPDX-License-Identifier: Apache-2.0
#include "projections/inspect/job_schema_catalog.h"

#include "projections/stored_schemas.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/job_path.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/schema/subject_topic.h"

static struct job_catalog *of(struct catalog *c)
{
    return container_of(c, struct job_catalog, catalog);
}

static int no_registry(struct err *e)
{
    return err_set(e, LEAT_ENOTFOUND, "not found in the job's databases");
}

// Falls back to the job's databases when a registry lookup has failed with `rc`. Returns 0 if a
// database has the schema, and `rc` otherwise. BYTES_NULL as the context matches any context.
static int from_files(const struct job_catalog *c, int rc, struct bytes context,
                      const struct store_schema *like, struct arena *a, struct catalog_entry *out)
{
    if (rc == 0 || rc == LEAT_EAGAIN || rc == LEAT_ESCHEMA)
        return rc;

    int n_shards = job_stored_shards(c->data_dir, c->job);
    for (int shard = 0; shard < n_shards && rc != 0; shard++) {
        const char *name = shard_instance_name(c->job, (struct plan_shard){shard, n_shards}, a);

        for (const int *v = job_databases(c->data_dir, name, a); rc != 0 && *v != 0; v++) {
            char *path = job_version_path(c->data_dir, name, *v);

            if (stored_schemas_find(path, like, a, out) == 0 &&
                (bytes_is_null(context) || bytes_eq(subject_context(out->subject), context)))
                rc = 0;
            heap_free(path);
        }
    }
    return rc;
}

static int id_from_files(const struct job_catalog *c, int rc, struct bytes context,
                         const struct store_schema *like, int32_t *id)
{
    struct catalog_entry entry = {.id = rc == 0 ? *id : 0};
    struct arena a;

    arena_init(&a);
    rc = from_files(c, rc, context, like, &a, &entry);
    arena_deinit(&a);
    *id = entry.id;
    return rc;
}

static int by_id(struct catalog *c, struct bytes context, int32_t id, struct arena *a,
                 struct catalog_entry *out, struct err *e)
{
    struct catalog *r = of(c)->registry;
    struct store_schema like = {.id = id};

    // A caller that shows a job's records knows no subject, but the database knows the context.
    if (bytes_is_null(context) && from_files(of(c), LEAT_ENOTFOUND, context, &like, a, out) == 0 &&
        subject_context(out->subject).n > 0)
        return 0;
    int rc = r != NULL ? r->ops->by_id(r, context, id, a, out, e) : no_registry(e);

    return from_files(of(c), rc, context, &like, a, out);
}

static int id_of(struct catalog *c, struct bytes context, struct uuid guid, int32_t *id,
                 struct err *e)
{
    struct catalog *r = of(c)->registry;
    int rc = r != NULL ? r->ops->id_of(r, context, guid, id, e) : no_registry(e);

    return id_from_files(of(c), rc, context, &(struct store_schema){.guid = guid}, id);
}

static int by_subject(struct catalog *c, const char *subject, int32_t version, struct arena *a,
                      struct catalog_entry *out, struct err *e)
{
    struct catalog *r = of(c)->registry;
    struct store_schema like = {.subject = subject, .version = version};
    int rc = r != NULL ? r->ops->by_subject(r, subject, version, a, out, e) : no_registry(e);

    // Only the registry knows which version is the latest.
    return version > 0 ? from_files(of(c), rc, BYTES_NULL, &like, a, out) : rc;
}

static int enroll(struct catalog *c, const char *subject, const struct schema_text *t, int32_t *id,
                  struct err *e)
{
    struct catalog *r = of(c)->registry;
    int rc = r != NULL ? r->ops->register_schema(r, subject, t, id, e) : no_registry(e);

    rc = id_from_files(of(c), rc, BYTES_NULL, &(struct store_schema){.subject = subject, .text = t},
                       id);
    return r == NULL ? 0 : rc; // without a registry nothing is published, so no id is needed
}

struct catalog *job_catalog_init(struct job_catalog *c, struct catalog *registry,
                                 const char *data_dir, const char *job)
{
    static const struct catalog_ops ops = {
        .by_id = by_id, .id_of = id_of, .by_subject = by_subject, .register_schema = enroll};

    *c = (struct job_catalog){{&ops}, registry, data_dir, job};
    return &c->catalog;
}
