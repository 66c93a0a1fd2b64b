// SPDX-License-Identifier: Apache-2.0
//
// Prints a file as canonical .proto text, in the layout of Confluent's registry: without comments,
// and with the declarations of each kind together. The normalized form also sorts imports, options,
// fields and enum values, qualifies type names, and spells every map as `map<K, V>`. Messages are
// never sorted, because records refer to them by position.
//
// Normalizing sorts imports, options, fields and enum values, and qualifies type names. Messages
// keep their order, because a record names its message by position. A FileDescriptorProto in base64
// is stored as text, and matches a registered text if the normalized forms and message positions
// are equal. The text is not always identical to Confluent's, so GUIDs can differ.
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "runtime/record/field_name_index.h"
#include "runtime/schema/protobuf/pb_descriptor_reader.h"
#include "runtime/schema/protobuf/pb_parser.h"

enum { FIELD_NUMBER_MAX = (1 << 29) - 1 };

// A declaration, as written and as linked. Lists are sorted by `rank`, `name` and `position`.
struct node {
    struct bytes source, linked;
    int64_t rank;
    struct bytes name;
    size_t position;
    bool implied; // a message that is printed as part of a map or group field
};

struct nodes {
    struct node *at;
    size_t n;
    struct bytes *names; // of a list of messages: their full names, which `index` finds
    struct name_index index;
};

struct printer {
    struct arena arena;
    struct buf *out;
    bool normalized, binary, proto3;
    int depth;
};

static void put_message_body(struct printer *p, const struct node *m);

static struct nodes children(struct printer *p, const struct node *of, uint32_t number)
{
    struct bytes source = of->source, linked = of->linked;
    struct nodes list = {
        .at = arena_alloc(&p->arena, (pb_raw_count(source, number) + 1) * sizeof *list.at)};

    for (struct pb_raw s, l; pb_raw_next(&source, number, &s); list.n++) {
        pb_raw_next(&linked, number, &l);
        list.at[list.n] =
            (struct node){.source = s.b, .linked = l.b, .rank = (int64_t)s.n, .position = list.n};
    }
    return list;
}

static struct pb_raw get(const struct node *n, uint32_t number)
{
    return pb_raw_get(n->source, number);
}

static struct bytes type_name(const struct printer *p, const struct node *n, uint32_t number)
{
    return pb_raw_get(p->normalized ? n->linked : n->source, number).b;
}

static int compare_nodes(const void *a, const void *b)
{
    const struct node *x = a, *y = b;
    int by_name = bytes_cmp(x->name, y->name);

    if (x->rank != y->rank)
        return x->rank < y->rank ? -1 : 1;
    return by_name != 0 ? by_name : (x->position > y->position) - (x->position < y->position);
}

static void normalize(const struct printer *p, struct nodes list)
{
    if (p->normalized)
        qsort(list.at, list.n, sizeof *list.at, compare_nodes);
}

static void normalize_by(const struct printer *p, struct nodes list, uint32_t number)
{
    for (size_t i = 0; i < list.n; i++)
        list.at[i].rank = (int32_t)get(&list.at[i], number).n;
    normalize(p, list);
}

// --- layout ---

static void start_line(struct printer *p, const char *text)
{
    buf_printf(p->out, "%*s%s", 2 * p->depth, "", text);
}

// Separates the next group of declarations from what precedes it.
static void start_section(struct printer *p)
{
    struct buf *out = p->out;

    if (out->n >= 2 && out->p[out->n - 1] == '\n' && strchr("\n{", out->p[out->n - 2]) == NULL)
        buf_append_byte(out, '\n');
}

static void open_block(struct printer *p, const char *keyword, struct bytes name)
{
    start_line(p, keyword);
    buf_printf(p->out, " %.*s {\n", BYTES_FMT(name));
    p->depth++;
}

static void close_block(struct printer *p)
{
    p->depth--;
    if (p->out->p[p->out->n - 2] == '{') {
        p->out->n--;
        buf_append_str(p->out, "}\n");
    } else {
        start_line(p, "}\n");
    }
}

