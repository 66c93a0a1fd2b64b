// SPDX-License-Identifier: Apache-2.0
//
// Serializes a plan as JSON, for `leat check --json` and for the job database. `leat query` reads
// named queries from the stored copy without the job file, and a changed job is compared with it
// (projections/deploy/sketch.c). The JSON has the declarations in file order, and the operator ids
// and fingerprints from plan_finish. A function appears as its line and a hash of its code.
#include "runtime/base/limits.h"
#include "runtime/plan/access/plan_access.h"
#include "runtime/plan/settings/setting_json.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/record/json_put.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/schemas/plan_protobuf_names.h"

#include <string.h>

static void node_json(const struct plan *p, int i, struct buf *out)
{
    const struct plan_node *n = &p->nodes[i];

    json_put_open(out, NULL, '{');
    json_put_int(out, "node", i);
    json_put_text(out, "kind", plan_node_word(n));
    json_put_text(out, "id", n->id);
    if (n->name != NULL && strcmp(n->name, n->id) != 0) // it has inherited another id
        json_put_text(out, "given_name", n->name);
    json_put_int(out, "line", n->line);
    json_put_bool(out, "native", n->native);
    json_put_bool(out, "writes", plan_node_names_db(p, i));
    member_hash(out, "own", n->own);
    member_hash(out, "fingerprint", n->fingerprint);
    member_hash(out, "shape", n->shape);
    if (n->tracks_rows)
        json_put_bool(out, "remembers_rows", true);
    json_put_open(out, "inputs", '[');
    for (int k = 0; k < n->n_inputs; k++) {
        json_put_open(out, NULL, '[');
        json_put_int(out, NULL, n->inputs[k].node);
        json_put_text(out, NULL, plan_port_names[n->inputs[k].port]);
        json_put_close(out, ']');
    }
    json_put_close(out, ']');
    settings_json(p, n->word->settings, plan_node_settings(n), out);
    plan_protobuf_names_json(p, i, out);
    json_put_close(out, '}');
}

static void table_json(const struct plan_table *t, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "name", t->name);
    json_put_text(out, "body", t->body);
    json_put_bool(out, "without_rowid", t->without_rowid);
    json_put_text(out, "ttl", t->ttl);
    json_put_text(out, "history", t->history);
    json_put_int(out, "aggregate", t->aggregate);
    json_put_open(out, "indexes", '[');
    for (int i = 0; i < t->n_indexes; i++)
        json_put_text(out, NULL, t->indexes[i].sql);
    json_put_close(out, ']');
    if (t->n_search > 0) {
        json_put_open(out, "search", '[');
        for (int i = 0; i < t->n_search; i++)
            json_put_text(out, NULL, t->search[i].name);
        json_put_close(out, ']');
    }
    if (t->select != NULL) {
        json_put_text(out, "select", t->select);
        json_put_bool(out, "full_scan", t->full_scan);
        json_put_open(out, "key", '[');
        for (int i = 0; i < t->n_key; i++)
            json_put_text(out, NULL, t->key[i].name);
        json_put_close(out, ']');
    }
    json_put_close(out, '}');
}

