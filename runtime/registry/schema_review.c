// SPDX-License-Identifier: Apache-2.0
#include "runtime/registry/schema_review.h"

#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/schema_diff.h"
#include "runtime/schema/evolution_semantic_rules.h"
#include "runtime/schema/json_object.h"

struct review_row {
    const char *field, *rule;
    const char *change; // such as "type int → long"; "" if the field is unchanged
    const char *why;    // the reasons for the verdict; "" if there are none
    enum finding_verdict verdict;
    struct review_row *next;
};

static const char *const verdict_names[] = {"fine", "reported", "refused"};

// --- rows ---

static struct review_row *add_row(struct review *r, struct review_row row)
{
    struct review_row *added = arena_alloc(r->arena, sizeof *added);

    *added = row;
    *(r->last != NULL ? &r->last->next : &r->first) = added;
    r->last = added;
    return added;
}

static void note_overflow(struct review *r, const struct findings *f)
{
    for (size_t i = 0; i < ARRAY_LEN(f->n); i++)
        r->incomplete = r->incomplete || f->n[i] > FINDINGS_MAX;
}

static void add_changes(struct review *r, const struct schema *older, const struct schema *newer)
{
    struct findings f = {.arena = r->arena};

    schema_diff(older, newer, &f);
    for (const struct finding *x = f.first; x != NULL; x = x->next)
        add_row(r, (struct review_row){x->place, x->rule, x->text, "", x->verdict, NULL});
    note_overflow(r, &f);
}

// Finds or adds the report row for a problem with `field`. The first choice is a row whose `change`
// is a prefix of `why`, then a row with the same rule, then any row that is not about
// documentation.
static struct review_row *row_for(struct review *r, const char *field, const char *rule,
                                  const char *why)
{
    struct review_row *same_rule = NULL, *non_doc = NULL;

    for (struct review_row *row = r->first; row != NULL; row = row->next) {
        if (strcmp(row->field, field) != 0)
            continue;
        if (row->change[0] != 0 && bytes_starts(bytes_str(why), bytes_str(row->change)))
            return row;
        if (same_rule == NULL && strcmp(row->rule, rule) == 0)
            same_rule = row;
        if (non_doc == NULL && strcmp(row->rule, "doc") != 0)
            non_doc = row;
    }
    if (same_rule != NULL || non_doc != NULL)
        return same_rule != NULL ? same_rule : non_doc;
    return add_row(r, (struct review_row){.field = field, .rule = rule, .change = "", .why = ""});
}

static void add_finding(struct review *r, struct finding x, const char *context)
{
    struct review_row *row = row_for(r, x.place, x.rule, x.text);
    size_t n = strlen(row->change);
    bool repeats = n > 0 && strncmp(x.text, row->change, n) == 0 && x.text[n] != 0 &&
                   strchr(":,", x.text[n]) != NULL && x.text[n + 1] == ' ';
    const char *why = x.text + (repeats ? n + 2 : 0);

    if (strstr(row->why, why) == NULL) // a job's finding can arrive twice; list it once
        row->why = arena_printf(r->arena, "%s%s%s%s", row->why, row->why[0] != 0 ? "; " : "",
                                context, why);
    row->verdict = x.verdict > row->verdict ? x.verdict : row->verdict;
    r->refused = r->refused || x.verdict == FINDING_REFUSED;
}

static void add_findings(struct review *r, const struct findings *f, bool may_refuse)
{
    for (const struct finding *x = f->first; x != NULL; x = x->next) {
        struct finding own = *x;

        if (!may_refuse && own.verdict == FINDING_REFUSED)
            own.verdict = FINDING_REPORTED;
        add_finding(r, own, "");
    }
    note_overflow(r, f);
}

static bool level_has(const struct review *r, const char *needle)
{
    return strstr(r->subject.level, needle) != NULL;
}

// Removes the non-fatal summary row about affected jobs, since the caller lists each job itself.
static void drop_outcomes(struct review *r)
{
    r->last = NULL;
    for (struct review_row **at = &r->first; *at != NULL;) {
        struct review_row *row = *at;

        if (row->field[0] == 0 && strcmp(row->rule, "job") == 0 &&
            row->verdict != FINDING_REFUSED) {
            *at = row->next;
        } else {
            r->last = row;
            at = &row->next;
        }
    }
}

void review_add_readers(struct review *r, const struct findings *f)
{
    drop_outcomes(r);
    add_findings(r, f, !level_has(r, "NONE") && r->registered == 0);
}

// --- compatibility mode ---

// Replaces a finding's JSON pointer with its field.
static struct finding at_field(struct finding x)
{
    bool has_field = x.field != NULL && x.reason != NULL;