static void put_string(struct printer *p, struct bytes s)
{
    bool utf8 = bytes_is_utf8(s);

    buf_append_byte(p->out, '"');
    for (size_t i = 0; i < s.n; i++) {
        uint8_t c = s.p[i];

        if (c == '"' || c == '\\' || c == '\n')
            buf_printf(p->out, "\\%c", c == '\n' ? 'n' : c);
        else if (c < ' ' || c == 0x7f || (c > 0x7f && !utf8))
            buf_printf(p->out, "\\%03o", c);
        else
            buf_append_byte(p->out, c);
    }
    buf_append_byte(p->out, '"');
}

// --- options ---

// The parser has joined the tokens with blanks. Removes those around signs and punctuation.
static void put_aggregate(struct printer *p, struct bytes text)
{
    uint8_t quote = 0;

    buf_append_str(p->out, "{ ");
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        bool inner_blank = quote == 0 && c == ' ' && i > 0 && i + 1 < text.n;

        if (inner_blank && (strchr(":,;]", text.p[i + 1]) || strchr("-[", text.p[i - 1])))
            continue;
        buf_append_byte(p->out, c);
        if (quote != 0 && c == '\\' && i + 1 < text.n)
            buf_append_byte(p->out, text.p[++i]);
        else if (c == quote || (quote == 0 && (c == '"' || c == '\'')))
            quote ^= c;
    }
    buf_append_str(p->out, text.n > 0 ? " }" : "}");
}

// Prints the fewest digits that are read back as the same number, and not as an integer.
static void put_double(struct printer *p, uint64_t bits)
{
    const char *text = "";
    double d;

    memcpy(&d, &bits, sizeof d);
    for (int digits = 15; digits <= 17 && (digits == 15 || strtod(text, NULL) != d); digits++)
        text = arena_printf(&p->arena, "%.*g", digits, d);
    if (isinf(d))
        text = d < 0 ? "-1e999" : "1e999";
    buf_printf(p->out, "%s%s", text, strpbrk(text, ".en") == NULL ? ".0" : "");
}

static void put_option(struct printer *p, const struct node *o)
{
    buf_printf(p->out, "%.*s = ", BYTES_FMT(o->name));
    if (get(o, D_OPTION_POSITIVE).present)
        buf_printf(p->out, "%" PRIu64, get(o, D_OPTION_POSITIVE).n);
    else if (get(o, D_OPTION_NEGATIVE).present)
        buf_printf(p->out, "%" PRId64, (int64_t)get(o, D_OPTION_NEGATIVE).n);
    else if (get(o, D_OPTION_DOUBLE).present)
        put_double(p, get(o, D_OPTION_DOUBLE).n);
    else if (get(o, D_OPTION_STRING).present)
        put_string(p, get(o, D_OPTION_STRING).b);
    else if (get(o, D_OPTION_AGGREGATE).present)
        put_aggregate(p, get(o, D_OPTION_AGGREGATE).b);
    else
        buf_append_bytes(p->out, get(o, D_OPTION_IDENTIFIER).b);
}

static struct nodes options_of(struct printer *p, const struct node *of, uint32_t number)
{
    enum { PART_NAME = 1, PART_IS_EXTENSION = 2 };
    struct nodes list =
        children(p, &(struct node){.source = get(of, number).b}, D_OPTIONS_UNINTERPRETED);

    for (size_t i = 0; i < list.n; i++) {
        struct bytes rest = list.at[i].source;
        struct buf name = BUF_EMPTY;

        for (struct pb_raw part; pb_raw_next(&rest, D_OPTION_NAME_PART, &part);) {
            bool custom = pb_raw_get(part.b, PART_IS_EXTENSION).n != 0;

            buf_printf(&name, "%s%s%.*s%s", name.n > 0 ? "." : "", custom ? "(" : "",
                       BYTES_FMT(pb_raw_get(part.b, PART_NAME).b), custom ? ")" : "");
        }
        list.at[i].name = arena_move(&p->arena, &name);
    }
    normalize(p, list);
    return list;
}

static void put_option_lines(struct printer *p, const struct node *of, uint32_t number)
{
    struct nodes list = options_of(p, of, number);

    for (size_t i = 0; i < list.n; i++) {
        if (i == 0)
            start_section(p);
        start_line(p, "option ");
        put_option(p, &list.at[i]);
        buf_append_str(p->out, ";\n");
    }
}

