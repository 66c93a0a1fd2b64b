// SPDX-License-Identifier: Apache-2.0
//
// Pairs the parts of two JSON Schemas for the compatibility check. Branches are tried silently; if
// none is compatible, the likeliest is compared again to report why.
//
// Results are memoized per pair. A pair that is reached again while under comparison is assumed
// compatible, which ends recursion. If it then fails, the successes recorded meanwhile are
// discarded. A failure never depends on such an assumption and is kept.
#include "runtime/schema/json/json_compat.h"

#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"

enum { DEPTH_MAX = 4 * VALUE_DEPTH_MAX, STEPS_PER_PAIR = 8, UNMATCHED = -1 };

struct json_pair {
    enum { PAIR_NEW, PAIR_BUSY, PAIR_FITS, PAIR_FAILS, PAIR_REPORTED } state;
    bool assumed;             // recursion reached this pair and assumed it compatible
    struct json_pair *before; // the previous pair found compatible
};

bool json_compat_refuse(struct json_comparison *c, const char *rule, const char *keyword,
                        const char *fmt, ...)
{
    struct buf text = BUF_EMPTY;
    size_t length = c->place.n;
    va_list ap;

    if (c->trying > 0 || !json_compat_spend(c, c->place.n + c->field.n))
        return false;
    va_start(ap, fmt);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);
    if (keyword != NULL || length == 0)
        buf_printf(&c->place, "/%s", keyword != NULL ? keyword : "");
    findings_add_at_pointer(c->findings, rule, buf_cstr(&c->place), buf_cstr(&c->field),
                            buf_cstr(&text));
    c->place.n = length;
    buf_deinit(&text);
    return false;
}

static bool mismatch(struct json_comparison *c, const char *rule, const struct json_part *r,
                     const struct json_part *w, const char *advice)
{
    struct buf written = BUF_EMPTY, read = BUF_EMPTY;

    if (c->trying > 0)
        return false;
    json_part_describe(w, &written);
    json_part_describe(r, &read);
    json_compat_refuse(c, rule, r->keyword, "the writer has %s, and the reader %s: %s",
                       buf_cstr(&written), buf_cstr(&read), advice);
    buf_deinit(&written);
    buf_deinit(&read);
    return false;
}

static bool try_pair(struct json_comparison *c, const struct json_part *r,
                     const struct json_part *w)
{
    c->trying++;
    bool fits = json_compat_reads(c, r, w);
    c->trying--;
    return fits;
}

// Reports why the reader's branch `i` cannot read the writer's `w`. Returns false if it can.
static bool explain_branch(struct json_comparison *c, const struct json_part *r, size_t i,
                           const struct json_part *w)
{
    size_t length = c->place.n;

    if (r->keyword != NULL)
        buf_printf(&c->place, "/%s/%zu", r->keyword, r->branches[i].index);
    bool fits = json_compat_reads(c, r->branches[i].part, w);
    c->place.n = length;
    return !fits;
}

// --- both sides have branches ---

// A bipartite matching between the anyOf, oneOf or allOf branches of two schemas. Each branch of
// the shorter list (a "seeker") needs its own compatible branch of the other (an "offer").
struct matching {
    struct json_comparison *c;
    const struct json_part *r, *w;
    bool writer_seeks;
    int n_seekers, n_offers;
    int *offer_of, *queue;     // per branch of the shorter list: its match; the BFS queue
    int *seeker_of, *found_by; // per branch of the longer list: its match; its BFS parent
};

static const struct json_part *seeker_part(const struct matching *m, int seeker)
{
    return (m->writer_seeks ? m->w : m->r)->branches[seeker].part;
}

static const struct json_part *offer_part(const struct matching *m, int offer)
{
    return (m->writer_seeks ? m->r : m->w)->branches[offer].part;
}

static bool is_compatible(struct matching *m, int seeker, int offer)
{
    const struct json_part *a = seeker_part(m, seeker), *b = offer_part(m, offer);

    return m->writer_seeks ? try_pair(m->c, b, a) : try_pair(m->c, a, b);
}

// Pairs branches greedily. Each search resumes after the last match, so equal lists are cheap.
static void match_greedily(struct matching *m)
{
    int next = 0;

    for (int seeker = 0; seeker < m->n_seekers; seeker++) {
        for (int k = 0; k < m->n_offers && json_compat_spend(m->c, 0); k++) {
            int offer = (next + k) % m->n_offers;

            if (m->seeker_of[offer] != UNMATCHED || !is_compatible(m, seeker, offer))
                continue;
            m->seeker_of[offer] = seeker;
            m->offer_of[seeker] = offer;
            next = offer + 1;
            break;
        }
    }
}

