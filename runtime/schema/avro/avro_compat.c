// SPDX-License-Identifier: Apache-2.0
//
// Avro compatibility check: decides by the specification's resolution rules whether a reader schema
// can read everything a writer schema can write. Logical types, docs and other properties are
// ignored.
//
// Results are memoized per pair of named types. To end recursion, a pair is assumed compatible
// while it is being compared. If the pair turns out incompatible, the results based on that
// assumption are discarded. If no branch of a reader's union matches, the closest branch is
// compared again to report why.
//
// A finding's place is a JSON pointer into the reader schema, as if all named types were inlined.
#include "runtime/schema/avro/avro.h"

#include "runtime/base/array.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"

enum { NESTING_MAX = 4 * VALUE_DEPTH_MAX, STEPS_PER_PAIR = 8, SHOWN_BYTES_MAX = 120 };

enum state { UNKNOWN, OPEN, ASSUMED, FITS, FAILS, REPORTED };

struct comparison {
    struct arena tmp;
    struct hashmap states; // memoized enum state of each (reader, writer) pair of named types
    enum state **fitting;  // the pairs found compatible so far, kept so they can be undone
    size_t n_fitting, cap_fitting;
    struct buf place, field; // current position: "/fields/2/type" and "customer.name"
    struct findings *findings;
    int trying; // above 0 while a union branch is tried without reporting errors
    int nesting;
    int64_t steps_left;
};

static bool reads(struct comparison *c, const struct avro *r, const struct avro *w);

// Reports an incompatibility at the current JSON pointer plus `member`. Returns false.
LEAT_PRINTF(4, 5)
static bool refuse(struct comparison *c, const char *rule, const char *member, const char *fmt, ...)
{
    struct buf why = BUF_EMPTY, text = BUF_EMPTY;
    size_t length = c->place.n;
    va_list ap;

    if (c->trying > 0 || c->steps_left < 0)
        return false;
    va_start(ap, fmt);
    buf_vprintf(&why, fmt, ap);
    va_end(ap);
    buf_append_cut(&text, buf_bytes(&why), (size_t)4 * SHOWN_BYTES_MAX);
    buf_append_str(&c->place, member);
    findings_add_at_pointer(c->findings, rule, c->place.n > 0 ? buf_cstr(&c->place) : "/",
                            buf_cstr(&c->field), buf_cstr(&text));
    c->place.n = length;
    c->steps_left -= (int64_t)why.n / SHOWN_BYTES_MAX;
    buf_deinit(&why);
    buf_deinit(&text);
    return false;
}

static bool mismatch(struct comparison *c, const char *rule, const struct avro *r,
                     const struct avro *w)
{
    struct buf written = BUF_EMPTY, read = BUF_EMPTY;

    if (c->trying > 0)
        return false;
    if (avro_is_named(w))
        buf_printf(&written, "%s ", avro_kind_names[w->kind]);
    if (avro_is_named(r))
        buf_printf(&read, "%s ", avro_kind_names[r->kind]);
    avro_describe(w, &written);
    avro_describe(r, &read);
    refuse(c, rule, "", "the writer's %s cannot be read as %s", buf_cstr(&written),
           buf_cstr(&read));
    buf_deinit(&written);
    buf_deinit(&read);
    return false;
}

static bool reads_at(struct comparison *c, const char *member, const struct avro *r,
                     const struct avro *w)
{
    size_t length = c->place.n;

    buf_append_str(&c->place, member);
    bool fits = reads(c, r, w);
    c->place.n = length;
    return fits;
}

// --- named types ---

static bool reads_symbols(struct comparison *c, const struct avro *r, const struct avro *w)
{
    struct buf missing = BUF_EMPTY;
    bool fits = true;

    if (!bytes_is_null(r->symbol_fallback))
        return true;
    c->steps_left -= (int64_t)w->n;
    for (size_t i = 0; i < w->n && missing.n <= SHOWN_BYTES_MAX; i++) {
        if (avro_find(r, w->names[i]) >= 0)
            continue;
        buf_printf(&missing, "%s%.*s", fits ? "" : ", ", BYTES_FMT(w->names[i]));
        fits = false;
    }
    if (!fits)
        refuse(c, "enum symbols", "/symbols",
               "the reader's enum %.*s has no default and lacks %s%s. Add a default next to "
               "\"symbols\": a field's default does not apply to unknown symbols",
               BYTES_FMT(r->name), buf_cstr(&missing),
               missing.n > SHOWN_BYTES_MAX ? ", and possibly more" : "");
    buf_deinit(&missing);
    return fits;
}

static bool reads_field(struct comparison *c, const struct avro *r, size_t i, const struct avro *w)
{
    const struct avro_field *f = &r->fields[i];
    int at = avro_find(w, r->names[i]);

    c->steps_left -= 1 + (int64_t)f->n_aliases;
    for (size_t k = 0; k < f->n_aliases; k++) {
        int other = avro_find(w, f->aliases[k]);

        if (at >= 0 && other >= 0 && other != at)
            return refuse(c, "name", "/aliases",
                          "it matches both %.*s and %.*s in the writer's schema",
                          BYTES_FMT(w->names[at]), BYTES_FMT(w->names[other]));
        at = other >= 0 ? other : at;
    }
    if (at >= 0)
        return reads_at(c, "/type", f->type, w->fields[at].type);
    return f->fallback.type != VALUE_MISSING ||
           refuse(c, "no default", "",
                  "the writer does not have it, and the reader has no default");
}

