// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/delivery_render.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/engine/class.h"
#include "runtime/engine/http_delivery.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/sinks/delivery_id.h"
#include "runtime/engine/sinks/delivery_record.h"
#include "runtime/engine/sinks/job_sinks.h"
#include "runtime/engine/sinks/sink_queue.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_sink_changes.h"

// One delivery on its way to its new form.
struct rendering {
    struct job *j;
    struct arena arena;
    struct delivery was, now;
    struct delivery_record record;
    bool has_record;
    struct bytes original; // the record's value before any edit
    struct bytes key;      // the key that the code gives; the delivery stays queued under its own
    const char *warning;   // what the new form may get wrong, or NULL
};

// --- one request ---

static bool sends_to(const struct plan_node *n, struct bytes sink)
{
    return plan_node_http(n) != NULL && bytes_eq_str(sink, plan_node_sink(n)->name);
}

// Finds the operator that is unchanged, or else the only one with the same input, or else the only
// one of the sink that has changed.
static const struct plan_node *find_renderer(const struct rendering *x)
{
    const struct plan *p = x->j->plan;
    const struct plan_node *best = NULL;
    struct renderer_id was = x->record.renderer;
    int best_rank = 0;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (!sends_to(n, x->was.sink))
            continue;
        struct renderer_id id = renderer_id_of(p, n);
        int rank = 4 * (id.node == was.node) + 2 * (id.input != 0 && id.input == was.input) +
                   (id.others == was.others);

        if (rank > best_rank) {
            best = n;
            best_rank = rank;
        }
    }
    return best;
}

static struct bytes key_bytes(const struct value *key, struct arena *a)
{
    struct buf b = BUF_EMPTY;

    if (!value_is_nil(key) && value_key_bytes(key, &b, NULL) != 0)
        buf_clear(&b);
    return arena_move(a, &b);
}

// Sets x->now to the node's request for the record, without the record's line.
static int run_renderer(struct rendering *x, const struct plan_node *n, struct err *e)
{
    struct run *r = &x->j->run;
    struct operator *o = r->ops[n - r->plan->nodes];
    const struct plan_sink *sink = plan_node_sink(n);
    struct arena *outer = r->arena;
    struct delivery_new d = {0};
    struct event ev = {.topic = x->was.topic,
                       .partition = x->was.partition,
                       .offset = x->was.offset,
                       .time = x->was.time,
                       .key = value_of_key(x->has_record ? BYTES_NULL : x->was.key)};

    r->arena = &x->arena;
    r->known.n = 0;
    int rc = delivery_record_event(&x->record, x->original, o, &ev, e);
    if (rc == 0)
        rc = o->type->render(o, &ev, &d, e);
    r->arena = outer;
    if (rc != 0)
        return rc;
    x->key = key_bytes(d.key, &x->arena);
    x->now = x->was;
    x->now.target = arena_copy(&x->arena, d.target);
    x->now.options = arena_copy(&x->arena, d.options);
    x->now.body = arena_copy(&x->arena, d.body);
    x->now.reply = sink->reply != NULL ? bytes_str(sink->reply) : BYTES_NULL;
    x->now.batch = sink->batch > 1 ? (int32_t)sink->batch : 1;
    return 0;
}

// Compares all but the bodies. `headers` selects those that are compared.
static bool is_same_head(const struct rendering *x,
                         struct bytes (*headers)(const struct delivery *))
{
    return bytes_eq(x->was.target, x->now.target) && (x->was.batch > 1) == (x->now.batch > 1) &&
           bytes_eq(http_options_of(&x->was).method, http_options_of(&x->now).method) &&
           bytes_eq(headers(&x->was), headers(&x->now));
}

static struct bytes all_headers(const struct delivery *d)
{
    return http_options_of(d).headers;
}

static bool is_same_request(const struct rendering *x)
{
    return is_same_head(x, all_headers) && bytes_eq(x->was.body, x->now.body);
}

// For a delivery without a record, finds the operator that renders its request from its body and
// key alone. Operators that differ must not both do so.
static const struct plan_node *find_by_request(struct rendering *x)
{
    const struct plan *p = x->j->plan;
    const struct plan_node *found = NULL;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (!sends_to(n, x->was.sink) || run_renderer(x, n, &(struct err){0}) != 0 ||
            !bytes_eq(x->key, x->was.key) || !is_same_head(x, http_job_headers) ||
            !bytes_eq(x->was.body, x->now.body))
            continue;
        if (found != NULL && found->own != n->own)
            return NULL;
        found = n;
    }
    return found;
}

