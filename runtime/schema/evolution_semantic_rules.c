// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/evolution_semantic_rules.h"

#include <stdlib.h>

#include "runtime/schema/field_pairing.h"
#include "runtime/schema/json_object.h"
#include "runtime/schema/protobuf/pb_evolution.h"

struct check {
    const struct schema *const *versions;
    const struct schema *next;
    enum finding_verdict verdict;
    struct findings *findings;
    const struct pairing *field; // the field whose enums are being checked
    struct buf change;           // description of the current change
};

static void report(struct check *c, const char *rule, const struct pairing *field,
                   const char *consequence)
{
    findings_add(c->findings, c->verdict, rule, field->path, "%s: %s", buf_cstr(&c->change),
                 consequence);
    buf_clear(&c->change);
}

// Removes and returns the first logical type of the "|"-separated `*list`.
static struct bytes next_logical(const char **list)
{
    struct bytes first = bytes_of(*list, strcspn(*list, "|"));

    *list += first.n + ((*list)[first.n] == '|');
    return first;
}

static bool read_decimal(struct bytes logical, long *precision, long *scale)
{
    struct bytes start = BYTES_LIT("decimal(");
    char *end;

    if (!bytes_starts(logical, start))
        return false;
    *precision = strtol((const char *)logical.p + start.n, &end, 10);
    if (*end != ',')
        return false;
    *scale = strtol(end + 1, NULL, 10);
    return true;
}

static bool keeps_logical(const char *list, struct bytes was)
{
    long precision_was = 0, scale_was = 0, precision, scale;
    bool is_decimal = read_decimal(was, &precision_was, &scale_was);

    while (list != NULL && *list != 0) {
        struct bytes now = next_logical(&list);

        if (bytes_eq(now, was) || (is_decimal && read_decimal(now, &precision, &scale) &&
                                   scale == scale_was && precision >= precision_was))
            return true;
    }
    return false;
}

static void check_logical(struct check *c, const struct pairing *field,
                          const struct field_tree *was)
{
    const struct field_tree *now = field->now;
    bool kept = true;

    // A string that loses its uuid annotation keeps the same value.
    if (now->logical == NULL && bytes_eq_str(bytes_str(was->logical), "uuid") &&
        strstr(was->form, "string") != NULL)
        return;
    for (const char *list = was->logical; list != NULL && *list != 0 && kept;)
        kept = keeps_logical(now->logical, next_logical(&list));
    if (kept)
        return;
    pairing_put_change("logical type", bytes_str(was->logical), bytes_str(now->logical),
                       &c->change);
    report(c, "logical", field, "existing records would be read as different values");
}

static enum type_kind element_kind(const struct type *t)
{
    while (t->element != NULL)
        t = t->element;
    return t->kind;
}

// Avro lets a string be read as bytes, so the change is compatible, but text is no decimal.
static void check_text_as_decimal(struct check *c, const struct pairing *field)
{
    if (c->next->source.kind != SCHEMA_AVRO || element_kind(field->now->type) != TYPE_DECIMAL)
        return;
    for (size_t v = 0; v < field->n; v++) {
        if (field->was[v] == NULL || element_kind(field->was[v]->type) != TYPE_TEXT)
            continue;
        findings_add(c->findings, FINDING_REPORTED, "logical", field->path,
                     "old records have a string, which is no decimal: a job would park them. Add "
                     "a new field instead");
        return;
    }
}

static void check_traits(struct check *c, const struct pairing *field, const struct field_tree *was)
{
    static const char *const names[] = {FIELD_TRAIT_NAMES};

    for (int k = 0; k < FIELD_TRAITS; k++) {
        if (bytes_is_null(was->traits[k]) || json_text_eq(was->traits[k], field->now->traits[k]))
            continue;
        pairing_put_change(names[k], was->traits[k], field->now->traits[k], &c->change);
        report(c, "unit", field, "old and new values could not be distinguished");
    }
}

// Returns the name of a time type without its package, such as "MicroTimestamp", or "". Debezium's
// and Kafka Connect's types of one name have the same unit.
static struct bytes time_type(const struct field_tree *f)
{
    static const char *const packages[] = {"io.debezium.time.", "org.apache.kafka.connect.data."};