static void start_bracketed(struct printer *p, size_t *n, const char *text)
{
    buf_printf(p->out, "%s%s", (*n)++ == 0 ? " [" : ", ", text);
}

// Prints options in brackets, of which `n` have been printed already.
static void put_bracketed(struct printer *p, const struct node *of, uint32_t number, size_t n)
{
    struct nodes list = options_of(p, of, number);

    for (size_t i = 0; i < list.n; i++) {
        start_bracketed(p, &n, "");
        put_option(p, &list.at[i]);
    }
    buf_append_str(p->out, n > 0 ? "]" : "");
}

// --- fields ---

static bool is_default_json_name(struct bytes name, struct bytes json)
{
    size_t n = 0;

    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.p[i];

        if (i > 0 && name.p[i - 1] == '_' && c >= 'a' && c <= 'z')
            c -= 'a' - 'A';
        if (c != '_' && (n == json.n || json.p[n++] != c))
            return false;
    }
    return n == json.n;
}

static void put_field_options(struct printer *p, const struct node *f)
{
    struct pb_raw fallback = get(f, D_FIELD_DEFAULT), json = get(f, D_FIELD_JSON_NAME);
    uint64_t type = pb_raw_get(f->linked, D_FIELD_TYPE).n;
    size_t n = 0;

    if (fallback.present) {
        struct bytes linked = pb_raw_get(f->linked, D_FIELD_DEFAULT).b;

        start_bracketed(p, &n, "default = ");
        if (type == PB_STRING)
            put_string(p, linked);
        else // the default of a bytes field is escaped already
            buf_printf(p->out, type == PB_BYTES ? "\"%.*s\"" : "%.*s", BYTES_FMT(linked));
    }
    // Some compilers store the default JSON name in every field.
    if (json.present &&
        !((p->normalized || p->binary) && is_default_json_name(get(f, D_NAME).b, json.b))) {
        start_bracketed(p, &n, "json_name = ");
        put_string(p, json.b);
    }
    put_bracketed(p, f, D_FIELD_OPTIONS, n);
}

static void put_type(struct printer *p, const struct node *f)
{
    if (get(f, D_FIELD_TYPE_NAME).present)
        buf_append_bytes(p->out, type_name(p, f, D_FIELD_TYPE_NAME));
    else
        buf_append_str(p->out, pb_type_names[pb_raw_get(f->linked, D_FIELD_TYPE).n]);
}

// Returns the messages of a scope, whose full name is `scope`, with their full names as `name`.
static struct nodes messages_of(struct printer *p, const struct node *of, uint32_t number,
                                struct bytes scope)
{
    struct nodes list = children(p, of, number);
    bool trailing = true; // only map entries follow

    list.names = arena_alloc(&p->arena, (list.n + 1) * sizeof *list.names);
    name_index_init(&list.index, list.n, &p->arena);
    // The serializer that sent a descriptor counts its map entries in the message indexes. An entry
    // therefore becomes `map<K, V>`, which all clients can parse, only if no index changes.
    for (size_t i = list.n; i-- > 0;) {
        struct node *m = &list.at[i];
        bool as_map = p->normalized || (p->binary && trailing);
        struct bytes options = pb_raw_get(as_map ? m->linked : m->source, D_MESSAGE_OPTIONS).b;

        m->name = bytes_str(
            arena_printf(&p->arena, "%.*s.%.*s", BYTES_FMT(scope), BYTES_FMT(get(m, D_NAME).b)));
        list.names[i] = m->name;
        *name_index_slot(&list.index, list.names, m->name) = (uint32_t)i + 1;
        m->implied = pb_raw_get(options, D_OPTIONS_MAP_ENTRY).n != 0;
        trailing = trailing && m->implied;
    }
    return list;
}

static struct node *message_of(const struct node *f, struct nodes messages)
{
    struct bytes name = pb_raw_get(f->linked, D_FIELD_TYPE_NAME).b;
    uint32_t at = name.n > 0 ? *name_index_slot(&messages.index, messages.names, name) : 0;

    return at != 0 ? &messages.at[at - 1] : NULL;
}

