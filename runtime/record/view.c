// SPDX-License-Identifier: Apache-2.0
//
// Field plans and views. view_scan is one pass of a format's scanner with the plan's tree beside
// it; everything it needs is one slot array in the record's arena. Slots that the scanner left
// unresolved, and all slots over built values, are resolved on first use by walking the path;
// either way the answer is kept.
#include "runtime/record/view.h"

#include "runtime/record/cleared_fields.h"
#include "runtime/record/fieldplan.h"
#include "runtime/record/field_name_index.h"
#include "runtime/record/view_members.h"

#include "runtime/base/heap.h"

enum { MEMBERS_MIN = 16, MEMBERS_FEW = 64 };

struct fieldplan *fieldplan_new(void)
{
    struct fieldplan *p = heap_zalloc(sizeof *p);

    arena_init(&p->arena);
    p->root.slot = -1;
    return p;
}

void fieldplan_free(struct fieldplan *p)
{
    if (p == NULL)
        return;
    arena_deinit(&p->arena);
    heap_free(p->by_slot);
    heap_free(p);
}

int fieldplan_slots(const struct fieldplan *p)
{
    return p->n_slots;
}

static struct field_node *node_below(struct fieldplan *p, struct field_node *node,
                                     const struct path_step *step)
{
    const struct field_node *found =
        bytes_is_null(step->name) ? plan_element(node, step->index) : plan_member(node, step->name);
    struct field_node *made, **last = &node->child;

    while (*last != NULL && *last != found)
        last = &(*last)->sibling;
    if (*last != NULL)
        return *last;
    made = arena_zalloc(&p->arena, sizeof *made);
    made->step = *step;
    if (!bytes_is_null(step->name)) {
        made->step.name = arena_copy(&p->arena, step->name);
        node->names |= name_bit(step->name);
    }
    made->slot = -1;
    made->parent = node;
    *last = made;
    return made;
}

int fieldplan_add(struct fieldplan *p, const struct path_step *steps, size_t n)
{
    struct field_node *node = &p->root;

    ASSERT(n > 0);
    for (size_t i = 0; i < n; i++)
        node = node_below(p, node, &steps[i]);
    if (node->slot >= 0)
        return node->slot;
    if (p->n_slots == p->cap_slots) {
        p->cap_slots = p->cap_slots ? p->cap_slots * 2 : 8;
        p->by_slot = heap_realloc(p->by_slot, (size_t)p->cap_slots * sizeof *p->by_slot);
    }
    p->by_slot[p->n_slots] = node;
    node->slot = p->n_slots++;
    return node->slot;
}

int fieldplan_member_slot(const struct fieldplan *p, struct bytes name)
{
    const struct field_node *node = plan_member(&p->root, name);

    return node != NULL ? node->slot : -1;
}

void fieldplan_add_members(struct fieldplan *p)
{
    p->members = true;
}

void plan_forget(const struct field_node *node, struct slots *slots)
{
    if (node->slot >= 0) {
        slots->values[node->slot] = VALUE_OF_MISSING;
        slots->known[node->slot] = SLOT_TOKEN;
    }
    for (const struct field_node *c = node->child; c != NULL; c = c->sibling)
        plan_forget(c, slots);
}

static void plan_open(const struct field_node *node, struct slots *slots)
{
    if (node->slot >= 0)
        slots->known[node->slot] = SLOT_UNRESOLVED;
    for (const struct field_node *c = node->child; c != NULL; c = c->sibling)
        plan_open(c, slots);
}

void plan_found(const struct field_node *node, const struct value *token, struct slots *slots)
{
    if (node->slot >= 0) {
        slots->values[node->slot] = *token;
        slots->known[node->slot] = SLOT_TOKEN;
    }
    if (node->child == NULL || value_is_nil(token))
        return;
    for (const struct field_node *c = node->child; c != NULL; c = c->sibling)
        if (bytes_is_null(c->step.name) ? !value_is_array(token) : !value_is_object(token))
            plan_open(c, slots);
}

