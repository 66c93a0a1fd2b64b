// SPDX-License-Identifier: Apache-2.0
//
// Turns the report of a handover into objections and JSON.
#include "runtime/jobs/deploy/rebuild/pending_handover.h"

#include "projections/deploy/shadow_pending_items.h"
#include "runtime/base/plural.h"
#include "runtime/record/json_put.h"
#include "runtime/record/keys/key_text.h"

static const struct {
    const char *noun, *member;
} kinds[PENDING_KINDS] = {[PENDING_TIMER] = {"timer", "timers"},
                          [PENDING_DEADLINE] = {"deadline", "deadlines"},
                          [PENDING_RECORD] = {"buffered record", "buffered_records"},
                          [PENDING_WINDOW] = {"window", "windows"},
                          [PENDING_UNMATCHED] = {"unmatched record", "unmatched_records"}};
static const char *const fates[FATES] = {"continue", "published", "not_repeated", "lost",
                                         "uncertain"};

const char *pending_kind_field(enum pending_kind kind)
{
    return kinds[kind].member;
}

void pending_report_add(struct pending_report *out, enum pending_fate fate,
                        const struct pending_row *r)
{
    out->counts[r->item.kind][fate]++;
    if (fate == FATE_CONTINUES || out->n_examples[fate] == FATE_EXAMPLES_MAX)
        return;
    struct pending_example *x = &out->examples[fate][out->n_examples[fate]++];

    *x = (struct pending_example){.kind = r->item.kind, .at = r->item.at};
    key_text_format(r->op, x->op, sizeof x->op);
    key_text_format(r->item.key, x->key, sizeof x->key);
    struct bytes name = r->item.name;

    if (r->item.kind < PENDING_RECORD && name.n > 0) // an earlier firing has a NUL and its number
        name.n = strnlen((const char *)name.p, name.n);
    key_text_format(name, x->name, sizeof x->name);
}

static void object_to_moved(long long n, int kind, const char *from, const char *risk,
                            struct diagnostics *out)
{
    if (n > 0)
        warn_in(CODE("switch-pending-uncertain"), out,
                "it has %lld pending %s%s at another time than %s, and %s", n, kinds[kind].noun,
                plural(n), from, risk);
}

static void object_to_uncertain(long long n, int kind, const char *from, struct diagnostics *out)
{
    if (n > 0 && kind == PENDING_WINDOW)
        warn_in(CODE("switch-pending-uncertain"), out,
                "it has %lld window%s whose first records %s may have published, and those "
                "would be repeated",
                COUNTED(n), from);
    else if (n > 0 && kind == PENDING_UNMATCHED)
        warn_in(CODE("switch-pending-uncertain"), out,
                "it has %lld unmatched record%s that %s may have published in pairs, and "
                "those would be published as unmatched too",
                COUNTED(n), from);
    else if (n > 0)
        warn_in(CODE("switch-pending-uncertain"), out,
                "it has %lld %s%s whose state or tables differ from %s, so what an earlier "
                "firing has taken from them may be lost or repeated",
                n, kinds[kind].noun, plural(n), from);
}

void pending_report_objections(const struct pending_report *r, const char *from,
                               struct diagnostics *out)
{
    if (r->finished > 0)
        warn_in(CODE("switch-pending-uncertain"), out,
                "it has fired %lld timer%s that %s still has pending, and publishes only the "
                "last firing of each, so a firing may be skipped if a timer has set itself again",
                COUNTED((long long)r->finished), from);
    if (r->doubtful > 0)
        warn_in(CODE("switch-timers-refire"), out,
                "it would publish %lld timer%s that %s may have fired and set again",
                COUNTED((long long)r->doubtful), from);
    for (int k = 0; k < PENDING_KINDS; k++) {
        long long lost = r->counts[k][FATE_LOST], unsure = r->unsure[k];

        if (lost > 0)
            warn_in(CODE("switch-pending-lost"), out, "%lld %s%s of %s would be lost", lost,
                    kinds[k].noun, plural(lost), from);
        if (unsure > 0)
            warn_in(CODE("switch-pending-not-repeated"), out,
                    "it has %lld pending %s%s that %s has already acted on or never had "
                    "(after --accept, these change state and tables, but publish and deliver "
                    "nothing except the changes of rows%s)",
                    unsure, kinds[k].noun, plural(unsure), from,
                    k == PENDING_UNMATCHED ? ", and their pairs with new partners" : "");
        object_to_uncertain(r->counts[k][FATE_UNCERTAIN], k, from, out);
        object_to_moved(r->repeating[k], k, from,
                        "its timer function sets timers, so a firing may be skipped or repeated",
                        out);
        object_to_moved(r->by_clock[k], k, from,
                        "a time that is computed from the clock starts over (use ctx.time, and "
                        "give an outbox a `time`)",
                        out);
    }
    if (r->refiring_line != 0)
        warn_in(CODE("switch-timers-refire"), out,
                "its pending records or timers may set timers on line %d that %s has "
                "already fired, and those would fire again",
                r->refiring_line, from);
    if (r->unpaired_line != 0)
        warn_in(CODE("switch-pairs-lost"), out,
                "the join on line %d may have got results that %s has yet to emit, and "
                "their pairs with records that have arrived since would be lost",
                r->unpaired_line, from);
    if (r->published_line != 0)
        warn_in(CODE("switch-over-parked"), out,
                "the timers, windows or buffered records on line %d depend on parked records, and "
                "an earlier version may have published their results, so some may be lost or "
                "repeated (retry or skip those that `leat dlq list` shows; if only this version "
                "has parked one, switch to code that accepts it, or use --accept)",
                r->published_line);
    if (r->unowned_line != 0)
        warn_in(CODE("switch-change-events"), out,
                "the output on line %d makes events of the changes of a view or of `latest`, so "
                "those that its timers, windows or buffers cause would be lost or repeated",
                r->unowned_line);
}

static void write_example(const struct pending_example *x, int fate, struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_text(json, "fate", fates[fate]);
    json_put_text(json, "kind", kinds[x->kind].noun);
    json_put_text(json, "operator", x->op);
    json_put_bytes(json, x->kind == PENDING_RECORD ? "position" : "key", bytes_str(x->key));
    if (x->kind < PENDING_RECORD)
        json_put_bytes(json, "name", bytes_str(x->name));
    json_put_time(json, "time", x->at);
    json_put_close(json, '}');
}

void pending_report_write(const struct pending_report *r, bool with_examples, struct buf *json)
{
    json_put_open(json, "pending", '{');
    for (int k = 0; k < PENDING_KINDS; k++) {
        json_put_open(json, kinds[k].member, '{');
        for (int fate = 0; fate < FATES; fate++)
            if (fate != FATE_UNCERTAIN || r->counts[k][fate] > 0)
                json_put_int(json, fates[fate], r->counts[k][fate]);
        json_put_close(json, '}');
    }
    if (with_examples) {
        json_put_open(json, "examples", '[');
        for (int fate = 0; fate < FATES; fate++)
            for (int i = 0; i < r->n_examples[fate]; i++)
                write_example(&r->examples[fate][i], fate, json);
        json_put_close(json, ']');
    }
    json_put_close(json, '}');
}