static bool is_group(const struct node *f)
{
    return pb_raw_get(f->linked, D_FIELD_TYPE).n == PB_GROUP;
}

static void mark_groups(struct nodes fields, struct nodes messages)
{
    for (size_t i = 0; i < fields.n; i++) {
        struct node *m = is_group(&fields.at[i]) ? message_of(&fields.at[i], messages) : NULL;

        if (m != NULL)
            m->implied = true;
    }
}

// Returns the index of the field's oneof, or -1.
static int64_t oneof_of(const struct node *f)
{
    struct pb_raw oneof = get(f, D_FIELD_ONEOF);

    return oneof.present && get(f, D_FIELD_PROTO3_OPTIONAL).n == 0 ? (int64_t)oneof.n : -1;
}

static const char *label_of(const struct printer *p, const struct node *f)
{
    uint64_t label = get(f, D_FIELD_LABEL).n;

    if (label == D_LABEL_REPEATED || label == D_LABEL_REQUIRED)
        return label == D_LABEL_REPEATED ? "repeated " : "required ";
    return get(f, D_FIELD_PROTO3_OPTIONAL).n != 0 || (!p->proto3 && oneof_of(f) < 0) ? "optional "
                                                                                     : "";
}

static void put_field(struct printer *p, const struct node *f, struct nodes messages)
{
    struct node *m = message_of(f, messages);
    bool group = m != NULL && is_group(f);
    struct nodes entry = {0};

    if (m != NULL && m->implied && !group)
        entry = children(p, m, D_MESSAGE_FIELD);
    if (entry.n == 2) {
        start_line(p, "map<");
        put_type(p, &entry.at[0]);
        buf_append_str(p->out, ", ");
        put_type(p, &entry.at[1]);
        buf_append_str(p->out, ">");
    } else {
        start_line(p, label_of(p, f));
        if (is_group(f))
            buf_append_str(p->out, "group");
        else
            put_type(p, f);
    }
    buf_printf(p->out, " %.*s = %" PRIu64, BYTES_FMT(get(group ? m : f, D_NAME).b),
               get(f, D_FIELD_NUMBER).n);
    put_field_options(p, f);
    buf_append_str(p->out, group ? " {\n" : ";\n");
    // A hostile descriptor could use one message for many groups, at every level.
    if (group && m->rank++ == 0) {
        p->depth++;
        put_message_body(p, m);
        close_block(p);
    }
}

static void put_fields(struct printer *p, const struct node *m, struct nodes messages)
{
    struct nodes fields = children(p, m, D_MESSAGE_FIELD), oneofs = children(p, m, D_MESSAGE_ONEOF);
    size_t i = 0;

    mark_groups(fields, messages);
    normalize_by(p, fields, D_FIELD_NUMBER);
    // Plain fields come first. Each oneof then follows in the order of its first field.
    for (size_t k = 0; k < fields.n; k++) {
        int64_t oneof = oneof_of(&fields.at[k]);

        if (oneof >= 0 && oneofs.at[oneof].rank == 0)
            oneofs.at[oneof].rank = (int64_t)k + 1;
        fields.at[k].rank = oneof >= 0 ? oneofs.at[oneof].rank : 0;
        fields.at[k].position = k;
    }
    qsort(fields.at, fields.n, sizeof *fields.at, compare_nodes);
    while (i < fields.n) {
        int64_t oneof = oneof_of(&fields.at[i]), rank = fields.at[i].rank;

        if (i == 0 || fields.at[i - 1].rank == 0)
            start_section(p);
        if (oneof >= 0) {
            open_block(p, "oneof", get(&oneofs.at[oneof], D_NAME).b);
            put_option_lines(p, &oneofs.at[oneof], D_ONEOF_OPTIONS);
        }
        for (; i < fields.n && fields.at[i].rank == rank; i++)
            put_field(p, &fields.at[i], messages);
        if (oneof >= 0)
            close_block(p);
    }
}

static void put_extensions(struct printer *p, struct nodes fields, struct nodes messages)
{
    for (size_t i = 0; i < fields.n;) {
        struct bytes extended = type_name(p, &fields.at[i], D_FIELD_EXTENDEE);

        if (i == 0)
            start_section(p);
        open_block(p, "extend", extended);
        while (i < fields.n && bytes_eq(type_name(p, &fields.at[i], D_FIELD_EXTENDEE), extended))
            put_field(p, &fields.at[i++], messages);
        close_block(p);
    }
}