// Gives a changed request its id, which is derived from the old one and from what has changed.
static void set_id(struct rendering *x)
{
    if (fail_switch("http_keeps_rendered_id")) // negative control: one id has two requests
        return;
    if (!bytes_eq(x->was.body, x->now.body))
        delivery_id_derive(x->now.id, x->now.body);
    if (!is_same_head(x, x->has_record ? all_headers : http_job_headers)) {
        delivery_id_derive(x->now.id, x->now.target);
        delivery_id_derive(x->now.id, x->now.options);
    }
}

static void add_record(struct rendering *x, const struct plan_node *n)
{
    struct buf options = BUF_EMPTY, scratch = BUF_EMPTY;

    x->record.renderer = renderer_id_of(x->j->plan, n);
    buf_append_bytes(&options, x->now.options);
    delivery_record_write(&x->record, x->now.body, &scratch, &options);
    x->now.options = arena_move(&x->arena, &options);
    buf_deinit(&scratch);
}

// Reads the record of x->was. Its dead letter, if it has one, has the original value.
static int load(struct rendering *x, struct parked_row *letter, struct err *e)
{
    struct store *s = x->j->store;
    int64_t id = x->was.parked_id;
    int rc = id != 0 ? s->ops->park_get(s, id, &x->arena, letter, e) : 0;

    x->has_record = delivery_record_read(&x->was, &x->arena, &x->record);
    if (rc != 1)
        *letter = (struct parked_row){.value = x->record.parts[RECORD_VALUE]};
    x->original = x->has_record ? letter->value : x->was.body;
    return rc < 0 ? rc : 0;
}

static bool is_deletion(struct bytes value)
{
    return value.n == 0 || bytes_eq_str(value, "null");
}

// Tests whether the delivery removes a row that only an earlier version of the job had there.
static bool is_correcting_deletion(const struct rendering *x)
{
    return x->was.offset < 0 && bytes_eq_str(x->was.topic, CORRECTIONS) && is_deletion(x->original);
}

// Returns the JSON of a field of a body, which is empty if there is no such field.
static struct bytes field_json(struct bytes body, struct bytes name, struct arena *a)
{
    struct buf json = BUF_EMPTY;
    struct value root, v;

    if (value_decode(FORMAT_JSON, body, a, &root, NULL) != 0 || !value_is_object(&root) ||
        value_member(&root, name, a, &v, NULL) != 0 || value_is_nil(&v) ||
        value_write_json(&v, &json, NULL) != 0)
        buf_clear(&json);
    return arena_move(a, &json);
}

static bool reads_edited_field(struct rendering *x, const struct plan_expr *expr)
{
    for (int i = 0; expr->compiled != NULL && i < expr_paths(expr->compiled); i++) {
        struct bytes name = expr_field(expr->compiled, i);

        if (!bytes_eq(field_json(x->was.body, name, &x->arena),
                      field_json(x->now.body, name, &x->arena)))
            return true;
    }
    return false;
}

// Replaces only the body of a delivery without a record, unless the rest is known to depend on it.
static int replace_body(struct rendering *x, struct bytes value, struct err *e)
{
    const struct plan *p = x->j->plan;
    bool describes_change = all_headers(&x->was).n > http_job_headers(&x->was).n;
    bool needs_record = bytes_eq(value, x->was.body) ||
                        http_has_content_type(all_headers(&x->was)) ||
                        (describes_change && is_deletion(value) != is_deletion(x->was.body));

    x->now.body = value;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const struct plan_http *s = plan_node_http(n);

        if (!sends_to(n, x->was.sink))
            continue;
        for (int i = 0; i < s->n_parameters; i++)
            needs_record |=
                http_has_own_path(&x->was) && reads_edited_field(x, &s->parameters[i].expr);
        for (int i = 0; i < s->n_headers; i++)
            needs_record |= reads_edited_field(x, &s->headers[i].expr);
        needs_record |= (describes_change || x->was.batch > 1) && reads_edited_field(x, &s->key);
    }
    if (needs_record)
        return err_set(e, LEAT_EINVAL,
                       "it was queued without its record, as by leat 0.2.0: retry it as it was, or "
                       "skip it and produce the record again");
    x->warning = "has no record, so the edit changes only its body, and not its path or headers";
    return 0;
}

// Renders the value, and checks what a new path or key would do to the receiver's rows.
static int render_value(struct rendering *x, const struct plan_node *n, struct bytes value,
                        struct err *e)
{
    struct bytes row_target = x->was.target, row_key = x->was.key; // as the job knows the row
    bool is_edited_row = n->retracts && !bytes_eq(value, x->original);

