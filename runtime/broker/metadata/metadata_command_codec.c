// SPDX-License-Identifier: Apache-2.0
//
// Binary encoding of metadata commands. All kinds share one layout, in which a number is a zigzag
// varint, and a string is its length (-1 for null) followed by its bytes:
//
//   version  kind  name  id  n_partitions  internal  keep  resource  partition  offset  epoch
//   n_settings  (name  value)...
//
// METADATA_ACCESS has the keys and values of its entries in place of settings.
#include "runtime/auth/authorizer_entries.h"
#include "runtime/base/formats.h"
#include "runtime/base/varint.h"
#include "runtime/broker/metadata/metadata.h"

static void put_number(struct buf *out, int64_t v)
{
    uint8_t bytes[VARINT64_MAX];

    buf_append(out, bytes, varint_put_z64(bytes, v));
}

static void put_text(struct buf *out, struct bytes text)
{
    put_number(out, bytes_is_null(text) ? -1 : (int64_t)text.n);
    buf_append_bytes(out, text);
}

void metadata_encode(const struct metadata_command *c, struct buf *out)
{
    const int64_t numbers[] = {
        c->n_partitions, c->internal, c->keep,  c->resource,
        c->partition,    c->offset,   c->epoch, c->n_settings + c->n_entries};

    ASSERT((c->kind == METADATA_ACCESS ? c->n_settings : c->n_entries) == 0);
    put_number(out, VERSION_OF(METADATA_COMMAND));
    put_number(out, c->kind);
    put_text(out, c->name);
    put_text(out, bytes_of(c->id.b, sizeof c->id.b));
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        put_number(out, numbers[i]);
    for (int i = 0; i < c->n_settings; i++) {
        put_text(out, c->settings[i].name);
        put_text(out, c->settings[i].value);
    }
    for (int i = 0; i < c->n_entries; i++) {
        put_text(out, c->entries[i].key);
        put_text(out, c->entries[i].value);
    }
}

struct cursor {
    struct bytes rest;
    bool bad;
};

// Reads a number. If it is missing or out of range, marks the cursor bad and returns `min`.
static int64_t take_number(struct cursor *in, int64_t min, int64_t max)
{
    int64_t v = 0;
    size_t n = varint_z64(in->rest, &v);

    if (n == 0 || v < min || v > max) {
        in->bad = true;
        return min;
    }
    in->rest = bytes_of(in->rest.p + n, in->rest.n - n);
    return v;
}

static struct bytes take_text(struct cursor *in)
{
    int64_t n = take_number(in, -1, INT32_MAX);
    const uint8_t *p = in->rest.p;

    in->bad |= n > (int64_t)in->rest.n;
    if (n < 0 || in->bad)
        return BYTES_NULL;
    in->rest = bytes_of(p + n, in->rest.n - (size_t)n);
    return bytes_of(p, (size_t)n);
}

int metadata_decode(struct bytes in, struct arena *a, struct metadata_command *out, struct err *e)
{
    struct cursor c = {in, false};
    struct topic_setting *settings;
    struct access_entry *entries;

    take_number(&c, VERSION_OF(METADATA_COMMAND), VERSION_OF(METADATA_COMMAND));
    out->kind = (enum metadata_kind)take_number(&c, 0, METADATA_AUDIT);
    out->name = take_text(&c);
    struct bytes id = take_text(&c);
    out->n_partitions = (int32_t)take_number(&c, 0, PARTITIONS_PER_TOPIC_MAX);
    out->internal = take_number(&c, 0, 1) != 0;
    out->keep = take_number(&c, 0, 1) != 0;
    out->resource = (enum config_resource)take_number(&c, 0, INT8_MAX);
    out->partition = (int32_t)take_number(&c, 0, INT32_MAX);
    out->offset = take_number(&c, 0, INT64_MAX);
    out->epoch = (int32_t)take_number(&c, 0, INT32_MAX);
    int n = (int)take_number(&c, 0, (int64_t)c.rest.n / 2);
    out->n_entries = out->kind == METADATA_ACCESS ? n : 0;
    out->entries = entries = arena_alloc(a, (size_t)out->n_entries * sizeof *entries);
    for (int i = 0; i < out->n_entries; i++) {
        entries[i].key = take_text(&c);
        entries[i].value = take_text(&c);
    }
    out->n_settings = n - out->n_entries;
    out->settings = settings = arena_alloc(a, (size_t)out->n_settings * sizeof *settings);
    for (int i = 0; i < out->n_settings; i++) {
        settings[i].name = take_text(&c);
        settings[i].value = take_text(&c);
        c.bad |= bytes_is_null(settings[i].name);
    }
    if (c.bad || c.rest.n > 0 || id.n != sizeof out->id.b)
        return err_set(e, LEAT_EPROTO, "malformed metadata command");
    memcpy(out->id.b, id.p, id.n);
    return 0;
}

// --- a snapshot as commands ---
struct listing {
    void (*each)(void *arg, struct bytes encoded);
    void *arg;
};

static void emit(const struct listing *l, struct metadata_command c)
{
    struct buf encoded = BUF_EMPTY;

    metadata_encode(&c, &encoded);
    l->each(l->arg, buf_bytes(&encoded));
    buf_deinit(&encoded);
}

static void emit_topic(const struct listing *l, const struct topic *t)
{
    emit(l, (struct metadata_command){.kind = METADATA_TOPIC_CREATE,
                                      .name = bytes_str(t->name),
                                      .id = t->id,
                                      .n_partitions = t->n_partitions,
                                      .internal = t->internal,
                                      .settings = t->settings,
                                      .n_settings = t->n_settings});
    for (int32_t i = 0; i < t->n_partitions; i++)
        if (t->partitions[i].start > 0)
            emit(l, (struct metadata_command){.kind = METADATA_PARTITION_START,
                                              .id = t->id,
                                              .partition = i,
                                              .offset = t->partitions[i].start});
}

static void emit_access(void *listing, struct access_entry entry)
{
    emit(listing,
         (struct metadata_command){.kind = METADATA_ACCESS, .entries = &entry, .n_entries = 1});
}

// Emits commands that rebuild the metadata. Omits deleted topics: each node removes its own files.
void metadata_as_commands(struct metadata *m, void (*each)(void *arg, struct bytes encoded),
                          void *arg)
{
    struct listing l = {each, arg};
    void *value;

    pthread_mutex_lock(&m->lock);
    emit(&l, (struct metadata_command){.kind = METADATA_LEADER_EPOCH, .epoch = m->leader_epoch});
    if (m->next_producer_id > 0)
        emit(&l, (struct metadata_command){.kind = METADATA_PRODUCER_IDS,
                                           .offset = m->next_producer_id});
    for (size_t i = 0; hashmap_next(&m->resources.by_key, &i, NULL, &value);) {
        const struct resource *r = value;

        emit(&l, (struct metadata_command){.kind = METADATA_SETTINGS,
                                           .resource = r->kind,
                                           .name = r->name,
                                           .settings = r->settings,
                                           .n_settings = r->n_settings});
    }
    for (size_t i = 0; hashmap_next(&m->by_id, &i, NULL, &value);)
        emit_topic(&l, value);
    for (enum access_kind kind = 0; kind < ACCESS_KINDS; kind++)
        authorizer_each(m->authorizer, kind, emit_access, &l);
    pthread_mutex_unlock(&m->lock);
}
