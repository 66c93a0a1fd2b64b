// SPDX-License-Identifier: Apache-2.0
//
// A node's slots are one array with spare capacity at both ends, and an edit shifts the shorter
// side. So queue operations are cheap at either end, and an insert in the middle costs one memmove.
// A hash table would avoid that, but would have to be sorted for every commit.
#include "runtime/record/lazy_state_tree.h"

#include "runtime/record/fieldplan.h"

static struct bytes packed_of(const struct tree_slot *s)
{
    return bytes_of(s->p + s->n_name, s->n_packed);
}

static bool is_edited(const struct tree_slot *s)
{
    return s->node != NULL && s->node->edited;
}

size_t tree_size(const struct tree_slot *s)
{
    return is_edited(s) ? msgpack_container_head_size(s->node->n) + s->node->bytes : s->n_packed;
}

static size_t member_size(const struct tree_node *node, const struct tree_slot *s)
{
    return (node->list ? 0 : msgpack_text_size(s->n_name)) + tree_size(s);
}

// Counts the fields and list elements at any depth, and stops on reaching TREE_LARGE_MEMBERS.
static size_t count_members(const struct tree_slot *s)
{
    size_t n;

    if (!is_edited(s))
        return msgpack_count_members(packed_of(s), TREE_LARGE_MEMBERS);
    n = s->node->n;
    for (size_t i = 0; i < s->node->n && n < TREE_LARGE_MEMBERS; i++)
        n += count_members(&s->node->slots[i]);
    return n;
}

static bool is_large(const struct tree_slot *s)
{
    size_t size = tree_size(s);

    return size > TREE_LARGE_MEMBERS &&
           count_members(s) >= (size < TREE_LARGE_BYTES ? TREE_LARGE_MEMBERS : 1);
}

bool tree_is_large(struct bytes packed)
{
    return is_large(&(struct tree_slot){.p = packed.p, .n_packed = (uint32_t)packed.n});
}

// --- reading ---

bool tree_small_fields(const struct value *doc, struct arena *a, size_t max,
                       struct value_object *out)
{
    uint32_t count;
    struct bytes rest = msgpack_open(doc, &count);
    struct value name;

    ASSERT(doc->type == VALUE_DOC_OBJECT);
    if (count > max)
        return false;
    rest = arena_copy(a, rest);
    for (out->n = 0; out->n < count; out->n++) {
        if (msgpack_next(doc->format, &rest, true, &name, &out->values[out->n]) != 1)
            UNREACHABLE("the object was checked");
        out->names[out->n] = name.s;
    }
    return true;
}

struct tree *tree_new(struct bytes packed, struct arena *a)
{
    struct tree *t = arena_alloc(a, sizeof *t);

    *t = (struct tree){a, {.p = arena_copy(a, packed).p, .n_packed = (uint32_t)packed.n}};
    return t;
}

// Parses the next field or element into `node`. Returns false for corrupt data, a null field, or a
// field name that is out of order.
static bool read_member(struct tree_node *node, struct bytes *rest)
{
    struct value name = value_text(bytes_of(rest->p, 0)), value;
    struct tree_slot *s = &node->slots[node->n];

    if (msgpack_next(FORMAT_STATE, rest, !node->list, &name, &value) != 1 ||
        name.type != VALUE_TEXT)
        return false;
    *s = (struct tree_slot){.p = name.s.p,
                            .n_name = (uint32_t)name.s.n,
                            .n_packed = (uint32_t)(rest->p - (name.s.p + name.s.n))};
    node->bytes += member_size(node, s);
    node->n++;
    if (node->list)
        return true;
    return !value_is_nil(&value) && (node->n == 1 || bytes_cmp(tree_name(s - 1), name.s) < 0);
}

static struct tree_node *read_node(struct tree *t, struct tree_node *parent, struct bytes packed)
{
    struct tree_node *node = arena_alloc(t->arena, sizeof *node);
    uint32_t n;
    struct bytes rest = msgpack_open(&(struct value){.s = packed}, &n);

    if (n > rest.n)
        return NULL;
    *node = (struct tree_node){.parent = parent,
                               .slots = arena_alloc(t->arena, (n + 2) * sizeof *node->slots),
                               .room_before = 1,
                               .room_after = 1,
                               .list = msgpack_is_array(packed)};
    node->slots++;
    while (node->n < n)
        if (!read_member(node, &rest))
            return NULL;
    return msgpack_container_head_size(n) + node->bytes == packed.n ? node : NULL;
}

struct tree_node *tree_open(struct tree *t, struct tree_node *parent, struct tree_slot *s)
{
    if (!is_large(s))
        return NULL;
    if (s->node == NULL)
        s->node = read_node(t, parent, packed_of(s));
    return s->node;
}