// All slots missing, in one allocation: the values, room for their tokens, and a state byte each.
static int slots_alloc(struct view *v, uint8_t state, struct err *e)
{
    size_t n = v->plan != NULL ? (size_t)v->plan->n_slots : 0;

    v->slots = NULL;
    v->known = NULL;
    if (n == 0)
        return 0;
    v->slots = arena_try_alloc(v->arena, n * (2 * sizeof *v->slots + 1));
    if (v->slots == NULL)
        return err_set(e, LEAT_ENOMEM, "out of memory for the fields of a record");
    v->known = (uint8_t *)(v->slots + 2 * n);
    for (size_t i = 0; i < n; i++)
        v->slots[i] = VALUE_OF_MISSING;
    memset(v->known, state, n);
    return 0;
}

int members_grow(struct members *m, struct arena *a)
{
    size_t cap = m->cap > 0 ? m->cap * 2 : MEMBERS_MIN;
    struct value *values = arena_try_alloc(a, cap * (sizeof *values + sizeof *m->object.names));
    struct bytes *names;

    if (values == NULL)
        return LEAT_ENOMEM;
    names = (struct bytes *)(void *)(values + cap);
    if (m->object.n > 0) {
        memcpy(values, m->object.values, m->object.n * sizeof *values);
        memcpy(names, m->object.names, m->object.n * sizeof *names);
    }
    m->object.values = values;
    m->object.names = names;
    m->cap = cap;
    return 0;
}

// Lua and `into` ask for members by name. Listing them while the text is walked anyway costs a few
// stores per member; a second walk for the first name that is asked for costs as much as the first.
static int scan_members(struct view *v, struct bytes raw, struct slots *slots, struct err *e)
{
    const struct field_node *root = v->slots != NULL ? &v->plan->root : NULL;
    struct members *m = arena_try_alloc(v->arena, sizeof *m);
    int rc;

    if (m == NULL)
        return err_set(e, LEAT_ENOMEM, "out of memory for the fields of a record");
    *m = (struct members){.cap = 0};
    slots->members = m;
    rc = json_scan(raw, root, slots, &v->root, e);
    if (rc == 0 && v->root.type == VALUE_DOC_OBJECT)
        v->members = &m->object;
    return rc;
}

int view_scan(struct view *v, const struct fieldplan *plan, enum format f, struct bytes raw,
              struct arena *a, struct err *e)
{
    const struct field_node *root;
    bool built = f != FORMAT_JSON && f != FORMAT_MSGPACK && f != FORMAT_STATE;
    struct slots slots;
    int rc;

    *v = (struct view){.plan = plan, .arena = a, .root = VALUE_OF_MISSING, .raw = raw, .format = f};
    rc = slots_alloc(v, built && !bytes_is_null(raw) ? SLOT_UNRESOLVED : SLOT_TOKEN, e);
    if (rc != 0 || bytes_is_null(raw))
        return rc;
    if (built)
        return value_decode(f, raw, a, &v->root, e);
    slots = (struct slots){v->slots, v->known, a, NULL};
    if (plan != NULL && plan->members && f == FORMAT_JSON)
        return scan_members(v, raw, &slots, e);
    root = v->slots != NULL ? &plan->root : NULL;
    return f == FORMAT_JSON ? json_scan(raw, root, &slots, &v->root, e)
                            : msgpack_scan(f, raw, root, &slots, &v->root, e);
}

int view_scan_members(struct view *v, const struct fieldplan *plan, struct bytes raw,
                      struct arena *a, struct err *e)
{
    *v = (struct view){.plan = plan, .arena = a, .raw = raw, .format = FORMAT_JSON};
    int rc = slots_alloc(v, SLOT_TOKEN, e);

    return rc != 0 ? rc : scan_members(v, raw, &(struct slots){v->slots, v->known, a, NULL}, e);
}

void view_member_changed(struct view *v, const struct value_object *members, size_t i)
{
    const struct field_node *node =
        v->slots != NULL ? plan_member(&v->plan->root, members->names[i]) : NULL;

    *v->members = *members;
    v->root = (struct value){.type = VALUE_OBJECT, .object = v->members};
    v->names = NULL;
    if (v->slots != NULL && v->plan->root.slot >= 0)
        v->known[v->plan->root.slot] = SLOT_UNRESOLVED;
    if (node == NULL)
        return;
    plan_open(node, &(struct slots){v->slots, v->known, v->arena, NULL});
    if (node->slot >= 0) {
        v->slots[node->slot] = members->values[i];
        v->known[node->slot] = SLOT_TOKEN;
    }
}

