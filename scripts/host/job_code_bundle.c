// SPDX-License-Identifier: Apache-2.0
//
// Serializes all inputs of a plan into plan.code, which is stored in job databases. The format is a
// list of items. An item is four strings, each preceded by its big-endian 32-bit length:
//
//   kind       name       path       content
//   "job"      ""         its file   the source
//   "module"   its name   its file   the source
//   "param"    ""         ""         name=value; only parameters that the job has read
//   "subject"  as named   numbers    the schema that it was loaded with
//   "part"     its name   ""         a schema that the preceding subject references
//   "proto"    as named   ""         a .proto file
//   "import"   its path   ""         a file that the preceding .proto file needs
//   "values"   a topic    a "proto"  the message with which a source reads its values
//   "keys"     a topic    a "proto"  the same for its keys
//   "version"  ""         ""         this and the next three are the server's stamp (code_items.h)
//   "ids"      ""         ""
//   "accepted" ""         ""
//   "earlier"  ""         ""
//
// In a "subject" item, `path` holds 32-bit numbers: the enum schema_kind, the schema id, the
// version, and the ids of all the subject's versions.
#include "runtime/base/endian.h"
#include "runtime/base/limits.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/schema/message_choice.h"
#include "scripts/code_items.h"
#include "scripts/code_size.h"
#include "scripts/host/script_host.h"

enum { KIND, NAME, PATH, CONTENT, TEXTS };
enum { SUBJECT_NUMBERS = 3 };
enum { UNTRUSTED_ITEMS_MAX = 4096 }; // a schema takes much more memory than its item

static const char *const side_names[PLAN_SCHEMAS] = {"values", "keys"};

static void put_item(struct buf *out, const char *kind, struct bytes name, struct bytes path,
                     struct bytes content)
{
    struct bytes texts[TEXTS] = {bytes_str(kind), name, path, content};

    for (int i = 0; i < TEXTS; i++) {
        buf_append_be32(out, (uint32_t)texts[i].n);
        buf_append_bytes(out, texts[i]);
    }
}

static void put_subject(struct buf *out, const struct script_subject *s)
{
    const struct catalog_entry *x = &s->entry;
    struct buf numbers = BUF_EMPTY;

    buf_append_be32(&numbers, x->text.kind);
    buf_append_be32(&numbers, (uint32_t)x->id);
    buf_append_be32(&numbers, (uint32_t)x->version);
    for (size_t i = 0; i < x->n_ids; i++)
        buf_append_be32(&numbers, (uint32_t)x->ids[i]);
    put_item(out, "subject", bytes_str(s->written), buf_bytes(&numbers), x->text.text);
    buf_deinit(&numbers);
    for (size_t i = 0; i < x->text.n_parts; i++)
        put_item(out, "part", x->text.parts[i].name, BYTES_NULL, x->text.parts[i].text);
}

static void put_protos(struct buf *out, const struct script *s, const struct plan *p)
{
    for (const struct script_proto *x = s->protos; x != NULL; x = x->next) {
        const struct schema_text *t = &x->entry.text;

        put_item(out, "proto", bytes_str(x->written), BYTES_NULL, t->text);
        for (size_t i = 0; i < t->n_parts; i++)
            put_item(out, "import", t->parts[i].name, BYTES_NULL, t->parts[i].text);
    }
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        for (int k = 0; k < PLAN_SCHEMAS && n->kind == NODE_SOURCE; k++) {
            const struct plan_schema *x = plan_node_schema(n, k);

            if (x->proto != NULL && x->subject != NULL)
                put_item(out, side_names[k], bytes_str(n->source.topic), bytes_str(x->proto),
                         bytes_str(x->subject->schema->name));
        }
    }
}

struct bytes packed_write(struct script *s, const struct plan *p)
{
    struct buf out = BUF_EMPTY;

    put_item(&out, "job", BYTES_NULL, bytes_str(s->host.file), s->source);
    for (const struct script_module *m = s->modules; m != NULL; m = m->next)
        put_item(&out, "module", bytes_str(m->name), bytes_str(m->path), m->source);
    for (size_t i = 0; s->host.params[i] != NULL; i++)
        if (s->host.params_used[i])
            put_item(&out, "param", BYTES_NULL, BYTES_NULL, bytes_str(s->host.params[i]));
    for (const struct script_subject *x = s->subjects; x != NULL; x = x->next)
        put_subject(&out, x);
    put_protos(&out, s, p);
    if (p->is_automatic)
        buf_append_bytes(&out, s->stamp);
    return arena_move(&s->arena, &out);
}

static bool view_item(struct bytes *rest, struct bytes texts[TEXTS])
{
    for (int i = 0; i < TEXTS; i++) {
        if (rest->n < 4 || load_be32(rest->p) > rest->n - 4)
            return false;
        texts[i] = bytes_of(rest->p + 4, load_be32(rest->p));
        *rest = bytes_of(rest->p + 4 + texts[i].n, rest->n - 4 - texts[i].n);
    }
    return true;
}

