// SPDX-License-Identifier: Apache-2.0
//
// /v1/groups: consumer groups with their lag, and offset resets. A group name may contain slashes,
// so its path parameter accepts them too.
//
// A reset first computes all new offsets; a dry run ends there. The offsets are then committed in
// one OffsetCommit request, which the coordinator rejects if the group has members.
#include "runtime/browse/seek_position.h"
#include "runtime/api/broker_call.h"
#include "runtime/base/array.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/http/pagination_cursor.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/wire/messages.h"

#define OTHER_GROUP "group:"
#define FAR_BEYOND 1000000000 // an offset this far past the end is probably a Unix timestamp

enum { MOVES_MAX = 100000, OTHER_GROUPS_MAX = 100 };
enum { READ_AHEAD = 100 }; // groups read beyond a page, in case some are hidden

// --- reading ---

static void put_member(const struct described_member *m, struct buf *out)
{
    json_put_bytes(out, "member", m->id);
    json_put_bytes(out, "client", m->client_id);
    json_put_bytes(out, "host", m->host);
}

static void put_offset(const struct describe_offset *o, const struct describe_partition *p,
                       struct buf *out)
{
    static const struct described_member nobody;

    json_put_open(out, NULL, '{');
    json_put_text(out, "topic", o->topic);
    json_put_int(out, "partition", o->partition);
    json_put_count(out, "committed", o->committed);
    json_put_time(out, "committed_at", o->commit_ms);
    json_put_count(out, "start", p->start);
    json_put_count(out, "end", p->end);
    lag_put((struct lag){p->lag, p->lag_ms}, out);
    put_member(o->member != NULL ? o->member : &nobody, out);
    json_put_close(out, '}');
}

