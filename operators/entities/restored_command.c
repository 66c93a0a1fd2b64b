// SPDX-License-Identifier: Apache-2.0
#include "operators/entities/restored_command.h"

#include "runtime/plan/erasure/erasure.h"
#include "runtime/record/json_get.h"
#include "runtime/record/type_tags.h"

struct entity_command restored_command_read(const struct value *item, struct arena *a)
{
    struct plan_command *declared = arena_zalloc(a, sizeof *declared);

    declared->name = "(restore)";
    declared->entity = json_get_text(item, "entity", "", a);
    return (struct entity_command){.declared = declared,
                                   .id = json_get_bytes(item, "id", a),
                                   .params = *item,
                                   .version = COMMAND_VERSION_NONE,
                                   .key = json_get_bytes(item, "uid", a)};
}

// Returns the JSON text of a field, or BYTES_NULL.
static struct bytes field_text(const struct value *object, const char *name, struct arena *a)
{
    struct value v = json_get(object, name, a);
    struct buf out = BUF_EMPTY;
    bool has_text = !value_is_nil(&v) && value_write_json(&v, &out, NULL) == 0;
    struct bytes text = arena_move(a, &out);

    return has_text ? text : BYTES_NULL;
}

int restored_command_events(const struct value *item, struct fn_entity *call, struct bytes *erasure,
                            struct arena *a, struct err *e)
{
    struct value events = json_get(item, "events", a), v;
    struct value_iter it;
    struct bytes none;
    int rc = 0;

    value_iter_init(&it, &events, a);
    while (rc == 0 && (rc = value_iter_next(&it, &none, &v, e)) == 1) {
        struct fn_event event = {json_get_bytes(&v, "type", a), json_get(&v, "data", a)};
        struct bytes tags = field_text(&v, "types", a);

        if (call->n_events == COMMAND_EVENTS_MAX || event.type.n == 0 ||
            !value_is_object(&event.data))
            return err_set(e, LEAT_ESCHEMA, "the list has invalid events: export it again");
        rc = type_tags_are_empty(tags) ? 0 : type_tags_apply(tags, &event.data, a, e);
        call->events[call->n_events++] = event;
    }
    *erasure = erasure_header(&(struct erasure){.uid = json_get_bytes(item, "uid", a),
                                                .fields = field_text(item, "fields", a),
                                                .n_events = (int64_t)call->n_events},
                              a);
    return rc;
}
