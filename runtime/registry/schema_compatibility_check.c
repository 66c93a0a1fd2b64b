// SPDX-License-Identifier: Apache-2.0
//
// The compatibility check for a subject's new version. Three checks add findings, unless the
// compatibility mode is NONE:
//
//   1. the compatibility mode: the versions that it covers, newest first, up to the first failure
//   2. the semantic rules (schema/evolution_semantic_rules.h), against all versions that are not
//      deleted
//   3. the jobs that read the subject (struct registry_readers), which were checked earlier
#include "runtime/record/json_put.h"
#include "runtime/registry/handler_context.h"
#include "runtime/schema/evolution_semantic_rules.h"

enum {
    PARSED_BYTES_MAX = 32 * 1024 * 1024, // memory limit for the parsed old versions
    REFUSALS_LISTED = 10,                // most reasons listed in a 409 response
};

struct compat {
    struct registry_call *call;
    const struct schema *next;
    struct findings *findings;
    bool backward, forward, transitive;
    struct arena kept, tmp; // `kept` holds `parsed`; `tmp` is reset for each version
    const struct schema **parsed;
    size_t n_parsed;
};

static void copy_findings(struct findings *to, const struct findings *from, const char *prefix)
{
    for (const struct finding *f = from->first; f != NULL; f = f->next) {
        findings_add(to, f->verdict, f->rule, f->place, "%s%s", prefix, f->text);
        if (f->field != NULL && to->n[f->verdict] <= FINDINGS_MAX) {
            to->last->field = arena_strdup(to->arena, f->field);
            to->last->reason = arena_printf(to->arena, "%s%s", prefix, f->reason);
        }
    }
}

static bool check_reads(struct compat *j, const struct schema *reader, const struct schema *writer,
                        int32_t version)
{
    bool lenient = j->call->rules.of[RULE_POLICY] == RULE_POLICY_LENIENT;
    struct findings found = {.arena = &j->tmp};
    struct err e;

    if (schema_reads(reader, writer, lenient ? SCHEMA_LENIENT : SCHEMA_STRICT, &found, &e) != 0)
        return call_refuse(j->call, REGISTRY_BAD_SCHEMA,
                           "the schema cannot be compared with version %d: %s", version, e.text);
    copy_findings(j->findings, &found,
                  reader == j->next
                      ? arena_printf(&j->tmp, "the new schema cannot read version %d: ", version)
                      : arena_printf(&j->tmp, "version %d cannot read the new schema: ", version));
    return true;
}

static bool check_version(struct compat *j, const struct image_version *v, bool by_level)
{
    bool keep =
        j->call->rules.of[RULE_MEANING] != RULE_MEANING_OFF && j->kept.used < PARSED_BYTES_MAX;
    const struct schema *old;
    struct err e;

    if (!keep && !by_level)
        return true;
    arena_reset(&j->tmp);
    if (image_parse(j->call->image, v->schema, keep ? &j->kept : &j->tmp, &old, &e) != 0) {
        if (by_level)
            findings_add(j->findings, FINDING_REFUSED, "unreadable", "",
                         "version %d cannot be compared with the new schema: %s", v->number,
                         e.text);
        return true;
    }
    if (keep)
        j->parsed[j->n_parsed++] = old;
    return !by_level || ((!j->backward || check_reads(j, j->next, old, v->number)) &&
                         (!j->forward || check_reads(j, old, j->next, v->number)));
}