    for (size_t i = 0; i < ARRAY_LEN(packages); i++) {
        size_t n = strlen(packages[i]);

        if (bytes_starts(f->connect_name, bytes_str(packages[i])))
            return bytes_of(f->connect_name.p + n, f->connect_name.n - n);
    }
    return BYTES_LIT("");
}

// Reports a changed unit. A refusal would stop the connector after an ALTER TABLE.
static void check_time_unit(struct check *c, const struct pairing *field,
                            const struct field_tree *was)
{
    struct bytes from = time_type(was), to = time_type(field->now);

    if (from.n == 0 || bytes_eq(from, to))
        return;
    if (to.n == 0)
        to = bytes_str(field->now->logical != NULL ? field->now->logical : field->now->form);
    findings_add(c->findings, FINDING_REPORTED, "unit", field->path,
                 "its unit of time changes from %.*s to %.*s: a consumer that uses the bare number "
                 "would mix both. Jobs with format = \"debezium\" convert each Avro record",
                 BYTES_FMT(from), BYTES_FMT(to));
}

// Returns whether records written with schema version `v` get this field's default when read. If
// `v` also lacks the parent field, they do only if the parent's default is an object.
static bool takes_default(const struct pairing *field, size_t v)
{
    const struct pairing *up = field->up;

    if (field->was[v] != NULL)
        return false;
    if (up->was[v] != NULL)
        return !up->was[v]->abridged;
    return bytes_starts(up->now->fallback, BYTES_LIT("{")) && takes_default(up, v);
}

static void check_default(struct check *c, const struct pairing *field)
{
    struct bytes was = BYTES_NULL, now = field->now->fallback;
    bool is_used = false, may_be_omitted = false;

    for (size_t v = 0; v < field->n; v++) {
        if (bytes_is_null(was) && field->was[v] != NULL)
            was = field->was[v]->fallback;
        is_used = is_used || takes_default(field, v);
        may_be_omitted |= c->versions[v]->source.kind == SCHEMA_JSON && field->was[v] != NULL &&
                          !field->was[v]->required;
    }
    if (bytes_is_null(was) || bytes_is_null(now) || json_text_eq(was, now))
        return;
    if (!is_used && may_be_omitted)
        findings_add(c->findings, FINDING_REPORTED, "default", field->path,
                     "old records that omit the property would be read as a different value");
    if (!is_used)
        return;
    pairing_put_change("default", was, now, &c->change);
    report(c, "default", field, "records older than the field would be read as a different value");
}

static void check_symbols(void *arg, const struct field_tree *was, const struct field_tree *now)
{
    struct check *c = arg;

    if (bytes_is_null(now->symbol_fallback))
        return;

    struct bytes lost = pairing_lost(c->field, was, now);
    if (bytes_is_null(lost))
        return;
    buf_printf(&c->change, "loses %.*s", BYTES_FMT(lost));
    report(c, "symbol", c->field, "old records would be read as the enum's default");
}

static void check_field(void *arg, const struct pairing *field)
{
    struct check *c = arg;
    size_t v = 0;

    while (v < field->n && field->was[v] == NULL)
        v++;
    if (v == field->n)
        return;
    if (field->now == NULL) {
        if (field->was[v]->required)
            findings_add(c->findings, c->verdict, "required", field->path,
                         "removed, but its readers depend on it: make it optional in one version, "
                         "and remove it in a later one");
        return;
    }
    // Avro and JSON Schema name logical types differently, so compare them only within one kind.
    if (c->versions[v]->source.kind == c->next->source.kind)
        check_logical(c, field, field->was[v]);
    check_text_as_decimal(c, field);
    check_traits(c, field, field->was[v]);
    check_time_unit(c, field, field->was[v]);
    check_default(c, field);
    c->field = field;
    pairing_enums(field->was[v], field->now, check_symbols, c);
}

void meaning_check(const struct schema *const *newest_first, size_t n, const struct schema *next,
                   enum meaning_mode mode, struct findings *f)
{
    struct check c = {.versions = newest_first,
                      .next = next,
                      .verdict = mode == MEANING_REFUSE ? FINDING_REFUSED : FINDING_REPORTED,
                      .findings = f};

    if (mode == MEANING_OFF)
        return;
    pairing_walk(newest_first, n, next, check_field, &c);
    pb_check_numbers(newest_first, n, next, c.verdict, f);
    buf_deinit(&c.change);
}
