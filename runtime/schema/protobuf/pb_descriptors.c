// SPDX-License-Identifier: Apache-2.0
//
// Builds the descriptors of protobuf.h from files that libprotobuf has validated, and searches
// them. The first pass declares all messages and enums, and the second adds the fields.
#include <stdlib.h>

#include "runtime/base/buf.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/record/field_name_index.h"
#include "runtime/schema/protobuf/pb_descriptor_reader.h"
#include "runtime/schema/protobuf/pb_parser.h"

const char *const pb_type_names[PB_SINT64 + 1] = {
    NULL,      "double",   "float",    "int64",  "uint64",  "int32", "fixed64",
    "fixed32", "bool",     "string",   "group",  "message", "bytes", "uint32",
    "enum",    "sfixed32", "sfixed64", "sint32", "sint64",
};

enum { NAMES_FEW = 16 }; // so few names are searched faster than they are hashed

struct pb_names {
    const struct bytes *names;
    struct name_index index;
};

struct declared {
    struct pb_message *message;
    struct bytes raw;
};

struct builder {
    struct arena *arena;
    struct hashmap types; // messages and enums by full name
    struct buf declared;  // struct declared, by message id
    const struct pb_file *file;
};

static struct bytes copy_of(struct builder *b, struct bytes raw, uint32_t number)
{
    struct pb_raw text = pb_raw_get(raw, number);

    return arena_copy(b->arena, bytes_is_null(text.b) ? BYTES_LIT("") : text.b);
}

static const char *string_of(struct builder *b, struct bytes raw, uint32_t number)
{
    return (const char *)copy_of(b, raw, number).p;
}

static void *array_for(struct builder *b, struct bytes raw, uint32_t number, size_t size)
{
    return arena_zalloc(b->arena, (pb_raw_count(raw, number) + 1) * size);
}

static const char *declare(struct builder *b, const struct pb_message *parent, const char *name,
                           void *type)
{
    const char *scope = parent != NULL ? parent->full_name : b->file->package;
    const char *full = arena_printf(b->arena, "%s%s%s", scope, scope[0] != 0 ? "." : "", name);

    hashmap_put(&b->types, bytes_str(full), type);
    return full;
}

// Indexes `n` names that lie `stride` bytes apart. Of equal names, the first counts.
static const struct pb_names *index_names(struct builder *b, const struct bytes *first, size_t n,
                                          size_t stride)
{
    if (n <= NAMES_FEW)
        return NULL;

    struct pb_names *x = arena_alloc(b->arena, sizeof *x);
    struct bytes *names = arena_alloc(b->arena, n * sizeof *names);
    x->names = names;
    name_index_init(&x->index, n, b->arena);
    for (size_t i = 0; i < n; i++) {
        memcpy(&names[i], (const char *)first + i * stride, sizeof *names);

        uint32_t *slot = name_index_slot(&x->index, names, names[i]);
        if (*slot == 0)
            *slot = (uint32_t)i + 1;
    }
    return x;
}

// Returns where a search of the list should begin: at the name, or past the end if it is absent.
static size_t search_from(const struct pb_names *x, struct bytes name)
{
    return x != NULL ? (size_t)*name_index_slot(&x->index, x->names, name) - 1 : 0;
}

// --- the first pass ---

static int compare_enum_values(const void *a, const void *b)
{
    const struct pb_enum_value *const *x = a, *const *y = b;

    if ((*x)->number != (*y)->number)
        return (*x)->number < (*y)->number ? -1 : 1;
    return (*x > *y) - (*x < *y);
}

static void index_values(struct builder *b, struct pb_enum *en)
{
    const struct pb_enum_value **sorted = arena_alloc(b->arena, en->n_values * sizeof(void *));

    for (size_t i = 0; i < en->n_values; i++)
        sorted[i] = &en->values[i];
    qsort(sorted, en->n_values, sizeof(void *), compare_enum_values);
    en->by_number = sorted;
    en->by_name = index_names(b, &en->values->name, en->n_values, sizeof *en->values);
}