// Searches breadth-first for an augmenting path, to give the unmatched branch `first` a partner.
static bool augment(struct matching *m, int first)
{
    int n_queued = 1;

    m->queue[0] = first;
    for (int offer = 0; offer < m->n_offers; offer++)
        m->found_by[offer] = UNMATCHED;
    for (int i = 0; i < n_queued; i++) {
        for (int offer = 0; offer < m->n_offers && json_compat_spend(m->c, 0); offer++) {
            if (m->found_by[offer] != UNMATCHED || !is_compatible(m, m->queue[i], offer))
                continue;
            m->found_by[offer] = m->queue[i];
            if (m->seeker_of[offer] != UNMATCHED) {
                m->queue[n_queued++] = m->seeker_of[offer];
                continue;
            }
            for (int vacant = offer; vacant != UNMATCHED;) {
                int seeker = m->found_by[vacant], left = m->offer_of[seeker];

                m->seeker_of[vacant] = seeker;
                m->offer_of[seeker] = vacant;
                vacant = left;
            }
            return true;
        }
    }
    return false;
}

// Reports why a branch is unmatched, by comparing it with an unmatched branch of the other schema.
static void explain_seeker(struct matching *m, int seeker)
{
    for (int offer = 0; offer < m->n_offers; offer++) {
        if (m->seeker_of[offer] != UNMATCHED ||
            (offer_part(m, offer)->kind != seeker_part(m, seeker)->kind &&
             !json_compat_both_list(m->c, offer_part(m, offer), seeker_part(m, seeker))))
            continue;
        if (explain_branch(m->c, m->r, (size_t)(m->writer_seeks ? offer : seeker),
                           m->w->branches[m->writer_seeks ? seeker : offer].part))
            return;
        break;
    }
    mismatch(m->c, "branches", m->r, m->w,
             "their branches cannot be paired one to one. Keep the writer's branches unchanged");
}

static bool match(struct json_comparison *c, const struct json_part *r, const struct json_part *w)
{
    struct matching m = {.c = c, .r = r, .w = w, .writer_seeks = w->n <= r->n};
    size_t n = r->n + w->n;
    int seeker = 0;

    c->steps_left -= (int64_t)n;
    if (c->steps_left < 0)
        return false;
    m.n_seekers = (int)(m.writer_seeks ? w : r)->n;
    m.n_offers = (int)n - m.n_seekers;
    m.offer_of = heap_alloc(2 * n * sizeof(int));
    m.seeker_of = m.offer_of + m.n_seekers;
    m.queue = m.offer_of + n;
    m.found_by = m.queue + m.n_seekers;
    for (size_t i = 0; i < n; i++)
        m.offer_of[i] = UNMATCHED;
    match_greedily(&m);
    while (seeker < m.n_seekers && (m.offer_of[seeker] != UNMATCHED || augment(&m, seeker)))
        seeker++;
    if (seeker < m.n_seekers && c->trying == 0)
        explain_seeker(&m, seeker);
    heap_free(m.offer_of);
    return seeker == m.n_seekers;
}

static bool some_branch_reads(struct json_comparison *c, const struct json_part *r,
                              const struct json_part *w)
{
    for (size_t i = 0; i < r->n && c->steps_left >= 0; i++)
        if (try_pair(c, r->branches[i].part, w))
            return true;
    return false;
}

static bool reads_combination(struct json_comparison *c, const struct json_part *r,
                              const struct json_part *w)
{
    bool r_single = r->n_written == 1, w_single = w->n_written == 1;

    // Schema generators make a field optional by wrapping its schema in an anyOf.
    if (c->policy == SCHEMA_LENIENT && r->kind == PART_ANY && w->kind != PART_ANY &&
        some_branch_reads(c, r, w))
        return true;
    if (r->kind != w->kind && r->kind != PART_ANY && !(r_single && w_single) &&
        !(w_single && r->kind == PART_ONE) && !(r_single && w->kind == PART_ALL))
        return mismatch(c, "combination", r, w,
                        "they combine their branches differently, so a written value may be "
                        "invalid. Keep the writer's keyword, or use anyOf");
    if (r->n > w->n && r->kind == PART_ALL)
        return mismatch(c, "branches", r, w,
                        "a written value may not meet the added conditions. Remove them");
    if (r->n < w->n && w->kind != PART_ALL)
        return mismatch(c, "branches", r, w,
                        "values of the removed branches cannot be read. Keep all branches");
    return match(c, r, w);
}