    x.place = has_field ? x.field : "";
    x.text = has_field ? x.reason : x.text;
    return x;
}

static int compare(struct review *r, const struct schema *reader, const struct schema *writer,
                   const char *context, struct err *e)
{
    struct findings f = {.arena = r->arena};
    int rc = schema_reads(reader, writer, SCHEMA_LENIENT, &f, e);

    for (const struct finding *x = f.first; x != NULL; x = x->next)
        add_finding(r, reader->source.kind == SCHEMA_PROTOBUF ? *x : at_field(*x), context);
    note_overflow(r, &f);
    return rc;
}

struct versions {
    const struct schema *schemas[REVIEW_VERSIONS_MAX]; // newest first
    int32_t numbers[REVIEW_VERSIONS_MAX];
    size_t n;
};

// Repeats the compatibility check locally, to find out why the registry rejected the schema.
static int check_level(struct review *r, const struct versions *v, struct err *e)
{
    bool both = level_has(r, "FULL");
    size_t n = level_has(r, "TRANSITIVE") || v->n == 0 ? v->n : 1;
    int rc = 0;

    r->refused = false; // set to true again by the first incompatible version
    for (size_t i = 0; i < n && rc == 0 && !r->refused; i++) {
        if (both || level_has(r, "BACKWARD"))
            rc = compare(r, r->next, v->schemas[i],
                         arena_printf(r->arena, "it cannot read version %d: ", v->numbers[i]), e);
        if (rc == 0 && (both || level_has(r, "FORWARD")))
            rc = compare(r, v->schemas[i], r->next,
                         arena_printf(r->arena, "version %d cannot read it: ", v->numbers[i]), e);
    }
    r->refused = true;
    return rc;
}

// --- entry points ---

// Fetches and parses the newest versions. Skips those that leat cannot parse.
static int fetch_versions(struct review *r, struct rest_client *c, size_t max, struct versions *v,
                          struct err *e)
{
    const struct rest_client_subject *s = &r->subject;
    size_t bytes = 0;

    for (size_t i = 0; i < s->n_versions && i < max && bytes < REVIEW_BYTES_MAX; i++) {
        struct rest_client_schema one;
        int rc = rest_client_version(c, s->name, s->versions[s->n_versions - 1 - i], &one, e);

        if (rc == 0)
            rc = rest_client_parse(c, &one, &v->schemas[v->n], e);
        if (rc == LEAT_ECONNECT || rc == LEAT_EPROTO)
            return rc;
        bytes += one.text.n;
        if (rc != 0)
            continue;
        for (size_t k = 0; k < v->schemas[v->n]->source.n_parts; k++)
            bytes += v->schemas[v->n]->source.parts[k].text.n;
        v->numbers[v->n++] = one.version;
    }
    return 0;
}

static int fetch_verdict(struct review *r, struct rest_client *c,
                         const struct rest_client_schema *next, struct value *findings,
                         struct err *e)
{
    const char *name = r->subject.name;
    struct remote_response a;
    int rc = rest_client_post(c, rest_client_path(c, "/subjects/", name, ""), next, &a, e);

    if (rc == 0)
        r->registered = rest_client_number(c, &a.json, "version");
    if (rc != LEAT_ENOTFOUND)
        return rc;
    rc = rest_client_post(
        c, rest_client_path(c, "/compatibility/subjects/", name, "/versions?verbose=true"), next,
        &a, e);
    if (rc != 0)
        return rc;
    struct value_object response = json_object_of(&a.json, r->arena);
    struct value verdict = *json_object_find(&response, "is_compatible");
    struct value_object messages =
        json_object_of(json_object_find(&response, "messages"), r->arena);

    if (verdict.type != VALUE_BOOL)
        return err_set(e, LEAT_EPROTO,
                       "the registry did not report whether the schema is compatible");
    *findings = *json_object_find(&response, "findings");
    r->refused = !verdict.b;
    r->messages.values = messages.values;
    for (size_t i = 0; i < messages.n; i++)
        if (messages.values[i].type == VALUE_TEXT)
            r->messages.values[r->messages.n++] = messages.values[i];
    return 0;
}