void view_of(struct view *v, const struct fieldplan *plan, struct value root, struct arena *a)
{
    size_t n = plan != NULL ? (size_t)plan->n_slots : 0;

    *v = (struct view){.plan = plan, .arena = a, .root = root, .format = FORMAT_JSON};
    if (n == 0)
        return;
    v->slots = arena_alloc(a, n * (2 * sizeof *v->slots + 1));
    v->known = (uint8_t *)(v->slots + 2 * n);
    memset(v->known, SLOT_UNRESOLVED, n);
}

void view_place_members(struct view *v, const int *slots)
{
    const struct value_object *o = v->root.object;

    ASSERT(v->root.type == VALUE_OBJECT);
    for (size_t i = 0; i < o->n; i++) {
        if (slots[i] < 0)
            continue;
        v->slots[slots[i]] = o->values[i];
        v->known[slots[i]] = SLOT_TOKEN;
    }
}

static bool is_unresolved_member(const struct view *v, const struct field_node *node)
{
    return node->slot >= 0 && v->known[node->slot] == SLOT_UNRESOLVED &&
           !bytes_is_null(node->step.name);
}

// Fills the unresolved slots of the members of `node`, whose value is the JSON object `doc`. One
// member would take a whole pass too, because a later duplicate wins.
static int resolve_members(struct view *v, const struct field_node *node, const struct value *doc,
                           struct err *e)
{
    const struct field_node *c;
    struct value_iter it;
    struct value token;
    struct bytes name;
    int rc;

    for (c = node->child; c != NULL; c = c->sibling)
        if (is_unresolved_member(v, c))
            v->slots[c->slot] = VALUE_OF_MISSING;
    value_iter_init(&it, doc, v->arena);
    while ((rc = value_iter_token(&it, &name, &token, e)) == 1)
        if ((c = plan_member(node, name)) != NULL && is_unresolved_member(v, c))
            v->slots[c->slot] = token;
    for (c = node->child; c != NULL && rc == 0; c = c->sibling)
        if (is_unresolved_member(v, c))
            v->known[c->slot] = SLOT_TOKEN;
    return rc;
}

// Walks from the root to another node, and gives its token.
static int resolve(struct view *v, const struct field_node *node, struct value *out, struct err *e)
{
    struct value parent = v->root;
    int rc = node->parent->parent != NULL ? resolve(v, node->parent, &parent, e) : 0;

    if (rc == 0 && parent.type == VALUE_LAZY)
        rc = value_force(&parent, v->arena, e);
    if (rc != 0)
        return rc;
    if (parent.type == VALUE_DOC_OBJECT && parent.format == FORMAT_JSON &&
        is_unresolved_member(v, node)) {
        rc = resolve_members(v, node->parent, &parent, e);
        *out = v->slots[node->slot];
        return rc;
    }
    return bytes_is_null(node->step.name)
               ? value_element_token(&parent, node->step.index, v->arena, out, e)
               : value_member_token(&parent, node->step.name, v->arena, out, e);
}

static inline int slot_resolve(struct view *v, int slot, struct err *e)
{
    int rc;

    ASSERT(v->plan != NULL && slot >= 0 && slot < v->plan->n_slots);
    if (v->known[slot] != SLOT_UNRESOLVED)
        return 0;
    rc = resolve(v, v->plan->by_slot[slot], &v->slots[slot], e);
    if (rc == 0)
        v->known[slot] = SLOT_TOKEN;
    return rc;
}

int view_slot(struct view *v, int slot, struct value *out, struct err *e)
{
    int rc = slot_resolve(v, slot, e);
    struct value *value, *token;

    if (rc != 0)
        return rc;
    value = &v->slots[slot];
    if (value->type == VALUE_LAZY) {
        token = value + v->plan->n_slots;
        *token = *value;
        rc = value_force(value, v->arena, e);
        if (rc != 0) {
            *value = *token;
            return rc;
        }
        v->known[slot] = SLOT_FORCED;
    }
    *out = *value;
    return 0;
}

int view_slot_token(struct view *v, int slot, struct value *out, struct err *e)
{
    int rc = slot_resolve(v, slot, e);

    if (rc == 0)
        *out = v->slots[v->known[slot] == SLOT_FORCED ? slot + v->plan->n_slots : slot];
    return rc;
}