static void put_members(const struct described_group *g, struct buf *out)
{
    json_put_open(out, "members", '[');
    for (size_t i = 0; i < g->n_members; i++) {
        json_put_open(out, NULL, '{');
        put_member(&g->members[i], out);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static void put_group(struct broker_call *d, const struct described_group *g, bool each)
{
    struct lag lag = {0, 0};

    json_put_open(d->out, NULL, '{');
    json_put_bytes(d->out, "group", g->id);
    json_put_text(d->out, "state", g->state);
    json_put_text(d->out, "protocol", g->protocol);
    put_members(g, d->out);
    json_put_open(d->out, "topics", '[');
    for (size_t i = 0; i < g->n_offsets; i++)
        if (i == 0 || strcmp(g->offsets[i].topic, g->offsets[i - 1].topic) != 0)
            json_put_text(d->out, NULL, g->offsets[i].topic);
    if (each) {
        json_put_close(d->out, ']');
        json_put_open(d->out, "partitions", '[');
    }
    for (size_t i = 0; i < g->n_offsets; i++) {
        struct describe_partition p = lag_add_offset(&lag, d->broker, &g->offsets[i]);

        if (each)
            put_offset(&g->offsets[i], &p, d->out);
    }
    json_put_close(d->out, ']');
    lag_put(lag, d->out);
    json_put_close(d->out, '}');
}

// Removes the offsets of the topics that the caller may not describe.
static void hide_topics(const struct broker_call *d, struct described_group *g)
{
    size_t n = 0;

    for (size_t i = 0; i < g->n_offsets; i++)
        if (caller_may_describe_topic(d->call->caller, g->offsets[i].topic))
            g->offsets[n++] = g->offsets[i];
    g->n_offsets = n;
}

// Removes the groups that the caller may not describe, and the hidden topics of the others.
static void hide_groups(const struct broker_call *d, struct describe_groups *all)
{
    size_t n = 0;

    if (caller_sees_all(d->call->caller))
        return;
    for (size_t i = 0; i < all->n; i++) {
        if (!caller_may(d->call->caller, PERMIT_DESCRIBE_GROUP, all->groups[i].id))
            continue;
        hide_topics(d, &all->groups[i]);
        all->groups[n++] = all->groups[i];
    }
    all->n = n;
}

// Lists one page. It reads on past hidden groups, so that the cursor never names one.
static int list(struct broker_call *d, struct err *e)
{
    struct bytes after = http_after(d->call), last = BYTES_NULL;
    size_t limit = d->call->limit, n = 0;

    json_put_open(d->out, NULL, '{');
    json_put_open(d->out, "items", '[');
    for (bool more = true; more && n <= limit;) {
        struct describe_groups *part;
        TRY(describe_groups_page(d->broker, after, limit + READ_AHEAD, &part, e));
        more = part->more;
        if (more)
            after = arena_copy(d->arena, part->groups[part->n - 1].id);
        hide_groups(d, part);
        for (size_t i = 0; i < part->n && n++ < limit; i++) {
            put_group(d, &part->groups[i], false);
            if (n == limit)
                last = arena_copy(d->arena, part->groups[i].id);
        }
        describe_groups_free(part);
    }
    json_put_close(d->out, ']');
    http_cursor_put(d->out, n > limit ? last : BYTES_NULL);
    json_put_close(d->out, '}');
    return 0;
}

// Looks up one consumer group. The caller frees *out after a failure too.
static int find_group(struct broker_call *d, const char *id, struct describe_groups **out,
                      struct err *e)
{
    int rc = describe_groups(d->broker, bytes_str(id), out, e);

    if (rc == 0)
        hide_groups(d, *out);
    if (rc != 0 || (*out)->n > 0)
        return rc;
    struct hosted_job *job =
        caller_may_read_job(d->call->caller, id) ? server_job(api_server(d->call), id) : NULL;

    if (job == NULL)
        return err_set(e, LEAT_ENOTFOUND, "there is no group %.200s; `leat groups` lists them", id);
    hosted_job_release(job);
    return err_set(e, LEAT_ENOTFOUND,
                   "%s is a job and not a group: its offsets are part of its tables, and `leat "
                   "inputs %s` shows them",
                   id, id);
}

static int show(struct broker_call *d, struct err *e)
{
    struct describe_groups *found;
    int rc = find_group(d, http_text(d->call, "group"), &found, e);

    if (rc == 0)
        put_group(d, found->groups, true);
    describe_groups_free(found);
    return rc;
}

// --- planning a reset ---

struct move {
    const char *topic;
    int32_t partition;
    int64_t old, new; // offsets before and after the reset; old < 0: the group has none
    int64_t distance; // records that the reset skips; negative if it rewinds
};

struct reset {
    struct broker_call *request;
    struct describe_groups *own; // the group to reset
    struct hashmap others;       // the struct describe_groups of each group to copy offsets from
    struct hashmap planned;      // the index in `moves` of each partition
    bool dry;
    int64_t now_ms;
    struct move *moves;
    size_t n, cap;
    size_t n_requested; // partitions that the request names, including repeats
};

static int64_t committed_of(const struct described_group *g, const struct move *m)
{
    const struct describe_offset *o = described_group_offset(g, m->topic, m->partition);

    return o != NULL ? o->committed : -1;
}

static int read_other(struct reset *r, const char *id, const struct move *m, struct seek *out,
                      struct err *e)
{
    struct describe_groups *other = hashmap_get(&r->others, bytes_str(id));

    if (other == NULL && r->others.n == OTHER_GROUPS_MAX)
        return err_set(e, LEAT_ETOOBIG, "a reset is limited to the offsets of %d other groups",
                       OTHER_GROUPS_MAX);
    if (other == NULL) {
        if (find_group(r->request, id, &other, e) != 0) {
            describe_groups_free(other);
            return e->code;
        }
        hashmap_put(&r->others, bytes_str(id), other);
    }
    *out = (struct seek){SEEK_OFFSET, committed_of(other->groups, m)};
    if (out->n >= 0)
        return 0;
    return err_set(e, LEAT_EINVAL, "the group %s has no offset for %s/%d", id, m->topic,
                   m->partition);
}

static int read_target(struct reset *r, const char *to, const struct move *m, struct seek *out,
                       struct err *e)
{
    if (to != NULL && bytes_starts(bytes_str(to), BYTES_LIT(OTHER_GROUP)))
        return read_other(r, to + strlen(OTHER_GROUP), m, out, e);
    if (to == NULL || !seek_parse(to, r->now_ms, out))
        return err_set(e, LEAT_EINVAL,
                       "a reset target must be oldest, newest, an offset, " SEEK_TIMES
                       ", -N, +N or group:NAME, not \"%s\"",
                       to != NULL ? to : "");
    if (out->kind == SEEK_SHIFT && !r->dry)
        return err_set(e, LEAT_EINVAL,
                       "a repeated request would move by %s twice: use dry_run, and send each "
                       "partition's `new` as its `to`",
                       to);
    if (out->kind == SEEK_SHIFT && m->old < 0)
        return err_set(e, LEAT_EINVAL, "the group has no offset for %s/%d to count from", m->topic,
                       m->partition);
    return 0;
}

// Records a partition's new offset. If a partition is named twice, the last target wins.
static void note_move(struct reset *r, struct move m)
{
    struct arena *arena = r->request->arena;
    struct bytes key = bytes_str(arena_printf(arena, "%s/%d", m.topic, m.partition));
    size_t *index = hashmap_get(&r->planned, key);

    if (index != NULL) {
        r->moves[*index] = m;
        return;
    }
    index = arena_alloc(arena, sizeof *index);
    *index = r->n;
    hashmap_put(&r->planned, key, index);
    ARRAY_PUSH(r->moves, r->n, r->cap, m);
}

static int plan_move(struct reset *r, struct uuid topic, struct move m, const char *to,
                     struct err *e)
{
    struct seek target = {0};
    struct slot *slot;
    int64_t from = 0;

    if (r->n_requested++ == MOVES_MAX)
        return err_set(e, LEAT_ETOOBIG, "a reset is limited to %d partitions", MOVES_MAX);
    if (!http_require(r->request->call, PERMIT_READ_TOPIC, bytes_str(m.topic)))
        return LEAT_EINVAL;
    m.old = committed_of(r->own->groups, &m);
    if (read_target(r, to, &m, &target, e) != 0)
        return e->code;
    int rc = describe_hold(r->request->broker, topic, m.partition, DESCRIBE_OPEN, &slot, e);

    if (rc == 0)
        rc = seek_find(target, slot, m.old, &m.new, e);
    if (rc == 0 && target.kind == SEEK_OFFSET && target.n - m.new >= FAR_BEYOND)
        rc = err_set(e, LEAT_EINVAL,
                     "offset %s is far beyond the end, %lld: use newest, or " SEEK_TIMES, to,
                     (long long)m.new);
    if (rc == 0) // clamps the old offset, since retention may have deleted that record
        rc = seek_find((struct seek){SEEK_SHIFT, 0}, slot, m.old, &from, e);
    if (slot != NULL)
        broker_slot_release(slot);
    m.distance = m.new - from;
    note_move(r, m);
    return err_wrap(e, rc, "%s/%d", m.topic, m.partition);
}

// Computes the new offsets for one entry of the request's `partitions`: one partition, or a topic.
static int plan_choice(struct reset *r, const struct value *choice, const char *to, struct err *e)
{
    static const struct http_field fields[] = {
        {"topic", HTTP_TEXT, "the topic", HTTP_REQUIRED},
        {"partition", HTTP_INT, "the partition", HTTP_OPTIONAL},
        {"to", HTTP_TEXT, "the target", HTTP_OPTIONAL},
        {0}};
    struct broker_call *d = r->request;

    if (!http_check_object(d->call, choice, fields))
        return LEAT_EINVAL;
    const char *name = json_get_text(choice, "topic", NULL, d->arena),
               *own = json_get_text(choice, "to", NULL, d->arena);
    struct value only = json_get(choice, "partition", d->arena);
    struct broker_topic t;

    if (!http_require(d->call, PERMIT_READ_TOPIC, bytes_str(name)))
        return LEAT_EINVAL;
    TRY(broker_call_find_topic(d, name, &t, e));
    if (only.type == VALUE_INT)
        TRY(broker_call_check_partition(&t, only.i, e));
    int32_t first = only.type == VALUE_INT ? (int32_t)only.i : 0;
    int32_t end = only.type == VALUE_INT ? first + 1 : t.n_partitions;

    for (int32_t p = first; p < end; p++)
        TRY(plan_move(r, t.id, (struct move){.topic = name, .partition = p}, own != NULL ? own : to,
                      e));
    return 0;
}

static int plan(struct reset *r, struct err *e)
{
    struct value all = http_member(r->request->call, "partitions"), choice;
    const char *to = http_text(r->request->call, "to");
    const struct described_group *g = r->own->groups;
    struct value_iter it;
    struct bytes name;
    int rc = 0;

    if (value_is_nil(&all)) {
        for (const struct describe_offset *o = g->offsets; o < g->offsets + g->n_offsets && rc == 0;
             o++)
            rc = plan_move(r, o->topic_id,
                           (struct move){.topic = o->topic, .partition = o->partition}, to, e);
    } else {
        value_iter_init(&it, &all, r->request->arena);
        while (rc == 0 && (rc = value_iter_next(&it, &name, &choice, e)) == 1)
            rc = plan_choice(r, &choice, to, e);
    }
    return rc == 0 && r->n == 0 ? err_set(e, LEAT_EINVAL, "there is no partition to reset") : rc;
}

// --- committing a reset ---

static int refuse_members(const struct described_group *g, struct err *e)
{
    SCOPED(buf_deinit) struct buf names = BUF_EMPTY;

    for (size_t i = 0; i < g->n_members; i++)
        buf_printf(&names, "%s%.*s at %.*s", i > 0 ? ", " : "", BYTES_FMT(g->members[i].client_id),
                   BYTES_FMT(g->members[i].host));
    err_set(e, LEAT_EEXISTS, "a group cannot be reset while it has members; stop them first: %s",
            buf_cstr(&names));
    return LEAT_EEXISTS;
}

static int commit(struct reset *r, struct err *e)
{
    struct arena *arena = r->request->arena;
    struct offset_commit_request *q = WIRE_NEW(arena, offset_commit_request, 1);
    struct offset_commit_response res;

    if (r->own->groups->n_members > 0)
        return refuse_members(r->own->groups, e);
    q->group_id = r->own->groups->id;
    q->topics.items = WIRE_NEW(arena, offset_commit_request_topic, r->n);
    for (size_t i = 0; i < r->n; i++) {
        struct offset_commit_request_topic *t = &q->topics.items[q->topics.n++];

        t->name = bytes_str(r->moves[i].topic);
        t->partitions.n = 1;
        t->partitions.items = WIRE_NEW(arena, offset_commit_request_partition, 1);
        t->partitions.items->partition_index = r->moves[i].partition;
        t->partitions.items->committed_offset = r->moves[i].new;
    }
    int rc = broker_call_send(r->request, WIRE_OFFSET_COMMIT, 8, q, &res, e);

    for (size_t i = 0; i < r->n && rc == 0; i++)
        rc = err_wrap(
            e, broker_call_error(res.topics.items[i].partitions.items->error_code, BYTES_NULL, e),
            "%s/%d", r->moves[i].topic, r->moves[i].partition);
    return rc;
}

static void put_reset(const struct reset *r, struct buf *out)
{
    buf_append_byte(out, '{');
    json_put_bytes(out, "group", r->own->groups->id);
    json_put_bool(out, "dry_run", r->dry);
    put_members(r->own->groups, out);
    json_put_open(out, "partitions", '[');
    for (size_t i = 0; i < r->n; i++) {
        const struct move *m = &r->moves[i];

        json_put_open(out, NULL, '{');
        json_put_text(out, "topic", m->topic);
        json_put_int(out, "partition", m->partition);
        json_put_count(out, "old", m->old);
        json_put_int(out, "new", m->new);
        json_put_int(out, "again", m->distance < 0 ? -m->distance : 0);
        json_put_int(out, "skipped", m->distance > 0 ? m->distance : 0);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}

static int reset(struct broker_call *d, struct err *e)
{
    struct reset r = {.request = d,
                      .dry = http_bool(d->call, "dry_run"),
                      .now_ms = clock_wall_ms(clock_system())};
    int rc = find_group(d, http_text(d->call, "group"), &r.own, e);
    void *other;

    hashmap_init(&r.planned, random_entropy_u64());
    hashmap_init(&r.others, r.planned.seed);
    if (rc == 0)
        rc = plan(&r, e);
    if (rc == 0 && !r.dry)
        rc = commit(&r, e);
    if (rc == 0)
        put_reset(&r, d->out);
    heap_free(r.moves);
    describe_groups_free(r.own);
    for (size_t i = 0; hashmap_next(&r.others, &i, NULL, &other);)
        describe_groups_free(other);
    hashmap_deinit(&r.others);
    hashmap_deinit(&r.planned);
    return rc;
}

// --- routes ---

const struct http_route route_groups = {
    .verb = "GET",
    .path = "/v1/groups",
    .name = "list_groups",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "Lists the consumer groups with their members, and their lag in records and time.",
    .list = true,
    BROKER_HANDLER(list)};

const struct http_route route_group = {
    .verb = "GET",
    .path = "/v1/groups/*group",
    .name = "get_group",
    .scope = SCOPE_READ,
    .permission = PERMIT_DESCRIBE_GROUP,
    .summary = "Shows a group with the offset, lag and owner of each partition.",
    BROKER_HANDLER(show)};

const struct http_route route_group_reset = {
    .verb = "POST",
    .path = "/v1/groups/*group/offsets",
    .name = "reset_group",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_GROUP,
    .summary = "Resets the offsets of a group that has no members. A relative target needs "
               "`dry_run`, because a retried request would move the offsets twice: to apply it, "
               "send the absolute offsets from the response.",
    .members =
        {{"to", HTTP_TEXT,
          "oldest, newest, an offset, a time, group:NAME; with dry_run also -N or +N",
          HTTP_OPTIONAL},
         {"partitions", HTTP_ARRAY,
          "objects with `topic`, and optionally `partition` and `to` (default: all of the group's)",
          HTTP_OPTIONAL},
         {"dry_run", HTTP_BOOL, "only report what would happen", HTTP_OPTIONAL}},
    BROKER_HANDLER(reset)};