static bool reads_other_kind(struct json_comparison *c, const struct json_part *r,
                             const struct json_part *w)
{
    bool r_chooses = r->kind != PART_ALL || r->n_written == 1;
    bool w_chooses = w->kind == PART_ALL || w->n_written == 1;

    if (r->connect_bytes && w->connect_bytes)
        return true;
    if (r_chooses && some_branch_reads(c, r, w))
        return true;
    for (size_t i = 0; w_chooses && i < w->n && c->steps_left >= 0; i++)
        if (try_pair(c, r, w->branches[i].part))
            return true;
    if (c->trying > 0)
        return false;
    for (size_t i = 0; r_chooses && i < r->n && json_compat_spend(c, 0); i++)
        if (r->branches[i].part->kind == w->kind && explain_branch(c, r, i, w))
            return false;
    for (size_t i = 0; w_chooses && i < w->n && json_compat_spend(c, 0); i++)
        if (w->branches[i].part->kind == r->kind && !json_compat_reads(c, r, w->branches[i].part))
            return false;
    return mismatch(c, "type", r, w,
                    r_chooses ? "not every written value can be read. Keep the type, allow both "
                                "with anyOf, or add a property under a new name"
                              : "a written value may not meet the added conditions. Remove them");
}

// --- any pair ---

static bool compare(struct json_comparison *c, const struct json_part *r, const struct json_part *w)
{
    if (r->kind >= PART_ALL && w->kind >= PART_ALL)
        return reads_combination(c, r, w);
    if (r->kind != w->kind && !json_compat_both_list(c, r, w))
        return reads_other_kind(c, r, w);
    if (r->kind != PART_NOT)
        return json_compat_keywords(c, r, w);
    return try_pair(c, json_part_of(c, w->node->negated), json_part_of(c, r->node->negated)) ||
           json_compat_refuse(c, "not", "not",
                              "the reader's `not` may exclude values that the writer's allows. "
                              "It may only get narrower");
}

static bool compare_once(struct json_comparison *c, const struct json_part *r,
                         const struct json_part *w)
{
    const struct json_part *key[2] = {r, w};
    struct json_pair *pair = hashmap_get(&c->pairs, bytes_of(key, sizeof key));
    const struct json_pair *known = c->fitting;

    if (pair == NULL) {
        pair = arena_zalloc(&c->arena, sizeof *pair);
        hashmap_put(&c->pairs, bytes_of(key, sizeof key), pair);
        c->steps_left -= STEPS_PER_PAIR;
    }
    pair->assumed = pair->state == PAIR_BUSY;
    if (pair->state != PAIR_NEW && (pair->state != PAIR_FAILS || c->trying > 0))
        return pair->state == PAIR_BUSY || pair->state == PAIR_FITS;
    pair->state = PAIR_BUSY;
    if (compare(c, r, w)) {
        *pair = (struct json_pair){.state = PAIR_FITS, .before = c->fitting};
        c->fitting = pair;
        return true;
    }
    for (; pair->assumed && c->fitting != known; c->fitting = c->fitting->before)
        c->fitting->state = PAIR_NEW;
    pair->state = c->trying > 0 ? PAIR_FAILS : PAIR_REPORTED;
    return false;
}

static bool has_subschemas(const struct json_part *p)
{
    return p->kind == PART_OBJECT || p->kind == PART_ARRAY || p->kind >= PART_NOT;
}

bool json_compat_reads(struct json_comparison *c, const struct json_part *r,
                       const struct json_part *w)
{
    bool may_be_long = r->n + w->n > 0 || (r->kind == w->kind && has_subschemas(r)) ||
                       (r->kind == PART_ENUM && w->kind == PART_ENUM);

    if (c->depth == DEPTH_MAX)
        c->steps_left = -1;
    if (!json_compat_spend(c, 0))
        return false;
    if (r->kind == PART_ANYTHING || w->kind == PART_NOTHING)
        return true;
    c->depth++;
    bool fits = may_be_long ? compare_once(c, r, w) : compare(c, r, w);
    c->depth--;
    return fits;
}

int json_schema_reads(const struct schema *reader, const struct schema *writer,
                      enum schema_policy policy, struct findings *f, struct err *e)
{
    struct json_comparison c = {.policy = policy, .findings = f, .steps_left = SCHEMA_STEPS_MAX};
    size_t n_before = f->n[FINDING_REFUSED];

    arena_init(&c.arena);
    hashmap_init(&c.parts, random_entropy_u64());
    hashmap_init(&c.pairs, c.parts.seed);
    const struct json_part *r = json_part_of(&c, json_schema_of(reader)->root);
    bool fits = json_compat_reads(&c, r, json_part_of(&c, json_schema_of(writer)->root));
    json_matcher_deinit(&c.matcher);
    hashmap_deinit(&c.pairs);
    hashmap_deinit(&c.parts);
    arena_deinit(&c.arena);
    buf_deinit(&c.place);
    buf_deinit(&c.field);
    if (c.steps_left < 0)
        return err_set(e, LEAT_ELIMIT,
                       "comparing the two schemas takes more than %d steps or %d levels: use fewer "
                       "or shallower anyOf, oneOf and allOf, and keep their branches in order",
                       SCHEMA_STEPS_MAX, DEPTH_MAX);
    ASSERT(fits == (f->n[FINDING_REFUSED] == n_before));
    return 0;
}