    x->record.parts[RECORD_VALUE] = x->original;
    if (is_edited_row && run_renderer(x, n, &(struct err){0}) == 0) {
        row_target = x->now.target;
        row_key = x->key;
    }
    x->record.parts[RECORD_VALUE] = value;
    int rc = run_renderer(x, n, e);
    if (rc != 0)
        return rc;
    bool has_new_key = !bytes_eq(x->key, x->was.key);
    bool has_moved = has_new_key || !bytes_eq(x->now.target, x->was.target);

    if (is_edited_row && (!bytes_eq(x->now.target, row_target) ||
                          (plan_sink_rekeys(x->j->plan, n) && !bytes_eq(x->key, row_key))))
        return err_set(e, LEAT_EINVAL,
                       "the edit moves a changelog's row, whose later changes would go to the old "
                       "path or key: correct the row at its source, and skip the delivery");
    if (has_moved && is_correcting_deletion(x))
        return err_set(e, LEAT_EINVAL,
                       "it deletes a row at the address of an earlier version, and would delete "
                       "the current row: retry it as it is, or skip it");
    if (has_new_key && x->now.batch > 1)
        return err_set(e, LEAT_EINVAL,
                       "its item in a batch would have the old key: keep the key, or skip the "
                       "delivery and produce the record again");
    if (has_moved && plan_sink_follows_rows(x->j->plan, n))
        x->warning = "now has another path or key, which other changes of its row may not have: "
                     "check both addresses at the receiver";
    else if (has_new_key)
        x->warning = "now has another key, but is ordered and replied to under its old key";
    // Leat-Record-Key cannot be computed without the record.
    if (!x->has_record && !has_moved && is_same_head(x, http_job_headers) &&
        is_deletion(value) == is_deletion(x->was.body))
        x->now.options = x->was.options;
    return 0;
}

static int render(struct rendering *x, struct bytes value, struct err *e)
{
    const struct plan_node *n = x->has_record ? find_renderer(x) : find_by_request(x);

    if (n == NULL && x->has_record)
        return err_set(e, LEAT_EINVAL,
                       "several :http of its sink have changed, so its own is unknown: change one "
                       "at a time, or skip it and produce the record again");
    x->now = x->was;
    int rc = n != NULL ? render_value(x, n, value, e) : replace_body(x, value, e);
    if (rc != 0)
        return rc;
    set_id(x);
    if (x->has_record)
        add_record(x, n);
    if (delivery_size(&x->now) > DELIVERY_BYTES_MAX)
        return err_set(e, LEAT_EINVAL, "it would have more than %d bytes", DELIVERY_BYTES_MAX);
    return 0;
}

bool delivery_is_outdated(struct job *j, const struct delivery *d)
{
    struct rendering x = {.j = j, .was = *d};
    struct parked_row letter;
    struct err e = {0};
    bool is_outdated = false;

    if (load(&x, &letter, &e) == 0 && x.has_record && !is_correcting_deletion(&x)) {
        const struct plan_node *n = find_renderer(&x);

        // A schema can change without the fingerprint.
        if (n == NULL || (uint32_t)n->fingerprint != x.record.renderer.node ||
            plan_node_schema(n, 0)->subject != NULL)
            is_outdated = n == NULL || run_renderer(&x, n, &e) != 0 || !is_same_request(&x);
    }
    arena_deinit(&x.arena);
    return is_outdated;
}

// --- the queue ---

// A scan of one sink's queue. The first one only tries the requests, and the second stores them.
struct pass {
    struct job *j;
    struct delivery_store *store;
    bool writes;
    bool fails;         // whether a refusal fails the transaction
    const char *warned; // the last warning
    int64_t last_marked;
    struct hashmap heads; // by key: the seq of the delivery that is marked with RENDER_BLOCKED
    struct arena arena;
    struct err *e;
};

// Refuses the marked delivery `seq`, because the request of x->was cannot be rendered.
static int refuse(struct pass *p, struct rendering *x, int64_t seq, const char *why)
{
    struct store *s = p->j->store;
    struct parked_row letter;
    struct delivery d;
    int rc = p->store->ops->get(p->store, seq, &x->arena, &d, p->e);

    if (rc == 1)
        rc = s->ops->park_get(s, d.parked_id, &x->arena, &letter, p->e);
    if (rc != 1)
        return rc;
    const char *which = seq == x->was.seq
                            ? "the request"
                            : arena_printf(&x->arena, "delivery %s behind it", x->was.id);

    if (p->fails)
        return err_set(p->e, LEAT_EINVAL, "record %lld: %s cannot be rendered: %s",
                       (long long)letter.id, which, why);
    letter.message =
        bytes_str(arena_printf(&x->arena, "not sent: %s cannot be rendered: %s", which, why));
    letter.state = PARKED_FINAL;
    letter.tries++;
    letter.next_at = d.next_at = 0;
    d.parked = true;
    rc = s->ops->park_update(s, &letter, p->e);
    return rc != 0 ? rc : p->store->ops->update(p->store, &d, p->e);
}