static bool check_versions(struct compat *j, const struct image_version *only)
{
    const struct image_versions *all = &j->call->known->versions;
    uint8_t meaning = j->call->rules.of[RULE_MEANING];
    size_t n_seen = 0;

    j->parsed = arena_alloc(&j->kept, (all->n + 1) * sizeof(void *));
    for (size_t i = all->n; i-- > 0;) {
        const struct image_version *v = all->items[i];

        if (v->deleted || (only != NULL && v != only))
            continue;
        if (!check_version(j, v, (n_seen++ == 0 || j->transitive) && !findings_refuse(j->findings)))
            return false;
    }
    if (j->n_parsed == 0)
        return true;

    struct findings found = {.arena = &j->tmp};
    meaning_check(j->parsed, j->n_parsed, j->next,
                  meaning == RULE_MEANING_REFUSE ? MEANING_REFUSE : MEANING_REPORT, &found);
    copy_findings(j->findings, &found, "");
    if (j->n_parsed < n_seen)
        findings_add(j->findings, FINDING_REPORTED, "history", "",
                     "the semantic rules were checked against only %zu of %zu versions",
                     j->n_parsed, n_seen);
    return true;
}

bool compatibility_check(struct registry_call *c, const struct schema *next,
                         const struct image_version *only)
{
    uint8_t level = c->rules.of[RULE_LEVEL];
    struct compat j = {.call = c,
                       .next = next,
                       .findings = &c->decision->reply.findings,
                       .backward = level != LEVEL_FORWARD && level != LEVEL_FORWARD_TRANSITIVE,
                       .forward = level != LEVEL_BACKWARD && level != LEVEL_BACKWARD_TRANSITIVE,
                       .transitive = level >= LEVEL_BACKWARD_TRANSITIVE};

    if (level == LEVEL_NONE)
        return true;
    if (c->context->reader_findings == NULL) {
        c->decision->next = next;
        return false;
    }
    arena_init(&j.kept);
    arena_init(&j.tmp);
    bool ok = c->known == NULL || check_versions(&j, only);
    arena_deinit(&j.kept);
    arena_deinit(&j.tmp);
    copy_findings(j.findings, c->context->reader_findings, "");
    return ok;
}

static const char *format_finding(const struct finding *f, struct arena *a)
{
    return f->place[0] != 0 ? arena_printf(a, "%s: %s", f->place, f->text) : f->text;
}

void compatibility_put(struct registry_call *c)
{
    static const char *const verdicts[] = {"fine", "reported", "refused"};
    const struct finding *first = c->decision->reply.findings.first;

    json_put_open(&c->out, "messages", '[');
    for (const struct finding *f = first; f != NULL; f = f->next)
        if (f->verdict != FINDING_FINE)
            json_put_text(&c->out, NULL, format_finding(f, c->arena));
    json_put_close(&c->out, ']');
    if (first == NULL)
        return;
    json_put_open(&c->out, "findings", '[');
    for (const struct finding *f = first; f != NULL; f = f->next) {
        json_put_open(&c->out, NULL, '{');
        json_put_text(&c->out, "verdict", verdicts[f->verdict]);
        json_put_text(&c->out, "rule", f->rule);
        json_put_text(&c->out, "place", f->place);
        json_put_text(&c->out, "text", f->text);
        if (f->field != NULL) {
            json_put_text(&c->out, "field", f->field);
            json_put_text(&c->out, "reason", f->reason);
        }
        json_put_close(&c->out, '}');
    }
    json_put_close(&c->out, ']');
}

void compatibility_refuse(struct registry_call *c)
{
    const struct findings *all = &c->decision->reply.findings;
    struct buf text = BUF_EMPTY;
    size_t n = 0;

    for (const struct finding *f = all->first; f != NULL && n < REFUSALS_LISTED; f = f->next)
        if (f->verdict == FINDING_REFUSED)
            buf_printf(&text, "%s%s", n++ > 0 ? "; " : "", format_finding(f, c->arena));
    if (all->n[FINDING_REFUSED] > n)
        buf_printf(&text, "; and %zu more", all->n[FINDING_REFUSED] - n);
    call_refuse(c, REGISTRY_INCOMPATIBLE, "the schema is incompatible with subject %s (%s): %s",
                c->subject.p, rule_value_name(RULE_LEVEL, c->rules.of[RULE_LEVEL]),
                buf_cstr(&text));
    buf_deinit(&text);
}