// Returns the index of `name`, or the index at which to insert it.
static size_t lower_bound(const struct tree_node *node, struct bytes name)
{
    size_t low = 0, high = node->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_cmp(tree_name(&node->slots[middle]), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct tree_slot *tree_find(const struct tree_node *node, struct bytes name)
{
    size_t at = lower_bound(node, name);

    return at < node->n && bytes_eq(tree_name(&node->slots[at]), name) ? &node->slots[at] : NULL;
}

static void write_slot(const struct tree_slot *s, struct buf *out)
{
    if (!is_edited(s)) {
        buf_append_bytes(out, packed_of(s));
        return;
    }
    msgpack_put_container_head(out, !s->node->list, s->node->n);
    for (size_t i = 0; i < s->node->n; i++) {
        if (!s->node->list)
            msgpack_put_text(out, tree_name(&s->node->slots[i]));
        write_slot(&s->node->slots[i], out);
    }
}

struct bytes tree_packed(const struct tree_slot *s, struct arena *a)
{
    struct buf out = BUF_EMPTY;

    if (!is_edited(s))
        return packed_of(s);
    buf_reserve(&out, tree_size(s));
    write_slot(s, &out);
    ASSERT(out.n == tree_size(s));
    return arena_move(a, &out);
}

struct value tree_value(const struct tree_slot *s, struct arena *a)
{
    return msgpack_checked(FORMAT_STATE, tree_packed(s, a));
}

// --- editing ---

// Checks invariants: every member takes at least a byte, and names are sorted around `at`.
static bool node_is_valid(const struct tree_node *node, size_t at)
{
    for (size_t i = at > 0 ? at : 1; !node->list && i < node->n && i <= at + 1; i++)
        if (bytes_cmp(tree_name(&node->slots[i - 1]), tree_name(&node->slots[i])) >= 0)
            return false;
    return node->bytes >= node->n && (node->parent == NULL || node->parent->bytes > node->bytes);
}

// Updates the member count and the packed size of an edited node, and the sizes of its ancestors.
static void resize(struct tree_node *node, size_t n, size_t removed, size_t added)
{
    node->bytes = node->bytes + added - removed;
    node->edited = true;
    if (node->parent != NULL)
        resize(node->parent, node->parent->n, removed + msgpack_container_head_size(node->n),
               added + msgpack_container_head_size(n));
    node->n = n;
}

static void make_room(struct tree *t, struct tree_node *node)
{
    size_t room = node->n / 4 + 4;
    struct tree_slot *slots = arena_alloc(t->arena, (node->n + 2 * room) * sizeof *slots);

    node->slots = memcpy(slots + room, node->slots, node->n * sizeof *slots);
    node->room_before = node->room_after = room;
}

static void insert_slot(struct tree *t, struct tree_node *node, size_t at, struct tree_slot s)
{
    bool front = at < node->n / 2;

    ASSERT(at <= node->n);
    if ((front ? node->room_before : node->room_after) == 0)
        make_room(t, node);
    if (front) {
        node->slots = memmove(node->slots - 1, node->slots, at * sizeof s);
        node->room_before--;
    } else {
        memmove(node->slots + at + 1, node->slots + at, (node->n - at) * sizeof s);
        node->room_after--;
    }
    node->slots[at] = s;
    resize(node, node->n + 1, 0, member_size(node, &s));
}

static struct tree_slot remove_slot(struct tree_node *node, size_t at)
{
    struct tree_slot old;

    ASSERT(at < node->n);
    old = node->slots[at];
    if (at < node->n / 2) {
        node->slots = memmove(node->slots + 1, node->slots, at * sizeof old);
        node->room_before++;
    } else {
        memmove(node->slots + at, node->slots + at + 1, (node->n - at - 1) * sizeof old);
        node->room_after++;
    }
    resize(node, node->n - 1, member_size(node, &old), 0);
    return old;
}

static struct tree_slot replace_slot(struct tree_node *node, size_t at, struct tree_slot s)
{
    struct tree_slot old;

    ASSERT(at < node->n);
    old = node->slots[at];
    node->slots[at] = s;
    resize(node, node->n, member_size(node, &old), member_size(node, &s));
    return old;
}

static struct tree_slot new_slot(struct tree *t, const struct tree_edit *edit)
{
    uint8_t *p = arena_alloc(t->arena, edit->name.n + edit->packed.n);

    if (edit->name.n > 0)
        memcpy(p, edit->name.p, edit->name.n);
    memcpy(p + edit->name.n, edit->packed.p, edit->packed.n);
    return (struct tree_slot){p, (uint32_t)edit->name.n, (uint32_t)edit->packed.n, NULL};
}

void tree_apply(struct tree *t, struct tree_edit *edit)
{
    if (!edit->node->list)
        edit->at = lower_bound(edit->node, edit->name);
    if (edit->change == TREE_SET)
        edit->old = replace_slot(edit->node, edit->at, new_slot(t, edit));
    else if (edit->change == TREE_INSERT)
        insert_slot(t, edit->node, edit->at, new_slot(t, edit));
    else
        edit->old = remove_slot(edit->node, edit->at);
    DEBUG_ASSERT(node_is_valid(edit->node, edit->at));
}

void tree_undo(struct tree *t, const struct tree_edit *edit)
{
    if (edit->change == TREE_SET)
        (void)replace_slot(edit->node, edit->at, edit->old);
    else if (edit->change == TREE_INSERT)
        (void)remove_slot(edit->node, edit->at);
    else
        insert_slot(t, edit->node, edit->at, edit->old);
    DEBUG_ASSERT(node_is_valid(edit->node, edit->at));
}