static const struct pb_enum *declare_enums(struct builder *b, struct bytes raw,
                                           const struct pb_message *parent, size_t *n)
{
    uint32_t number = parent != NULL ? D_MESSAGE_ENUM : D_FILE_ENUM;
    struct pb_enum *all = array_for(b, raw, number, sizeof *all);

    for (struct pb_raw each, v; pb_raw_next(&raw, number, &each);) {
        struct pb_enum_value *values = array_for(b, each.b, D_ENUM_VALUE, sizeof *values);
        struct pb_enum *en = &all[(*n)++];

        en->name = string_of(b, each.b, D_NAME);
        en->full_name = declare(b, parent, en->name, en);
        en->closed = !b->file->proto3;
        en->values = values;
        while (pb_raw_next(&each.b, D_ENUM_VALUE, &v))
            values[en->n_values++] = (struct pb_enum_value){
                copy_of(b, v.b, D_NAME), (int32_t)pb_raw_get(v.b, D_VALUE_NUMBER).n};
        index_values(b, en);
    }
    return all;
}

static const struct pb_message *declare_messages(struct builder *b, struct bytes raw,
                                                 const struct pb_message *parent, size_t *n)
{
    uint32_t number = parent != NULL ? D_MESSAGE_NESTED : D_FILE_MESSAGE;
    struct pb_message *all = array_for(b, raw, number, sizeof *all);
    size_t depth = parent != NULL ? parent->n_path : 0;

    for (struct pb_raw each; pb_raw_next(&raw, number, &each); ++*n) {
        uint32_t *path = arena_alloc(b->arena, (depth + 1) * sizeof *path);
        struct bytes options = pb_raw_get(each.b, D_MESSAGE_OPTIONS).b;
        struct pb_message *m = &all[*n];

        if (parent != NULL)
            memcpy(path, parent->path, depth * sizeof *path);
        path[depth] = (uint32_t)*n;
        *m = (struct pb_message){.name = string_of(b, each.b, D_NAME),
                                 .file = b->file,
                                 .parent = parent,
                                 .id = (uint32_t)(b->declared.n / sizeof(struct declared)),
                                 .path = path,
                                 .n_path = depth + 1,
                                 .map_entry = pb_raw_get(options, D_OPTIONS_MAP_ENTRY).n != 0};
        m->full_name = declare(b, parent, m->name, m);
        buf_append(&b->declared, &(struct declared){m, each.b}, sizeof(struct declared));
        m->nested = declare_messages(b, each.b, m, &m->n_nested);
        m->enums = declare_enums(b, each.b, m, &m->n_enums);
    }
    return all;
}

// --- the second pass ---

// Reverses the C escapes that a descriptor uses for the default of a bytes field.
static struct bytes unescape(struct bytes text, struct arena *a)
{
    uint8_t *out = arena_zalloc(a, text.n + 1);
    size_t n = 0;

    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];

        if (c == '\\' && i + 3 < text.n && text.p[i + 1] >= '0' && text.p[i + 1] <= '3') {
            c = (uint8_t)((text.p[i + 1] & 7) << 6 | (text.p[i + 2] & 7) << 3 |
                          (text.p[i + 3] & 7));
            i += 3;
        } else if (c == '\\' && i + 1 < text.n) {
            c = text.p[++i];
            c = c == 'n' ? '\n' : c == 'r' ? '\r' : c == 't' ? '\t' : c;
        }
        out[n++] = c;
    }
    return bytes_of(out, n);
}

static struct pb_default default_of(struct builder *b, const struct pb_field *f, struct bytes raw)
{
    struct pb_default d = {.declared = pb_raw_get(raw, D_FIELD_DEFAULT).present,
                           .text = BYTES_LIT("")};
    struct bytes text = d.declared ? copy_of(b, raw, D_FIELD_DEFAULT) : d.text;
    const char *digits = (const char *)text.p;

    if (f->type == PB_ENUM) {
        const struct pb_enum_value *v = pb_enum_named(f->enumeration, text);

        v = v != NULL ? v : &f->enumeration->values[0];
        d.integer = v->number;
        d.text = v->name;
    } else if (f->type == PB_STRING || f->type == PB_BYTES) {
        d.text = f->type == PB_BYTES && d.declared ? unescape(text, b->arena) : text;
    } else if (f->type == PB_DOUBLE || f->type == PB_FLOAT) {
        d.real = f->type == PB_FLOAT ? strtof(digits, NULL) : strtod(digits, NULL);
    } else if (f->type == PB_BOOL) {
        d.integer = bytes_eq_str(text, "true");
    } else {
        d.integer = (int64_t)strtoull(digits, NULL, 10);
    }
    return d;
}

