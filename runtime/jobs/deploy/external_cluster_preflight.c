// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/external_cluster_preflight.h"

#include "runtime/base/datetime.h"
#include "runtime/record/json_put.h"
#include "runtime/base/plural.h"

static const char *const uses[] = {"input", "output", "progress", "state", "processes"};
static const char *const presences[] = {"there", "absent", "hidden"};
static const char *const answers[] = {"granted", "missing", "not tried"};

int preflight_inspect(const struct plan *p, const struct external_config *config,
                      int replicated_shards, struct arena *a, struct cluster_check *out,
                      struct err *e)
{
    cluster_check_init(out, a, (size_t)p->n_nodes + 1);
    out->replicated_shards = replicated_shards;
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && p->nodes[i].source.outbox.table == NULL &&
            p->nodes[i].source.postgres.address == NULL)
            cluster_check_add(out, p->nodes[i].source.topic, USE_INPUT);
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_TO && !p->nodes[i].to.has_route)
            cluster_check_add(out, p->nodes[i].to.topic, USE_OUTPUT);
    if (p->errors.dead != NULL)
        cluster_check_add(out, p->errors.dead, USE_OUTPUT);
    return cluster_check_run(out, config, p->job, p->version, e);
}

static void put_topic_details(const struct checked_topic *t, struct buf *out)
{
    char age[32] = "ever";

    buf_printf(out, "%lld partition%s, %lld replica%s, ", COUNTED(t->n_partitions),
               COUNTED(t->n_replicas));
    if (t->use == USE_INPUT && t->records >= 0)
        buf_printf(out, "%lld record%s, ", COUNTED(t->records));
    if (!t->has_settings) {
        buf_printf(out, "settings unavailable (requires DescribeConfigs)");
        return;
    }
    if (t->retention_ms >= 0)
        duration_format(t->retention_ms, age);
    buf_printf(out, "%sretained for %s", t->compacted ? "compacted, " : "", age);
    if (t->retention_bytes >= 0)
        buf_printf(out, ", up to %lld bytes per partition", (long long)t->retention_bytes);
}

static void put_topic(const struct checked_topic *t, struct buf *out)
{
    buf_printf(out, "   %-10s %s: ", uses[t->use], t->name);
    if (t->presence == TOPIC_PRESENT)
        put_topic_details(t, out);
    else if (t->presence == TOPIC_HIDDEN)
        buf_printf(out, "no permission to describe it");
    else
        buf_printf(out, "does not exist; %s",
                   t->auto_create ? "leat will create it" : "the job waits for it");
    buf_printf(out, "\n");
}

// Appends the ACL checks whose result is `answer`, one line per Kafka resource.
static void put_permissions(const struct cluster_check *x, enum acl_result answer, struct buf *out)
{
    for (size_t i = 0, end; i < x->n_acls; i = end) {
        const struct checked_acl *last = NULL;
        for (end = i; end < x->n_acls && x->acls[end].name == x->acls[i].name; end++) {
            if (x->acls[end].result != answer)
                continue;
            if (last == NULL)
                buf_printf(out, "   %-10s", answer == ACL_MISSING ? "MISSING" : answers[answer]);
            buf_printf(out, "%s %s", last != NULL ? "," : "", x->acls[end].operation);
            last = &x->acls[end];
        }
        if (last != NULL)
            buf_printf(out, " on %s %s%s%s\n", last->resource, last->name,
                       last->why[0] != 0 ? ": " : "", last->why);
    }
}

void preflight_text(const struct cluster_check *x, const struct external_config *config,
                    struct buf *out)
{
    buf_printf(out, " On %s:\n", config->access.brokers);
    for (size_t i = 0; i < x->n_topics; i++)
        put_topic(&x->topics[i], out);
    put_permissions(x, ACL_GRANTED, out);
    put_permissions(x, ACL_UNTRIED, out);
    put_permissions(x, ACL_MISSING, out);
    for (size_t i = 0; i < x->n_warnings; i++) {
        buf_append_str(out, "   ");
        warning_append(out, CODE("topic-setting-unsafe"), "%s", x->warnings[i]);
    }
    buf_printf(out, x->ready ? " Nothing that the job needs was found missing.\n"
                             : " The cluster is not ready for the job.\n");
}

static void topic_json(const struct checked_topic *t, struct buf *out)
{
    json_put_newline(out, 1);
    json_put_open(out, NULL, '{');
    json_put_text(out, "topic", t->name);
    json_put_text(out, "use", uses[t->use]);
    json_put_text(out, "state", presences[t->presence]);
    if (t->presence == TOPIC_PRESENT) {
        json_put_int(out, "partitions", t->n_partitions);
        json_put_int(out, "replicas", t->n_replicas);
        json_put_int(out, "records", t->records);
    }
    if (t->has_settings) {
        json_put_bool(out, "compacted", t->compacted);
        json_put_int(out, "retention_ms", t->retention_ms);
        json_put_int(out, "retention_bytes", t->retention_bytes);
    }
    json_put_close(out, '}');
}

static void permission_json(const struct checked_acl *r, struct buf *out)
{
    json_put_newline(out, 1);
    json_put_open(out, NULL, '{');
    json_put_text(out, "operation", r->operation);
    json_put_text(out, "resource", r->resource);
    json_put_string(out, "name", bytes_str(r->name));
    json_put_text(out, "answer", answers[r->result]);
    json_put_string(out, "why", bytes_str(r->why));
    json_put_close(out, '}');
}

void preflight_json(const struct cluster_check *x, const struct external_config *config,
                    struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_string(out, "brokers", bytes_str(config->access.brokers));
    json_put_string(out, "library", bytes_str(x->library));
    json_put_bool(out, "ready", x->ready);
    json_put_open(out, "topics", '[');
    for (size_t i = 0; i < x->n_topics; i++)
        topic_json(&x->topics[i], out);
    json_put_close(out, ']');
    json_put_open(out, "rights", '[');
    for (size_t i = 0; i < x->n_acls; i++)
        permission_json(&x->acls[i], out);
    json_put_close(out, ']');
    json_put_open(out, "warnings", '[');
    for (size_t i = 0; i < x->n_warnings; i++) {
        json_put_newline(out, 1);
        json_put_text(out, NULL, x->warnings[i]);
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}