// --- messages, enums and services ---

// A message's range excludes its end, and an enum's includes it.
static void put_range(struct printer *p, const struct node *range, bool of_enum)
{
    int64_t first = (int32_t)get(range, D_RANGE_START).n;
    int64_t last = (int64_t)(int32_t)get(range, D_RANGE_END).n - !of_enum;

    buf_printf(p->out, "%" PRId64, first);
    if (last != first && last == (of_enum ? INT32_MAX : FIELD_NUMBER_MAX))
        buf_append_str(p->out, " to max");
    else if (last != first)
        buf_printf(p->out, " to %" PRId64, last);
}

static void put_reserved(struct printer *p, const struct node *of, uint32_t number)
{
    struct nodes ranges = children(p, of, number), names = children(p, of, number + 1);

    normalize_by(p, ranges, D_RANGE_START);
    for (size_t i = 0; i < ranges.n; i++) {
        if (i == 0)
            start_line(p, "reserved ");
        put_range(p, &ranges.at[i], number == D_ENUM_RESERVED_RANGE);
        buf_append_str(p->out, i + 1 < ranges.n ? ", " : ";\n");
    }
    for (size_t i = 0; i < names.n; i++)
        names.at[i].name = names.at[i].source;
    normalize(p, names);
    for (size_t i = 0; i < names.n; i++) {
        if (i == 0)
            start_line(p, "reserved ");
        put_string(p, names.at[i].name);
        buf_append_str(p->out, i + 1 < names.n ? ", " : ";\n");
    }
}

static void put_enum(struct printer *p, const struct node *en)
{
    struct nodes values = children(p, en, D_ENUM_VALUE);

    open_block(p, "enum", get(en, D_NAME).b);
    put_reserved(p, en, D_ENUM_RESERVED_RANGE);
    put_option_lines(p, en, D_ENUM_OPTIONS);
    // The first value is the default, so it keeps its place.
    normalize_by(p, (struct nodes){.at = values.at + 1, .n = values.n - 1}, D_VALUE_NUMBER);
    for (size_t i = 0; i < values.n; i++) {
        start_line(p, "");
        buf_printf(p->out, "%.*s = %d", BYTES_FMT(get(&values.at[i], D_NAME).b),
                   (int32_t)get(&values.at[i], D_VALUE_NUMBER).n);
        put_bracketed(p, &values.at[i], D_VALUE_OPTIONS, 0);
        buf_append_str(p->out, ";\n");
    }
    close_block(p);
}

static void put_types(struct printer *p, struct nodes messages, struct nodes enums)
{
    size_t n = 0;

    for (size_t i = 0; i < messages.n; i++) {
        if (messages.at[i].implied)
            continue;
        if (n++ == 0)
            start_section(p);
        open_block(p, "message", get(&messages.at[i], D_NAME).b);
        put_message_body(p, &messages.at[i]);
        close_block(p);
    }
    for (size_t i = 0; i < enums.n; i++) {
        if (n++ == 0)
            start_section(p);
        put_enum(p, &enums.at[i]);
    }
}

static void put_message_body(struct printer *p, const struct node *m)
{
    struct nodes messages = messages_of(p, m, D_MESSAGE_NESTED, m->name);
    struct nodes ranges = children(p, m, D_MESSAGE_EXTENSION_RANGE);
    struct nodes extensions = children(p, m, D_MESSAGE_EXTENSION);

    put_reserved(p, m, D_MESSAGE_RESERVED_RANGE);
    put_option_lines(p, m, D_MESSAGE_OPTIONS);
    put_fields(p, m, messages);
    normalize_by(p, ranges, D_RANGE_START);
    for (size_t i = 0; i < ranges.n; i++) {
        if (i == 0)
            start_section(p);
        start_line(p, "extensions ");
        put_range(p, &ranges.at[i], false);
        put_bracketed(p, &ranges.at[i], D_RANGE_OPTIONS, 0);
        buf_append_str(p->out, ";\n");
    }
    mark_groups(extensions, messages);
    put_types(p, messages, children(p, m, D_MESSAGE_ENUM));
    put_extensions(p, extensions, messages);
}