static void read_meta(struct builder *b, struct bytes meta, struct pb_field *f)
{
    enum { DOC = 1, PARAM = 2, KEY = 1, VALUE = 2 };

    if (meta.n == 0)
        return;

    struct pb_param *params = array_for(b, meta, PARAM, sizeof *params);
    if (pb_raw_get(meta, DOC).present)
        f->doc = copy_of(b, meta, DOC);
    for (struct pb_raw each; pb_raw_next(&meta, PARAM, &each);)
        params[f->n_params++] =
            (struct pb_param){copy_of(b, each.b, KEY), copy_of(b, each.b, VALUE)};
    f->params = params;
}

static void read_field(struct builder *b, const struct pb_message *m, struct bytes raw,
                       struct pb_field *f)
{
    struct bytes options = pb_raw_get(raw, D_FIELD_OPTIONS).b;
    struct bytes type_name = pb_raw_get(raw, D_FIELD_TYPE_NAME).b;
    struct pb_raw oneof = pb_raw_get(raw, D_FIELD_ONEOF);
    struct pb_raw packed = pb_raw_get(options, D_OPTIONS_PACKED);
    uint64_t label = pb_raw_get(raw, D_FIELD_LABEL).n;
    void *named =
        type_name.n > 0 ? hashmap_get(&b->types, bytes_of(type_name.p + 1, type_name.n - 1)) : NULL;

    f->name = copy_of(b, raw, D_NAME);
    f->json_name = copy_of(b, raw, D_FIELD_JSON_NAME);
    f->number = (uint32_t)pb_raw_get(raw, D_FIELD_NUMBER).n;
    f->type = (enum pb_type)pb_raw_get(raw, D_FIELD_TYPE).n;
    f->repeated = label == D_LABEL_REPEATED;
    f->required = label == D_LABEL_REQUIRED;
    ASSERT((named != NULL) == (f->type == PB_ENUM || f->type == PB_MESSAGE || f->type == PB_GROUP));
    if (f->type == PB_ENUM)
        f->enumeration = named;
    else
        f->message = named;
    f->map = f->repeated && f->message != NULL && f->message->map_entry;
    f->has_presence = !f->repeated && (!m->file->proto3 || f->message != NULL || oneof.present);
    f->packed = f->repeated && f->message == NULL && f->type != PB_STRING && f->type != PB_BYTES &&
                (packed.present ? packed.n != 0 : m->file->proto3);
    if (oneof.present && oneof.n < m->n_oneofs)
        f->oneof = &m->oneofs[oneof.n];
    f->fallback = default_of(b, f, raw);
    read_meta(b, pb_raw_get(options, D_OPTIONS_CONFLUENT_META).b, f);
}

static int compare_numbers(const void *a, const void *b)
{
    const struct pb_field *const *x = a, *const *y = b;

    return ((*x)->number > (*y)->number) - ((*x)->number < (*y)->number);
}

static void read_fields(struct builder *b, struct pb_message *m, struct bytes raw)
{
    struct pb_field *fields = array_for(b, raw, D_MESSAGE_FIELD, sizeof *fields);
    const struct pb_field **sorted = array_for(b, raw, D_MESSAGE_FIELD, sizeof(void *));
    struct bytes *names = array_for(b, raw, D_MESSAGE_FIELD, sizeof *names);
    struct pb_oneof *oneofs = array_for(b, raw, D_MESSAGE_ONEOF, sizeof *oneofs);
    struct pb_raw each;

    for (struct bytes rest = raw; pb_raw_next(&rest, D_MESSAGE_ONEOF, &each);)
        oneofs[m->n_oneofs++].name = copy_of(b, each.b, D_NAME);
    // Each proto3 `optional` has a synthetic oneof, and those come last.
    for (struct bytes rest = raw; pb_raw_next(&rest, D_MESSAGE_FIELD, &each);)
        if (pb_raw_get(each.b, D_FIELD_PROTO3_OPTIONAL).n != 0 && m->n_oneofs > 0)
            m->n_oneofs--;
    m->oneofs = oneofs;
    for (; pb_raw_next(&raw, D_MESSAGE_FIELD, &each); m->n_fields++) {
        fields[m->n_fields].index = (uint32_t)m->n_fields;
        read_field(b, m, each.b, &fields[m->n_fields]);
        names[m->n_fields] = fields[m->n_fields].name;
        sorted[m->n_fields] = &fields[m->n_fields];
    }
    qsort(sorted, m->n_fields, sizeof(void *), compare_numbers);
    m->fields = fields;
    m->field_names = names;
    m->by_number = sorted;
    m->by_name = index_names(b, &fields->name, m->n_fields, sizeof *fields);
    m->by_json_name = index_names(b, &fields->json_name, m->n_fields, sizeof *fields);
}