bool view_written(struct view *v, int slot, bool decimal, struct value *out)
{
    struct value token;

    return view_slot_token(v, slot, &token, NULL) == 0 &&
           value_written(&token, decimal, v->arena, out);
}

// The members of a top-level document as tokens, so that the second and every later field costs a
// comparison.
static int members_index(struct view *v, struct err *e)
{
    size_t n = value_count(&v->root);
    struct value_object *o = arena_try_alloc(v->arena, sizeof *o + n * sizeof(struct value));
    struct value_iter it;

    if (o == NULL)
        return err_set(e, LEAT_ENOMEM, "out of memory for the fields of a record");
    o->values = (struct value *)(o + 1);
    o->names = arena_try_alloc(v->arena, n * sizeof *o->names + 1);
    if (o->names == NULL)
        return err_set(e, LEAT_ENOMEM, "out of memory for the fields of a record");
    value_iter_init(&it, &v->root, v->arena);
    for (o->n = 0; o->n < n; o->n++) {
        int rc = value_iter_token(&it, &o->names[o->n], &o->values[o->n], e);
        if (rc < 0)
            return rc;
        ASSERT(rc == 1);
    }
    v->members = o;
    return 0;
}

// The last member of that name, from 1; 0 for none. Few are looked through, many have an index.
static size_t member_number(struct view *v, struct bytes name)
{
    const struct value_object *o = v->members;

    if (o->n > MEMBERS_FEW && v->names == NULL) {
        v->names = arena_alloc(v->arena, sizeof *v->names);
        name_index_init(v->names, o->n, v->arena);
        for (size_t i = 0; i < o->n; i++)
            *name_index_slot(v->names, o->names, o->names[i]) = (uint32_t)i + 1;
    }
    if (v->names != NULL)
        return *name_index_slot(v->names, o->names, name);
    for (size_t i = o->n; i > 0; i--)
        if (bytes_eq_short(o->names[i - 1], name))
            return i;
    return 0;
}

int view_member_token(struct view *v, struct bytes name, struct value *out, struct err *e)
{
    size_t i;
    int rc;

    if (v->root.type != VALUE_DOC_OBJECT &&
        !(v->root.type == VALUE_OBJECT && v->root.object == v->members)) {
        return value_member_token(&v->root, name, v->arena, out, e);
    }
    if (v->members == NULL) {
        const struct field_node *node =
            v->slots != NULL && v->format == FORMAT_JSON ? plan_member(&v->plan->root, name) : NULL;

        if (node != NULL && node->slot >= 0 && v->known[node->slot] != SLOT_UNRESOLVED)
            return view_slot_token(v, node->slot, out, e);
        rc = members_index(v, e);
        if (rc != 0)
            return rc;
    }
    i = member_number(v, name);
    *out = i > 0 ? v->members->values[i - 1] : value_of_absent(v->members);
    return 0;
}

int view_member(struct view *v, struct bytes name, struct value *out, struct err *e)
{
    int rc = view_member_token(v, name, out, e);

    return rc != 0 || out->type != VALUE_LAZY ? rc : value_force(out, v->arena, e);
}

struct value *view_token(struct view *v, int slot)
{
    ASSERT(v->root.type == VALUE_DOC_OBJECT || v->root.type == VALUE_OBJECT);
    ASSERT(v->plan != NULL && v->plan->by_slot[slot]->parent == &v->plan->root);
    ASSERT(v->known[slot] != SLOT_UNRESOLVED);
    return &v->slots[slot];
}

// The root becomes a built object of the members' tokens, in which values can be put.
int view_replace(struct view *v, int slot, struct value value, struct err *e)
{
    const struct field_node *node = v->plan->by_slot[slot];
    int rc = v->root.type == VALUE_DOC_OBJECT && v->members == NULL ? members_index(v, e) : 0;

    if (rc != 0)
        return rc;
    v->root = (struct value){.type = VALUE_OBJECT, .object = v->members};
    for (size_t i = v->members->n; i-- > 0;) {
        if (!bytes_eq_short(v->members->names[i], node->step.name))
            continue;
        v->members->values[i] = value;
        break;
    }
    v->slots[slot] = value;
    v->known[slot] = SLOT_TOKEN;
    struct slots all = {v->slots, v->known, v->arena, NULL};
    for (const struct field_node *c = node->child; c != NULL; c = c->sibling)
        plan_open(c, &all);
    return 0;
}