static void put_service(struct printer *p, const struct node *service)
{
    struct nodes methods = children(p, service, D_SERVICE_METHOD);

    open_block(p, "service", get(service, D_NAME).b);
    put_option_lines(p, service, D_SERVICE_OPTIONS);
    for (size_t i = 0; i < methods.n; i++) {
        const struct node *m = &methods.at[i];

        start_line(p, "rpc ");
        buf_printf(p->out, "%.*s (%s%.*s) returns (%s%.*s)", BYTES_FMT(get(m, D_NAME).b),
                   get(m, D_METHOD_INPUT_STREAM).n != 0 ? "stream " : "",
                   BYTES_FMT(type_name(p, m, D_METHOD_INPUT)),
                   get(m, D_METHOD_OUTPUT_STREAM).n != 0 ? "stream " : "",
                   BYTES_FMT(type_name(p, m, D_METHOD_OUTPUT)));
        if (get(m, D_METHOD_OPTIONS).b.n == 0) {
            buf_append_str(p->out, ";\n");
            continue;
        }
        buf_append_str(p->out, " {\n");
        p->depth++;
        put_option_lines(p, m, D_METHOD_OPTIONS);
        close_block(p);
    }
    close_block(p);
}

static void put_imports(struct printer *p, const struct node *file)
{
    static const char *const keywords[] = {"import ", "import public ", "import weak "};
    struct nodes imports = children(p, file, D_FILE_IMPORT);

    for (uint32_t kind = 1; kind <= 2; kind++) {
        struct nodes marked = children(p, file, D_FILE_PUBLIC_IMPORT + kind - 1);

        for (size_t i = 0; i < marked.n; i++)
            if ((uint64_t)marked.at[i].rank < imports.n)
                imports.at[marked.at[i].rank].rank = kind;
    }
    for (size_t i = 0; i < imports.n; i++)
        imports.at[i].name = imports.at[i].source;
    normalize(p, imports);
    for (size_t i = 0; i < imports.n; i++) {
        if (i == 0)
            start_section(p);
        start_line(p, keywords[imports.at[i].rank]);
        put_string(p, imports.at[i].name);
        buf_append_str(p->out, ";\n");
    }
}

void pb_print_file(const struct pb_compiled *c, bool normalized, struct buf *out)
{
    struct node file = {.source = c->source, .linked = c->linked[c->n_linked - 1]};
    struct bytes syntax = get(&file, D_FILE_SYNTAX).b, package = get(&file, D_FILE_PACKAGE).b;
    struct buf text = BUF_EMPTY;
    struct printer p = {.out = &text,
                        .normalized = normalized,
                        .binary = c->binary,
                        .proto3 = bytes_eq_str(syntax, "proto3")};

    arena_init(&p.arena);
    // A descriptor leaves out the syntax if it is proto2.
    if (syntax.n > 0 || normalized || c->binary)
        buf_printf(&text, "syntax = \"proto%d\";\n", p.proto3 ? 3 : 2);
    if (package.n > 0)
        buf_printf(&text, "package %.*s;\n", BYTES_FMT(package));
    put_imports(&p, &file);
    put_option_lines(&p, &file, D_FILE_OPTIONS);

    const char *scope = package.n > 0 ? arena_printf(&p.arena, ".%.*s", BYTES_FMT(package)) : "";
    struct nodes messages = messages_of(&p, &file, D_FILE_MESSAGE, bytes_str(scope));
    struct nodes extensions = children(&p, &file, D_FILE_EXTENSION);
    struct nodes services = children(&p, &file, D_FILE_SERVICE);
    mark_groups(extensions, messages);
    put_types(&p, messages, children(&p, &file, D_FILE_ENUM));
    put_extensions(&p, extensions, messages);
    for (size_t i = 0; i < services.n; i++) {
        if (i == 0)
            start_section(&p);
        put_service(&p, &services.at[i]);
    }
    buf_append_bytes(out, buf_bytes(&text));
    buf_deinit(&text);
    arena_deinit(&p.arena);
}