static bool reads_fields(struct comparison *c, const struct avro *r, const struct avro *w)
{
    size_t place = c->place.n, field = c->field.n;
    bool fits = true;

    for (size_t i = 0; i < r->n && c->steps_left >= 0 && (fits || c->trying == 0); i++) {
        if (c->trying == 0) {
            buf_printf(&c->place, "/fields/%zu", i);
            buf_append_str(&c->field, field > 0 ? "." : "");
            buf_append_cut(&c->field, r->names[i], SHOWN_BYTES_MAX);
        }
        fits = reads_field(c, r, i, w) && fits;
        c->place.n = place;
        c->field.n = field;
    }
    return fits;
}

static bool reads_contents(struct comparison *c, const struct avro *r, const struct avro *w)
{
    if (r->kind == AVRO_RECORD)
        return reads_fields(c, r, w);
    if (r->kind == AVRO_ENUM)
        return reads_symbols(c, r, w);
    return r->size == w->size ||
           refuse(c, "fixed size", "/size", "the writer's %.*s has %lld bytes, the reader's %lld",
                  BYTES_FMT(w->name), (long long)w->size, (long long)r->size);
}

static enum state *state_of(struct comparison *c, const struct avro *r, const struct avro *w)
{
    const struct avro *pair[2] = {r, w};
    enum state *state = hashmap_get(&c->states, bytes_of(pair, sizeof pair));

    if (state == NULL) {
        state = arena_zalloc(&c->tmp, sizeof *state);
        hashmap_put(&c->states, bytes_of(pair, sizeof pair), state);
        c->steps_left -= STEPS_PER_PAIR;
    }
    return state;
}

static bool reads_named(struct comparison *c, const struct avro *r, const struct avro *w)
{
    bool same_name = avro_names_match(r, w);
    size_t n_before = c->n_fitting;

    c->steps_left -= (int64_t)r->n_aliases;
    if (!same_name && c->trying > 0)
        return false;

    enum state *state = state_of(c, r, w);
    if (*state == OPEN)
        *state = ASSUMED;
    if (*state == ASSUMED || *state == FITS)
        return true;
    if (*state == REPORTED || (*state == FAILS && c->trying > 0))
        return false;
    *state = *state == FAILS ? REPORTED : OPEN;
    if (!same_name)
        refuse(c, "name", "/name",
               "the writer's %s is named %.*s, and the reader's %.*s has no such alias",
               avro_kind_names[w->kind], BYTES_FMT(w->full), BYTES_FMT(r->full));
    if (reads_contents(c, r, w) && same_name && *state != REPORTED) {
        *state = FITS;
        ARRAY_PUSH(c->fitting, c->n_fitting, c->cap_fitting, state);
        return true;
    }
    while (*state == ASSUMED && c->n_fitting > n_before)
        *c->fitting[--c->n_fitting] = UNKNOWN;
    *state = c->trying > 0 ? FAILS : REPORTED;
    return false;
}

static bool reads_as_branch(struct comparison *c, const struct avro *r, const struct avro *w)
{
    size_t likeliest = r->n, length = c->place.n;
    bool fits = false;

    c->trying++;
    for (size_t i = 0; i < r->n && !fits && c->steps_left >= 0; i++) {
        const struct avro *branch = r->branches[i];

        fits = reads(c, branch, w);
        if (likeliest == r->n && branch->kind == w->kind &&
            (!avro_is_named(w) || avro_names_match(branch, w)))
            likeliest = i;
    }
    c->trying--;
    if (fits || c->trying > 0)
        return fits;
    if (likeliest == r->n)
        return mismatch(c, "union branch", r, w);
    buf_printf(&c->place, "/%zu", likeliest);
    (void)reads(c, r->branches[likeliest], w);
    c->place.n = length;
    return false;
}

static bool reads_each_branch(struct comparison *c, const struct avro *r, const struct avro *w)
{
    bool fits = true;

    for (size_t i = 0; i < w->n && c->steps_left >= 0 && (fits || c->trying == 0); i++)
        fits = reads(c, r, w->branches[i]) && fits;
    return fits;
}

static bool reads_kind(struct comparison *c, const struct avro *r, const struct avro *w)
{
    if (w->kind == AVRO_UNION)
        return reads_each_branch(c, r, w);
    if (r->kind == AVRO_UNION)
        return reads_as_branch(c, r, w);
    if (r->kind != w->kind)
        return avro_promotes(w->kind, r->kind) || mismatch(c, "type", r, w);
    if (avro_is_named(r))
        return reads_named(c, r, w);
    if (r->element != NULL)
        return reads_at(c, r->kind == AVRO_ARRAY ? "/items" : "/values", r->element, w->element);
    return true;
}

static bool reads(struct comparison *c, const struct avro *r, const struct avro *w)
{
    if (c->nesting == NESTING_MAX)
        c->steps_left = 0;
    if (--c->steps_left < 0)
        return false;
    c->nesting++;
    bool fits = reads_kind(c, r, w);
    c->nesting--;
    return fits;
}

int avro_reads(const struct schema *reader, const struct schema *writer, enum schema_policy policy,
               struct findings *f, struct err *e)
{
    struct comparison c = {.findings = f, .steps_left = SCHEMA_STEPS_MAX};
    size_t before = f->n[FINDING_REFUSED];

    (void)policy; // strict and lenient differ only for JSON Schema
    arena_init(&c.tmp);
    hashmap_init(&c.states, random_entropy_u64());
    bool fits = reads(&c, avro_of(reader)->root, avro_of(writer)->root);
    hashmap_deinit(&c.states);
    arena_deinit(&c.tmp);
    heap_free(c.fitting);
    buf_deinit(&c.place);
    buf_deinit(&c.field);
    if (c.steps_left < 0)
        return err_set(e, LEAT_ELIMIT,
                       "comparing the two schemas takes more than %d steps or %d levels",
                       SCHEMA_STEPS_MAX, NESTING_MAX);
    ASSERT(fits == (f->n[FINDING_REFUSED] == before));
    return 0;
}
