// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/purge_report.h"

#include "runtime/base/array.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

static const char *const outcome_names[] = {"removed", "kept", "not_reached"};

static void line_deinit(struct purge_line *l)
{
    heap_free(l->kind);
    heap_free(l->name);
    heap_free(l->advice);
    buf_deinit(&l->items);
}

void purge_report_deinit(struct purge_report *r)
{
    for (size_t i = 0; i < r->n; i++)
        line_deinit(&r->lines[i]);
    heap_free(r->lines);
    *r = (struct purge_report){0};
}

static struct purge_line *find_line(struct purge_report *r, int stage,
                                    const struct purge_note *note, const char *name)
{
    for (size_t i = 0; i < r->n; i++) {
        struct purge_line *l = &r->lines[i];

        if (l->outcome == note->outcome && l->stage == stage && strcmp(l->kind, note->kind) == 0 &&
            strcmp(l->name, name) == 0)
            return l;
    }
    return NULL;
}

static void add_item(struct purge_line *l, struct bytes item)
{
    for (size_t at = 0; at < l->items.n; at += strlen((char *)l->items.p + at) + 1)
        if (bytes_eq_str(item, (char *)l->items.p + at))
            return;
    if (l->items.n + item.n >= PURGE_ITEM_BYTES_MAX) {
        l->has_more_items = true;
        return;
    }
    buf_append_bytes(&l->items, item);
    buf_append_byte(&l->items, 0);
}

// In a full report, all further names of a kind share one line.
struct purge_line *purge_report_add(struct purge_report *r, int stage,
                                    const struct purge_note *note)
{
    const char *name = note->name != NULL ? note->name : "";
    struct purge_line *l = find_line(r, stage, note, name);

    if (l == NULL && r->n >= PURGE_LINES_MAX) {
        name = "(others)";
        l = find_line(r, stage, note, name);
    }
    if (l == NULL) {
        ARRAY_RESERVE(r->lines, r->cap, r->n + 1);
        l = &r->lines[r->n++];
        *l = (struct purge_line){.outcome = note->outcome,
                                 .stage = stage,
                                 .kind = heap_printf("%s", note->kind),
                                 .name = heap_printf("%s", name)};
    }
    l->sum = l->sum < 0 || note->count < 0 ? -1 : l->sum + note->count;
    if (l->sum < 0 || l->sum > l->count)
        l->count = l->sum;
    if (l->advice == NULL && note->advice != NULL)
        l->advice = heap_printf("%s", note->advice);
    if (note->item != NULL && !l->has_more_items)
        add_item(l, bytes_str(note->item));
    return l;
}

void purge_report_begin(struct purge_report *r, int stage)
{
    size_t n = 0;

    for (size_t i = 0; i < r->n; i++) {
        struct purge_line *l = &r->lines[i];

        l->sum = 0;
        if (l->stage == stage && (l->outcome == PURGE_KEPT || l->outcome == PURGE_UNREACHED))
            line_deinit(l);
        else
            r->lines[n++] = *l;
    }
    r->n = n;
}

bool purge_report_is_clean(const struct purge_report *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (r->lines[i].outcome == PURGE_KEPT || r->lines[i].outcome == PURGE_UNREACHED)
            return false;
    return true;
}

static void write_line(const struct purge_line *l, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "kind", l->kind);
    json_put_text(out, "name", l->name);
    json_put_count(out, "count", l->count);
    json_put_open(out, "items", '[');
    for (size_t at = 0; at < l->items.n; at += strlen((char *)l->items.p + at) + 1)
        json_put_text(out, NULL, (char *)l->items.p + at);
    json_put_close(out, ']');
    json_put_bool(out, "more_items", l->has_more_items);
    json_put_text(out, "advice", l->advice);
    if (purge_line_part(l) == PURGE_UNREACHED)
        json_put_bool(out, "outside", l->outcome == PURGE_OUTSIDE);
    if (l->stage != 0)
        json_put_int(out, "stage", l->stage);
    json_put_close(out, '}');
}

void purge_report_write(const struct purge_report *r, struct buf *out)
{
    for (size_t outcome = 0; outcome < ARRAY_LEN(outcome_names); outcome++) {
        json_put_open(out, outcome_names[outcome], '[');
        for (size_t i = 0; i < r->n; i++)
            if (purge_line_part(&r->lines[i]) == outcome)
                write_line(&r->lines[i], out);
        json_put_close(out, ']');
    }
}

static bool iterate(struct value_iter *it, const struct value *list, struct arena *a)
{
    if (value_is_array(list))
        value_iter_init(it, list, a);
    return value_is_array(list);
}

static void read_line(struct purge_report *r, const struct value *v, enum purge_outcome outcome,
                      bool by_stage, struct arena *a)
{
    struct purge_note note = {.outcome = json_get_flag(v, "outside", a) ? PURGE_OUTSIDE : outcome,
                              .kind = json_get_text(v, "kind", "", a),
                              .name = json_get_text(v, "name", "", a),
                              .count = json_get_int(v, "count", -1, a),
                              .advice = json_get_text(v, "advice", NULL, a)};
    struct purge_line *l =
        purge_report_add(r, by_stage ? (int)json_get_int(v, "stage", 0, a) : 0, &note);
    struct value items = json_get(v, "items", a), item;
    struct value_iter it;
    struct bytes none;

    l->has_more_items |= json_get_flag(v, "more_items", a);
    if (iterate(&it, &items, a))
        while (value_iter_next(&it, &none, &item, NULL) == 1 && item.type == VALUE_TEXT)
            add_item(l, item.s);
}

void purge_report_read(struct purge_report *r, const struct value *object, bool by_stage,
                       struct arena *a)
{
    for (size_t outcome = 0; outcome < ARRAY_LEN(outcome_names); outcome++) {
        struct value lines = json_get(object, outcome_names[outcome], a), line;
        struct value_iter it;
        struct bytes none;

        if (iterate(&it, &lines, a))
            while (value_iter_next(&it, &none, &line, NULL) == 1)
                read_line(r, &line, (enum purge_outcome)outcome, by_stage, a);
    }
}
