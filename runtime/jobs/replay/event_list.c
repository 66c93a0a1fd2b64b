// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/replay/event_list.h"

#include "runtime/record/json_text.h"
#include "runtime/base/array.h"
#include "runtime/record/json_put.h"

enum { VALUE_SHOWN_BYTES = 400 };

static void free_item(struct event_list *a, char *item)
{
    a->bytes -= strlen(item);
    heap_free(item);
}

void event_list_clear(struct event_list *a)
{
    while (a->n > 0)
        free_item(a, a->items[--a->n]);
    heap_free(a->items);
    buf_deinit(&a->item);
    *a = (struct event_list){.json = a->json, .keeps_last = a->keeps_last, .limit = a->limit};
}

void event_list_value(struct buf *out, const struct value *v)
{
    struct buf json = BUF_EMPTY;

    if (!value_is_nil(v) && value_write_json(v, &json, NULL) == 0)
        json_compact(buf_bytes(&json), out);
    else
        buf_append_str(out, "null");
    buf_deinit(&json);
}

static const char *kind_of(const struct step_replay_entry *x)
{
    if (x == NULL)
        return "time";
    if (x->node->kind == NODE_SOURCE)
        return "record";
    if (x->node->kind == NODE_EVERY)
        return "tick";
    if (x->node->kind == NODE_CHANGES)
        return "change";
    return x->port == OUT_FINAL ? "window" : x->port == OUT_SELF ? "timer" : "result";
}

static void put_json(struct buf *out, const struct step_replay_entry *x, const char *position)
{
    json_put_text(out, "position", position);
    json_put_int(out, "line", x->node->line);
    json_put_time(out, "time", x->event->time);
    json_put_bool(out, "retried", x->retried);
    json_put_text(out, "failure", x->failure);
    json_put_name(out, "key");
    event_list_value(out, &x->event->key);
    json_put_name(out, "value");
    event_list_value(out, &x->event->view.root);
}

static void put_text(struct buf *out, const struct step_replay_entry *x, const char *position,
                     struct arena *tmp)
{
    struct buf value = BUF_EMPTY;

    if (position != NULL)
        buf_append_str(out, position);
    else
        buf_printf(out, "%s of line %d", kind_of(x), x->node->line);
    buf_printf(out, "%s  %s  ", x->retried ? " (retried)" : "",
               point_format_time(tmp, x->event->time));
    event_list_value(&value, &x->event->view.root);
    buf_append_cut(out, buf_bytes(&value), VALUE_SHOWN_BYTES);
    if (x->failure != NULL)
        buf_printf(out, "\nfailed: %s", x->failure);
    buf_deinit(&value);
}

void event_list_begin(struct event_list *a, const struct rerun *r,
                      const struct step_replay_entry *x)
{
    const char *position = NULL;
    struct arena tmp = {0};

    buf_clear(&a->item);
    if (x != NULL && x->node->kind == NODE_SOURCE)
        position = arena_printf(&tmp, "%.*s:%d@%lld", BYTES_FMT(x->event->topic),
                                x->event->partition, (long long)x->event->offset);
    if (a->json) {
        json_put_open(&a->item, NULL, '{');
        json_put_text(&a->item, "kind", kind_of(x));
        json_put_int(&a->item, "commit", r->span.commit);
        json_put_time(&a->item, "clock", r->span.wall);
        if (x != NULL)
            put_json(&a->item, x, position);
    } else if (x != NULL) {
        put_text(&a->item, x, position, &tmp);
    } else {
        buf_printf(&a->item, "time passes, in commit %lld", (long long)r->span.commit);
    }
    arena_deinit(&tmp);
}

void event_list_add(struct event_list *a, const char *item)
{
    ARRAY_PUSH(a->items, a->n, a->cap, heap_strdup(item));
    a->bytes += strlen(item);
}

void event_list_end(struct event_list *a)
{
    buf_append_byte(&a->item, a->json ? '}' : '\n');
    if (a->keeps_last || a->n < (size_t)a->limit)
        event_list_add(a, buf_cstr(&a->item));
    else
        a->omitted++;
}

void event_list_step_over(struct event_list *a, bool committed)
{
    while (!committed && a->n > a->n_committed)
        free_item(a, a->items[--a->n]);
    if (!committed)
        a->omitted = a->omitted_committed;
    if (a->n > (size_t)a->limit) {
        size_t over = a->n - (size_t)a->limit;

        for (size_t i = 0; i < over; i++)
            free_item(a, a->items[i]);
        a->n -= over;
        memmove(a->items, a->items + over, a->n * sizeof *a->items);
        a->omitted += (int64_t)over;
    }
    a->n_committed = a->n;
    a->omitted_committed = a->omitted;
}

void event_list_put_json(const struct event_list *a, struct buf *out)
{
    json_put_int(out, "left_out", a->omitted);
    json_put_open(out, "events", '[');
    for (size_t i = 0; i < a->n; i++)
        if (a->json)
            buf_printf(out, "%s\n%s", i > 0 ? "," : "", a->items[i]);
        else
            json_put_text(out, NULL, a->items[i]);
    json_put_close(out, ']');
}