// Handles a delivery in the scope of the marked one `*head`, which becomes 0 if it is refused.
static int handle(struct pass *p, struct rendering *x, int64_t *head)
{
    struct parked_row letter;
    struct err why = {0};
    int rc = load(x, &letter, p->e);

    if (rc != 0)
        return rc;
    rc = render(x, bytes_is_null(letter.edited) ? letter.value : letter.edited, &why);
    if (rc != 0 && rc != LEAT_EINVAL && class_of(rc) == 0)
        return err_forward(p->e, rc, &why);
    if (rc != 0 && x->was.seq != *head && is_correcting_deletion(x))
        return 0;
    if (rc != 0) {
        rc = refuse(p, x, *head, why.text);
        *head = 0;
        return rc;
    }
    if (!p->writes)
        return 0;
    if (x->warning != NULL && x->warning != p->warned) {
        p->warned = x->warning;
        warn_job(CODE("edit-incomplete"), plan_instance(p->j->plan),
                 "sink %.*s: delivery %s %s. Further such deliveries of this retry are not logged",
                 BYTES_FMT(x->was.sink), x->now.id, x->warning);
    }
    x->now.parked = x->was.parked && x->was.next_at >= 0;
    x->now.next_at = 0;
    rc = p->store->ops->update(p->store, &x->now, p->e);
    return rc != 0 ? rc
                   : p->store->ops->count(p->store, x->was.sink, 0,
                                          delivery_size(&x->now) - delivery_size(&x->was), p->e);
}

static int visit(void *arg, const struct delivery *d)
{
    struct pass *p = arg;
    int64_t own = d->seq, *head = NULL;

    if (d->seq > p->last_marked && p->heads.n == 0)
        return 1;
    if (d->next_at == -RENDER_BLOCKED && !bytes_is_null(d->key)) {
        head = arena_alloc(&p->arena, sizeof *head);
        *head = d->seq;
        (void)hashmap_put(&p->heads, d->key, head);
    } else if (d->next_at < 0) {
        head = &own;
    } else if (!bytes_is_null(d->key)) {
        head = hashmap_get(&p->heads, d->key);
    }
    if (head == NULL || *head == 0)
        return 0;

    struct rendering x = {.j = p->j};
    int rc = p->store->ops->get(p->store, d->seq, &x.arena, &x.was, p->e); // it outlasts a write

    if (rc == 1)
        rc = handle(p, &x, head);
    arena_deinit(&x.arena);
    return rc;
}

static int run_pass(struct job *j, struct bytes sink, bool writes, bool fails, struct err *e)
{
    struct pass p = {
        .j = j, .store = j->store->deliveries, .writes = writes, .fails = fails, .e = e};
    struct delivery_range range = {.sink = sink};
    int rc = p.store->ops->find_marked(p.store, &range, e);

    if (rc != 1)
        return rc;
    p.store->actions++;
    p.last_marked = range.through;
    range.through = INT64_MAX;
    hashmap_init(&p.heads, random_entropy_u64());
    rc = p.store->ops->scan(p.store, range, visit, &p, e);
    hashmap_deinit(&p.heads);
    arena_deinit(&p.arena);
    return rc < 0 ? rc : 1;
}

static int render_marked(struct job *j, int64_t now, bool fails, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; j->sinks != NULL && j->ready && i < j->sinks->n && rc >= 0; i++) {
        j->run.now = now;
        rc = run_pass(j, j->sinks->queues[i].name, false, fails, e);
        if (rc == 1)
            rc = run_pass(j, j->sinks->queues[i].name, true, fails, e);
    }
    return rc < 0 ? rc : 0;
}

int delivery_render_marked(struct job *j, int64_t now, struct err *e)
{
    return render_marked(j, now, true, e);
}

static int write_marked(void *j, struct store *s, struct store_commit *c, struct err *e)
{
    (void)s;
    return render_marked(j, c->now, false, e);
}

int delivery_render_stored(struct job *j, struct err *e)
{
    struct delivery_store *s = j->store->deliveries;
    int rc = 0;

    for (size_t i = 0; !j->sinks->rendered && i < j->sinks->n && rc == 0; i++)
        rc = s->ops->find_marked(s, &(struct delivery_range){.sink = j->sinks->queues[i].name}, e);
    if (rc == 1) {
        rc = job_transact(
            j, &(struct job_transaction){.now = j->now, .write = write_marked, .arg = j}, e);
        if (rc == 0)
            rc = job_sinks_load(j, e);
    }
    j->sinks->rendered = rc == 0;
    return rc;
}