static bool take_item(struct bytes *rest, struct arena *a, struct bytes texts[TEXTS])
{
    if (!view_item(rest, texts))
        return false;
    for (int i = 0; i < TEXTS; i++)
        texts[i] = arena_copy(a, texts[i]);
    return true;
}

static bool is_schema_kind(struct bytes kind)
{
    return bytes_eq_str(kind, "subject") || bytes_eq_str(kind, "part");
}

static bool is_stamp_kind(struct bytes kind)
{
    return bytes_eq_str(kind, CODE_VERSION) || bytes_eq_str(kind, CODE_IDS) ||
           bytes_eq_str(kind, CODE_ACCEPTED) || bytes_eq_str(kind, CODE_EARLIER);
}

struct bytes script_code_item(struct bytes code, const char *kind)
{
    struct bytes t[TEXTS];

    while (view_item(&code, t))
        if (bytes_eq_str(t[KIND], kind))
            return t[CONTENT];
    return BYTES_NULL;
}

void script_code_with_item(struct bytes code, const char *kind, struct bytes content,
                           struct buf *out)
{
    struct bytes t[TEXTS];

    for (const uint8_t *at = code.p; view_item(&code, t); at = code.p)
        if (!bytes_eq_str(t[KIND], kind))
            buf_append(out, at, (size_t)(code.p - at));
    if (content.n > 0)
        put_item(out, kind, BYTES_NULL, BYTES_NULL, content);
}

void script_code_select(struct bytes code, bool stamp, struct buf *out)
{
    struct bytes t[TEXTS];

    for (const uint8_t *at = code.p; view_item(&code, t); at = code.p)
        if (is_stamp_kind(t[KIND]) == stamp)
            buf_append(out, at, (size_t)(code.p - at));
}

uint64_t script_code_digest(struct bytes code, bool with_schemas)
{
    struct bytes t[TEXTS];
    uint64_t sum = 0; // a sum, because the order of the parameters is arbitrary

    while (view_item(&code, t)) {
        bool is_schema = is_schema_kind(t[KIND]);
        uint64_t seed = bytes_hash(t[NAME], bytes_hash(t[KIND], 0));

        if (!is_stamp_kind(t[KIND]) && (!is_schema || with_schemas))
            sum += bytes_hash(t[CONTENT], is_schema ? bytes_hash(t[PATH], seed) : seed);
    }
    return sum | 1;
}

static bool is_known_kind(struct bytes kind)
{
    static const char *const kinds[] = {"job",    "module", "param", "proto",
                                        "import", "values", "keys"};

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (bytes_eq_str(kind, kinds[i]))
            return true;
    return is_schema_kind(kind) || is_stamp_kind(kind);
}

size_t script_code_size(struct bytes code)
{
    struct bytes t[TEXTS];
    size_t size = 0;

    while (code.n > 0) {
        if (!view_item(&code, t) || !is_known_kind(t[KIND]))
            return 0;
        if (!is_schema_kind(t[KIND]) && !is_stamp_kind(t[KIND]))
            size += t[KIND].n + t[NAME].n + t[CONTENT].n;
    }
    return size;
}

struct bytes script_code_file(struct bytes code)
{
    struct bytes t[TEXTS];

    return view_item(&code, t) && bytes_eq_str(t[KIND], "job") ? t[PATH] : BYTES_NULL;
}

bool script_code_has_param(struct bytes code, const char *name)
{
    struct bytes t[TEXTS];
    size_t n = strlen(name);

    while (view_item(&code, t))
        if (bytes_eq_str(t[KIND], "param") && t[CONTENT].n > n && t[CONTENT].p[n] == '=' &&
            bytes_starts(t[CONTENT], bytes_str(name)))
            return true;
    return false;
}

static struct script_subject *take_subject(const struct bytes t[TEXTS], struct arena *a)
{
    size_t n = t[PATH].n / sizeof(int32_t);
    struct script_subject *s = arena_zalloc(a, sizeof *s);
    int32_t *numbers = arena_alloc(a, (n + 1) * sizeof *numbers);

    for (size_t i = 0; i < n; i++)
        numbers[i] = (int32_t)load_be32(t[PATH].p + i * sizeof *numbers);
    if (n < SUBJECT_NUMBERS || (uint32_t)numbers[0] > SCHEMA_PROTOBUF)
        return NULL;
    s->written = (const char *)t[NAME].p;
    s->entry =
        (struct catalog_entry){.text = {.kind = (enum schema_kind)numbers[0], .text = t[CONTENT]},
                               .id = numbers[1],
                               .version = numbers[2],
                               .ids = numbers + SUBJECT_NUMBERS,
                               .n_ids = n - SUBJECT_NUMBERS};
    return s;
}

