// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/service_problems.h"

#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/monitor/node_snapshot.h"

// The size after which a report omits further problems, which are the least severe.
enum { REPORTED_BYTES_MAX = 128 * 1024 };

// Returns whether each process detects this kind for itself, from what all of them know.
static bool is_point_of_view(enum problem_kind kind)
{
    return kind == PROBLEM_NO_LEADER || kind == PROBLEM_NO_OWNER ||
           kind == PROBLEM_UNDER_REPLICATED || kind == PROBLEM_MIXED_VERSIONS;
}

static bool counts(const struct problem *p)
{
    return p->number != 0 || p->is_early;
}

void service_problems_report(const struct problems *own, struct buf *json)
{
    size_t start = json->n;

    json_put_open(json, "problems", '[');
    for (size_t i = 0; i < own->n && json->n - start < REPORTED_BYTES_MAX; i++) {
        const struct problem *p = &own->list[i];

        if (!counts(p) || is_point_of_view(p->kind) || fail_switch("problems_stay_local")) {
            continue;
        }
        json_put_open(json, NULL, '{');
        json_put_text(json, "code", problem_codes[p->kind]);
        json_put_text(json, "subject", p->subject);
        json_put_int(json, "since_ms", p->since);
        json_put_text(json, "sentence", p->sentence);
        json_put_text(json, "outage", p->fails_only_here ? NULL : p->outage);
        json_put_bool(json, "advisory", p->fails_only_here);
        json_put_bool(json, "early", p->is_early);
        json_put_text(json, "next", p->next);
        json_put_text(json, "page", p->page);
        json_put_text(json, "place", p->place);
        json_put_text(json, "job", p->job);
        json_put_text(json, "group", p->group);
        json_put_close(json, '}');
    }
    json_put_close(json, ']');
}

// --- the union ---

static const char *copy(struct arena *a, const char *text)
{
    return text != NULL ? arena_strdup(a, text) : NULL;
}

static void add_own(struct problems *all, struct problem p, const struct server_snapshot *f)
{
    const char **texts[] = {&p.subject, &p.job,   &p.group, &p.sentence,
                            &p.next,    &p.place, &p.page,  &p.outage};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        *texts[i] = copy(&all->arena, *texts[i]);
    }
    if (!is_point_of_view(p.kind)) {
        p.process = copy(&all->arena, f->address);
        p.node = f->node != NULL ? f->node->cluster.role.node : 0;
    }
    ARRAY_PUSH(all->list, all->n, all->cap, p);
}

// Adds a problem from a report, unless its code is that of a later release.
static void add_reported(struct problems *all, const struct peer_snapshot *peer,
                         const struct value *v)
{
    struct arena *a = &all->arena;
    const char *code = json_get_text(v, "code", "", a);
    struct problem p = {.subject = json_get_text(v, "subject", "", a),
                        .since = json_get_int(v, "since_ms", 0, a),
                        .sentence = json_get_text(v, "sentence", "", a),
                        .outage = json_get_text(v, "outage", NULL, a),
                        .is_advisory = json_get_flag(v, "advisory", a),
                        .is_early = json_get_flag(v, "early", a),
                        .next = json_get_text(v, "next", NULL, a),
                        .page = json_get_text(v, "page", NULL, a),
                        .place = json_get_text(v, "place", NULL, a),
                        .job = json_get_text(v, "job", NULL, a),
                        .group = json_get_text(v, "group", NULL, a),
                        .process = copy(a, peer->address),
                        .node = peer->node};

    while (p.kind < PROBLEM_KINDS && strcmp(problem_codes[p.kind], code) != 0) {
        p.kind++;
    }
    if (p.kind < PROBLEM_KINDS) {
        ARRAY_PUSH(all->list, all->n, all->cap, p);
    }
}

static void add_peer(struct problems *all, const struct peer_snapshot *peer)
{
    struct value_iter it;
    struct value entry;
    struct bytes name;

    if (!value_is_array(&peer->problems)) {
        return;
    }
    value_iter_init(&it, &peer->problems, &all->arena);
    while (value_iter_next(&it, &name, &entry, NULL) == 1) {
        add_reported(all, peer, &entry);
    }
}

static int compare_subjects(const struct problem *a, const struct problem *b)
{
    return a->kind != b->kind ? (int)a->kind - (int)b->kind : strcmp(a->subject, b->subject);
}

static int by_identity(const void *left, const void *right)
{
    const struct problem *a = left, *b = right;
    int order = compare_subjects(a, b);

    return order != 0
               ? order
               : strcmp(a->process != NULL ? a->process : "", b->process != NULL ? b->process : "");
}

// Merges `p` into another process's identical finding about the same job or group, if one of the
// first `n` problems is that. Two machines with the same fault remain two problems.
static bool merge_repeated(struct problem *list, size_t n, const struct problem *p)
{
    if (p->job == NULL && p->group == NULL) {
        return false;
    }
    while (n-- > 0 && compare_subjects(&list[n], p) == 0) {
        if (by_identity(&list[n], p) != 0 && strcmp(list[n].sentence, p->sentence) == 0) {
            list[n].outage = list[n].outage != NULL ? list[n].outage : p->outage;
            list[n].is_advisory = list[n].is_advisory && p->is_advisory;
            return true;
        }
    }
    return false;
}

void service_problems_merge(struct problems *all, const struct problems *own,
                            const struct server_snapshot *f)
{
    struct problems now = {.last_number = all->last_number};
    size_t n_kept = 0;

    for (size_t i = 0; i < own->n; i++) {
        if (counts(&own->list[i])) {
            add_own(&now, own->list[i], f);
        }
    }
    for (const struct peer_snapshot *peer = f->peers; peer != NULL; peer = peer->next) {
        add_peer(&now, peer);
    }
    if (now.n > 0) {
        qsort(now.list, now.n, sizeof *now.list, by_identity);
    }
    for (size_t i = 0; i < now.n; i++) {
        struct problem p = now.list[i];
        const struct problem *was =
            all->n > 0 ? bsearch(&p, all->list, all->n, sizeof p, by_identity) : NULL;

        if (!merge_repeated(now.list, n_kept, &p)) {
            bool was_reported = was != NULL && was->number != 0;

            p.number = p.is_early ? 0 : was_reported ? was->number : ++now.last_number;
            now.list[n_kept++] = p;
        }
    }
    now.n = n_kept;
    problems_deinit(all);
    *all = now;
}