static void open_commands_json(const struct plan_commands *all, struct buf *out)
{
    json_put_open(out, "open_commands", '[');
    for (const struct plan_command *c = all->items; c < all->items + all->n; c++) {
        if (c->access.allow == NULL)
            continue;
        json_put_open(out, NULL, '{');
        json_put_text(out, "name", c->name);
        plan_access_json(&c->access, out);
        json_put_open(out, "params", '[');
        if (c->params.type == NULL || type_field(c->params.type, BYTES_LIT("id")) == NULL)
            json_put_raw(out, NULL, BYTES_LIT("{\"name\":\"id\"}"));
        for (size_t i = 0; c->params.type != NULL && i < c->params.type->n_fields; i++) {
            json_put_open(out, NULL, '{');
            json_put_bytes(out, "name", c->params.type->fields[i].name);
            json_put_close(out, '}');
        }
        json_put_close(out, ']');
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static void query_json(const struct plan_query *q, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "name", q->name);
    json_put_text(out, "sql", q->sql);
    json_put_text(out, "path", q->path);
    if (q->shard != NULL)
        json_put_text(out, "shard", q->shard);
    if (q->merge != NULL)
        json_put_text(out, "merge", q->merge);
    if (q->etag != NULL)
        json_put_text(out, "etag", q->etag);
    if (q->page != NULL)
        json_put_text(out, "page", q->page);
    if (q->all_rows)
        json_put_bool(out, "all_rows", true);
    if (q->timeout_ms != 0)
        json_put_int(out, "timeout_ms", q->timeout_ms);
    if (q->n_json > 0) {
        json_put_open(out, "json", '[');
        for (int i = 0; i < q->n_json; i++)
            json_put_text(out, NULL, q->json[i]);
        json_put_close(out, ']');
    }
    plan_access_json(&q->access, out);
    json_put_bool(out, "one", q->one);
    json_put_open(out, "params", '[');
    for (int i = 0; i < q->n_params; i++) {
        const struct plan_param *x = &q->params[i];
        json_put_open(out, NULL, '{');
        json_put_text(out, "name", x->name);
        json_put_text(out, "type", x->type);
        json_put_bool(out, "nullable", x->nullable);
        json_put_bool(out, "required", x->fallback.type == VALUE_MISSING && !x->nullable);
        json_put_name(out, "fallback");
        constant_json(&x->fallback, out);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}

static void errors_json(const struct plan_errors *x, struct buf *out)
{
    static const char *const modes[] = {"key", "record", "stop"};

    json_put_open(out, "errors", '{');
    if (x->n_retry < 0) {
        json_put_null(out, "retry_ms");
    } else {
        json_put_open(out, "retry_ms", '[');
        for (int i = 0; i < x->n_retry; i++)
            json_put_int(out, NULL, x->retry_ms[i]);
        json_put_close(out, ']');
    }
    json_put_text(out, "park", modes[x->park]);
    if (x->park_all)
        json_put_bool(out, "park_all", true);
    if (x->hold_constant_keys)
        json_put_bool(out, "hold_constant_keys", true);
    json_put_text(out, "dead", x->dead);
    json_put_int(out, "limit", x->limit);
    json_put_close(out, '}');
}

void plan_write_json(const struct plan *p, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "job", p->job);
    json_put_int(out, "version", p->version);
    if (plan_is_sharded(p)) {
        json_put_int(out, "shard", p->shard.index);
        json_put_int(out, "shards", p->shard.count);
        json_put_text(out, "partitioner", plan_partitioner_name(p));
        plan_shard_json(p, out);
    }
    json_put_int(out, "fingerprint_format", FINGERPRINT_FORMAT);
    member_hash(out, "fingerprint", p->fingerprint);
    json_put_int(out, "edition", p->edition);
    errors_json(&p->errors, out);
    json_put_open(out, "commit", '{');
    json_put_int(out, "records", p->commit.records > 0 ? p->commit.records : STEP_RECORDS_MAX);
    json_put_int(out, "bytes", p->commit.bytes);
    json_put_int(out, "every_ms", p->commit.every_ms);
    if (p->commit.delay_ms >= 0)
        json_put_int(out, "delay_ms", p->commit.delay_ms);
    json_put_close(out, '}');
    json_put_open(out, "rebuild", '{');
    json_put_bool(out, "mute", p->rebuild.mute);
    json_put_int(out, "keep_ms", p->rebuild.keep_ms);
    if (p->rebuild.carry && !p->is_automatic) // there it is no setting of the job
        json_put_bool(out, "carry", true);
    json_put_close(out, '}');
    json_put_newline(out, 0);
    json_put_open(out, "nodes", '[');
    for (int i = 0; i < p->n_nodes; i++) {
        json_put_newline(out, 1);
        node_json(p, i, out);
    }
    json_put_close(out, ']');
    json_put_newline(out, 0);
    json_put_open(out, "tables", '[');
    for (int i = 0; i < p->n_tables; i++) {
        json_put_newline(out, 1);
        table_json(&p->tables[i], out);
    }
    json_put_close(out, ']');
    json_put_newline(out, 0);
    json_put_open(out, "views", '[');
    for (int i = 0; i < p->n_views; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "name", p->views[i].name);
        json_put_text(out, "sql", p->views[i].sql);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_newline(out, 0);
    json_put_open(out, "queries", '[');
    for (int i = 0; i < p->n_queries; i++) {
        json_put_newline(out, 1);
        query_json(&p->queries[i], out);
    }
    json_put_close(out, ']');
    if (plan_opens_commands(p))
        open_commands_json(plan_commands(p), out);
    plan_mirrors_json(p, out);
    json_put_close(out, '}');
}