struct script_subject *packed_subjects(struct bytes code, struct arena *a)
{
    struct script_subject *first = NULL, **last = &first, *s = NULL;
    struct schema_part *parts = NULL;
    struct bytes t[TEXTS];

    while (take_item(&code, a, t)) {
        if (bytes_eq_str(t[KIND], "subject") && (s = take_subject(t, a)) != NULL) {
            s->entry.text.parts = parts = arena_alloc(a, SCHEMA_PARTS_MAX * sizeof *parts);
            *last = s;
            last = &s->next;
        } else if (bytes_eq_str(t[KIND], "part") && s != NULL &&
                   s->entry.text.n_parts < SCHEMA_PARTS_MAX) {
            parts[s->entry.text.n_parts++] = (struct schema_part){t[NAME], t[CONTENT]};
        }
    }
    return first;
}

static struct script_proto *packed_protos(struct bytes code, struct arena *a)
{
    struct script_proto *first = NULL, **last = &first, *x = NULL;
    struct schema_part *parts = NULL;
    struct bytes t[TEXTS];

    while (view_item(&code, t)) {
        if (bytes_eq_str(t[KIND], "proto")) {
            *last = x = arena_zalloc(a, sizeof *x);
            last = &x->next;
            parts = arena_alloc(a, SCHEMA_PARTS_MAX * sizeof *parts);
            x->written = (const char *)arena_copy(a, t[NAME]).p;
            x->entry.text =
                (struct schema_text){SCHEMA_PROTOBUF, arena_copy(a, t[CONTENT]), parts, 0};
        } else if (bytes_eq_str(t[KIND], "import") && x != NULL &&
                   x->entry.text.n_parts < SCHEMA_PARTS_MAX) {
            parts[x->entry.text.n_parts++] =
                (struct schema_part){arena_copy(a, t[NAME]), arena_copy(a, t[CONTENT])};
        }
    }
    return first;
}

const struct schema *script_code_proto(struct bytes code, struct bytes topic, bool is_key,
                                       struct arena *a)
{
    struct bytes t[TEXTS], rest = code;
    const struct schema *s;

    do {
        if (!view_item(&rest, t))
            return NULL;
    } while (!bytes_eq_str(t[KIND], side_names[is_key]) || !bytes_eq(t[NAME], topic));

    struct message_choice choice = {(const char *)arena_copy(a, t[CONTENT]).p, .unframed = true};
    for (const struct script_proto *x = packed_protos(code, a); x != NULL; x = x->next)
        if (bytes_eq_str(t[PATH], x->written) &&
            schema_parse(&x->entry.text, SCHEMA_AS_STORED, a, &s, NULL) == 0 &&
            message_choose(&s, choice, a, NULL) == 0)
            return s;
    return NULL;
}

static size_t count_items(struct bytes code)
{
    struct bytes t[TEXTS];
    size_t n = 0;

    while (view_item(&code, t))
        n++;
    return n;
}

int packed_read(struct script *s, struct bytes code, struct err *e)
{
    if (s->is_untrusted && count_items(code) > UNTRUSTED_ITEMS_MAX)
        return err_set(e, LEAT_ETOOBIG, "the job has more than %d modules, parameters and schemas",
                       UNTRUSTED_ITEMS_MAX);
    size_t n = 0, items_max = code.n / (TEXTS * sizeof(uint32_t));
    const char **params = arena_zalloc(&s->arena, (items_max + 1) * sizeof *params);
    struct script_module **last = &s->modules;
    struct buf stamp = BUF_EMPTY;
    struct bytes t[TEXTS];

    script_code_select(code, true, &stamp);
    s->stamp = arena_move(&s->arena, &stamp);
    s->host.params = params;
    s->subjects = packed_subjects(code, &s->arena);
    s->protos = packed_protos(code, &s->arena);
    while (code.n > 0 || bytes_is_null(s->source)) {
        if (!take_item(&code, &s->arena, t))
            return err_set(e, LEAT_ECORRUPT, "the stored code of the job cannot be read");
        if (bytes_eq_str(t[KIND], "job")) {
            s->host.file = (const char *)t[PATH].p;
            s->source = t[CONTENT];
        } else if (bytes_eq_str(t[KIND], "param")) {
            params[n++] = (const char *)t[CONTENT].p;
        } else if (bytes_eq_str(t[KIND], "module")) {
            *last = arena_alloc(&s->arena, sizeof **last);
            **last = (struct script_module){.name = (const char *)t[NAME].p,
                                            .path = (const char *)t[PATH].p,
                                            .source = t[CONTENT]};
            last = &(*last)->next;
        }
    }
    return 0;
}