// --- well-known types ---

#define GOOGLE "google.protobuf."

// The fields are numbered from 1. Each is a type, after "*" if it is repeated.
static const struct {
    const char *name, *fields;
    enum pb_well_known tag;
} well_known[] = {
    {GOOGLE "Timestamp", "int64 int32 ", PB_TIMESTAMP},
    {GOOGLE "Duration", "int64 int32 ", PB_DURATION},
    {GOOGLE "DoubleValue", "double ", PB_WRAPPER},
    {GOOGLE "FloatValue", "float ", PB_WRAPPER},
    {GOOGLE "Int64Value", "int64 ", PB_WRAPPER},
    {GOOGLE "UInt64Value", "uint64 ", PB_WRAPPER},
    {GOOGLE "Int32Value", "int32 ", PB_WRAPPER},
    {GOOGLE "UInt32Value", "uint32 ", PB_WRAPPER},
    {GOOGLE "BoolValue", "bool ", PB_WRAPPER},
    {GOOGLE "StringValue", "string ", PB_WRAPPER},
    {GOOGLE "BytesValue", "bytes ", PB_WRAPPER},
    {GOOGLE "Struct", "*map<string, " GOOGLE "Value> ", PB_STRUCT},
    {GOOGLE "Value", GOOGLE "NullValue double string bool " GOOGLE "Struct " GOOGLE "ListValue ",
     PB_VALUE},
    {GOOGLE "ListValue", "*" GOOGLE "Value ", PB_LIST_VALUE},
    {GOOGLE "Any", "string bytes ", PB_ANY},
    {GOOGLE "FieldMask", "*string ", PB_FIELD_MASK},
    {GOOGLE "Empty", "", PB_EMPTY},
    {"google.type.Date", "int32 int32 int32 ", PB_DATE},
    {"google.type.TimeOfDay", "int32 int32 int32 int32 ", PB_TIME_OF_DAY},
    {"confluent.type.Decimal", "bytes uint32 int32 ", PB_DECIMAL},
};

static bool has_fields(const struct pb_message *m, const char *expected, struct arena *a)
{
    struct buf text = BUF_EMPTY;

    for (size_t i = 0; i < m->n_fields; i++)
        buf_printf(&text, "%s%s%s ", m->fields[i].number != i + 1 ? "?" : "",
                   m->fields[i].repeated ? "*" : "", pb_type_text(&m->fields[i], a));

    bool same = bytes_eq_str(buf_bytes(&text), expected);
    buf_deinit(&text);
    return same;
}

static void tag_well_known(struct builder *b)
{
    struct pb_message *json[3];
    size_t n_json = 0;

    for (size_t i = 0; i < ARRAY_LEN(well_known); i++) {
        struct declared *all = (struct declared *)b->declared.p;
        const void *named = hashmap_get(&b->types, bytes_str(well_known[i].name));

        // The name may also be that of an enum.
        for (size_t k = 0; named != NULL && k < b->declared.n / sizeof *all; k++) {
            struct pb_message *m = all[k].message;

            if (m != named || !has_fields(m, well_known[i].fields, b->arena))
                continue;
            m->well_known = well_known[i].tag;
            if (m->well_known >= PB_STRUCT && m->well_known <= PB_LIST_VALUE)
                json[n_json++] = m;
        }
    }
    // Struct, Value and ListValue refer to each other, so they are standard only together.
    for (size_t i = 0; n_json < ARRAY_LEN(json) && i < n_json; i++)
        json[i]->well_known = PB_PLAIN;
}

