// SPDX-License-Identifier: Apache-2.0
#include "runtime/registry/schema_rules.h"

#include "runtime/schema/json_object.h"

// Tests whether a client that cannot execute the rule fails, in one direction. `onFailure` is one
// action, or the actions for writing and reading with a comma between them.
static bool is_required(const struct value_object *rule, bool writes, struct arena *a)
{
    struct bytes mode = json_object_text(rule, "mode");
    struct bytes action = json_object_text(rule, "onFailure");
    const uint8_t *comma = action.n > 0 ? memchr(action.p, ',', action.n) : NULL;

    if (comma != NULL) {
        size_t first = (size_t)(comma - action.p);

        action = writes ? bytes_of(action.p, first) : bytes_of(comma + 1, action.n - first - 1);
    }
    return (bytes_eq_str(mode, "WRITEREAD") || bytes_eq_str(mode, writes ? "WRITE" : "READ")) &&
           !bytes_eq_str(action, "NONE") &&
           !bytes_eq_str(json_canonical(json_object_find(rule, "disabled"), a), "true");
}

void schema_rules_find(const struct value *rule_set, struct arena *a, struct catalog_entry *entry)
{
    static const char *const lists[] = {"domainRules", "encodingRules"};
    struct value_object set = json_object_of(rule_set, a);

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        struct value_object rules = json_object_of(json_object_find(&set, lists[i]), a);

        for (size_t k = 0; k < rules.n; k++) {
            struct value_object rule = json_object_of(&rules.values[k], a);
            struct bytes name = arena_copy(a, json_object_text(&rule, "name"));
            struct bytes type = arena_copy(a, json_object_text(&rule, "type"));
            const char *label = arena_printf(a, "%.*s (%.*s)", BYTES_FMT(name), BYTES_FMT(type));
            bool transforms = bytes_eq_str(json_object_text(&rule, "kind"), "TRANSFORM");

            if (!transforms && !bytes_eq_str(json_object_text(&rule, "kind"), "CONDITION"))
                continue;
            if (is_required(&rule, false, a))
                *(transforms ? &entry->read_rule : &entry->read_condition) = label;
            if (is_required(&rule, true, a))
                *(transforms ? &entry->write_rule : &entry->write_condition) = label;
        }
    }
}