static void take_findings(struct review *r, struct rest_client *c, const struct value *findings)
{
    struct value_object all = json_object_of(findings, r->arena);

    for (const struct value *f = all.values; f < all.values + all.n; f++) {
        struct finding x = {.verdict = FINDING_REFUSED,
                            .rule = json_get_text(f, "rule", NULL, c->arena),
                            .place = json_get_text(f, "place", NULL, c->arena),
                            .text = json_get_text(f, "text", NULL, c->arena),
                            .field = json_get_text(f, "field", NULL, c->arena),
                            .reason = json_get_text(f, "reason", NULL, c->arena)};
        struct bytes verdict = bytes_str(json_get_text(f, "verdict", NULL, c->arena));

        if (x.rule == NULL || x.place == NULL || x.text == NULL)
            continue;
        while (x.verdict > FINDING_FINE && !bytes_eq_str(verdict, verdict_names[x.verdict]))
            x.verdict--;
        add_finding(r, x.place[0] == '/' ? at_field(x) : x, "");
        r->messages.n = 0; // the registry's plain messages only repeat these findings
    }
}

static void check_meaning(struct review *r, const struct versions *v)
{
    struct findings f = {.arena = r->arena};

    meaning_check(v->schemas, v->n, r->next, MEANING_REFUSE, &f);
    add_findings(r, &f, !level_has(r, "NONE"));
}

int review_remote(struct review *r, struct rest_client *c, const char *subject,
                  const struct rest_client_schema *next, struct err *e)
{
    struct value findings = VALUE_OF_MISSING;
    struct versions v = {.n = 0};

    *r = (struct review){.arena = c->arena};
    int rc = rest_client_parse(c, next, &r->next, e);

    if (rc == 0)
        rc = rest_client_subject(c, subject, &r->subject, e);
    bool is_leat = r->subject.meaning != NULL;

    // Some registries return an error for a compatibility test on an unknown subject.
    if (rc == 0 && (is_leat || r->subject.n_versions > 0))
        rc = fetch_verdict(r, c, next, &findings, e);
    if (rc == 0 && r->registered == 0)
        rc = fetch_versions(r, c, is_leat ? 1 : REVIEW_VERSIONS_MAX, &v, e);
    if (rc != 0)
        return rc;
    if (v.n > 0)
        add_changes(r, v.schemas[0], r->next);
    if (is_leat) {
        take_findings(r, c, &findings);
    } else if (v.n > 0) {
        rc = r->refused ? check_level(r, &v, e) : 0;
        check_meaning(r, &v);
    }
    return rc;
}

int review_local(struct review *r, struct arena *a, const char *subject, const struct schema *older,
                 const struct schema *next, struct err *e)
{
    *r = (struct review){
        .arena = a, .subject = {.name = subject, .level = "BACKWARD"}, .next = next};
    add_changes(r, older, next);
    int rc = compare(r, next, older, "it cannot read the old one: ", e);

    check_meaning(r, &(struct versions){.schemas = {older}, .n = 1});
    return rc;
}

// --- as JSON ---

static const char *summary_of(const struct review *r)
{
    bool all = level_has(r, "TRANSITIVE") && r->subject.n_versions > 1;

    if (r->registered > 0)
        return arena_printf(r->arena, "already registered as version %d", r->registered);
    if (r->refused)
        return "the new schema is refused";
    if (r->subject.n_versions == 0)
        return "the new schema is accepted";
    if (level_has(r, "NONE"))
        return "any schema is accepted";
    if (level_has(r, "BACKWARD"))
        return all ? "the new schema reads all versions" : "the new schema reads the last version";
    if (level_has(r, "FORWARD"))
        return all ? "all versions read the new schema" : "the last version reads the new schema";
    return all ? "the new schema and all versions read each other"
               : "the new schema and the last version read each other";
}

static void put_rows(const struct review *r, bool with_verdicts, struct buf *out)
{
    json_put_open(out, "changes", '[');
    for (const struct review_row *row = r->first; row != NULL; row = row->next) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "field", row->field);
        json_put_text(out, "rule", row->rule);
        json_put_text(out, "change", row->change);
        if (with_verdicts) {
            json_put_text(out, "verdict", verdict_names[row->verdict]);
            json_put_text(out, "why", row->why);
        }
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_bool(out, "incomplete", r->incomplete);
}

void review_put(const struct review *r, struct buf *out)
{
    rest_client_put_subject(&r->subject, out);
    json_put_bool(out, "refused", r->refused);
    json_put_text(out, "summary", summary_of(r));
    json_put_count(out, "registered", r->registered > 0 ? r->registered : -1);
    put_rows(r, true, out);
    json_put_open(out, "messages", '[');
    for (size_t i = 0; i < r->messages.n; i++)
        json_put_bytes(out, NULL, r->messages.values[i].s);
    json_put_close(out, ']');
}

void review_put_changes(const struct schema *older, const struct schema *newer, struct arena *a,
                        struct buf *out)
{
    struct review r = {.arena = a};

    add_changes(&r, older, newer);
    put_rows(&r, false, out);
}