void pb_descriptors_build(const struct pb_compiled *c, struct arena *a, struct pb_schema *s)
{
    struct pb_file *files = arena_zalloc(a, c->n_linked * sizeof *files);
    struct builder b = {.arena = a};

    hashmap_init(&b.types, random_entropy_u64());
    for (size_t i = 0; i < c->n_linked; i++) {
        struct pb_file *f = &files[i];

        b.file = f;
        f->descriptor = c->linked[i];
        f->name = string_of(&b, f->descriptor, D_NAME);
        f->package = string_of(&b, f->descriptor, D_FILE_PACKAGE);
        f->proto3 = bytes_eq_str(pb_raw_get(f->descriptor, D_FILE_SYNTAX).b, "proto3");
        f->messages = declare_messages(&b, f->descriptor, NULL, &f->n_messages);
        f->enums = declare_enums(&b, f->descriptor, NULL, &f->n_enums);
    }
    s->files = files;
    s->n_files = c->n_linked;
    s->file = b.file;
    s->n_messages = b.declared.n / sizeof(struct declared);

    const struct pb_message **messages = arena_alloc(a, (s->n_messages + 1) * sizeof(void *));
    struct bytes *names = arena_alloc(a, (s->n_messages + 1) * sizeof *names);
    for (size_t i = 0; i < s->n_messages; i++) {
        const struct declared *d = (const struct declared *)b.declared.p + i;

        read_fields(&b, d->message, d->raw);
        messages[i] = d->message;
        names[i] = bytes_str(d->message->full_name);
    }
    s->messages = messages;
    s->by_full_name = index_names(&b, names, s->n_messages, sizeof *names);
    tag_well_known(&b);
    hashmap_deinit(&b.types);
    buf_deinit(&b.declared);
}

// --- searching ---

const struct pb_field *pb_field_numbered(const struct pb_message *m, uint32_t number)
{
    size_t low = 0, high = m->n_fields;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (m->by_number[middle]->number == number)
            return m->by_number[middle];
        if (m->by_number[middle]->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

const struct pb_field *pb_field_named(const struct pb_message *m, struct bytes name)
{
    for (size_t i = search_from(m->by_name, name); i < m->n_fields; i++)
        if (bytes_eq_short(m->fields[i].name, name))
            return &m->fields[i];
    return NULL;
}

const struct pb_field *pb_field_json_named(const struct pb_message *m, struct bytes name)
{
    for (size_t i = search_from(m->by_json_name, name); i < m->n_fields; i++)
        if (bytes_eq_short(m->fields[i].json_name, name))
            return &m->fields[i];
    return NULL;
}

const struct pb_message *pb_message_full_named(const struct pb_schema *s, struct bytes name)
{
    for (size_t i = search_from(s->by_full_name, name); i < s->n_messages; i++)
        if (bytes_eq_str(name, s->messages[i]->full_name))
            return s->messages[i]->map_entry ? NULL : s->messages[i];
    return NULL;
}

const struct pb_enum_value *pb_enum_numbered(const struct pb_enum *en, int32_t number)
{
    size_t low = 0, high = en->n_values;

    // Of several names for one number, finds the first.
    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (en->by_number[middle]->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low < en->n_values && en->by_number[low]->number == number ? en->by_number[low] : NULL;
}

const struct pb_enum_value *pb_enum_named(const struct pb_enum *en, struct bytes name)
{
    for (size_t i = search_from(en->by_name, name); i < en->n_values; i++)
        if (bytes_eq_short(en->values[i].name, name))
            return &en->values[i];
    return NULL;
}

const struct pb_message *pb_message_at(const struct pb_file *f, const uint32_t *path, size_t n)
{
    size_t first = n > 0 ? path[0] : 0;
    const struct pb_message *m = first < f->n_messages ? &f->messages[first] : NULL;

    for (size_t i = 1; i < n && m != NULL; i++)
        m = path[i] < m->n_nested ? &m->nested[path[i]] : NULL;
    return m != NULL && !m->map_entry ? m : NULL;
}

const struct pb_message *pb_message_named(const struct pb_schema *s, const char *name)
{
    const struct pb_message *found = pb_message_full_named(s, bytes_str(name + (name[0] == '.')));

    for (size_t i = 0; found == NULL && i < s->n_messages; i++) {
        const struct pb_message *m = s->messages[i];

        if (!m->map_entry && m->file == s->file && strcmp(pb_local_name(m), name) == 0)
            found = m;
    }
    return found;
}
