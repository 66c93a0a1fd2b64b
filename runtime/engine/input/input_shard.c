// SPDX-License-Identifier: Apache-2.0
//
// Hash partitioning of a job's input: selects a shard's partitions, and verifies for each record
// what the plan's analysis has assumed about its key (plan/plan_shard.h).
#include "runtime/engine/input/input.h"

#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/plural.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/partitioner.h"

enum { KEY_SHOWN_MAX = 40 };

struct shown_key {
    char text[2 * KEY_SHOWN_MAX + 8];
};

void input_select_partitions(const struct plan *p, const struct plan_source *s,
                             struct source_topic *t)
{
    if (!plan_is_sharded(p) || s->broadcast)
        return;
    t->first = p->shard.index;
    t->stride = p->shard.count;
}

int input_check_partition_count(const struct input_source *s, int32_t n_partitions, struct err *e)
{
    int shards = s->sharded != NULL ? s->sharded->shard.count : 1;

    if (n_partitions % shards == 0)
        return 0;
    return err_set(e, LEAT_ESTOPPED,
                   "input %s has %lld partition%s, which is not a multiple of the job's %d shards, "
                   "so a key's shard is not defined. Use a new job name with a number of shards "
                   "that divides %d. Only if no record was written with that many partitions, you "
                   "can give the topic %d and reload the job",
                   s->plan->topic, COUNTED(n_partitions), shards, n_partitions,
                   (n_partitions / shards + 1) * shards);
}

// Formats the start of a key: in quotes if it is printable ASCII, and else in hexadecimal.
static struct shown_key show_key(struct bytes key)
{
    size_t n = key.n < KEY_SHOWN_MAX ? key.n : KEY_SHOWN_MAX, printable = 0;
    const char *more = n < key.n ? "..." : "";
    struct shown_key out;

    while (printable < n && key.p[printable] >= ' ' && key.p[printable] <= '~')
        printable++;
    if (printable == n) {
        snprintf(out.text, sizeof out.text, "\"%.*s%s\"", (int)n, n > 0 ? (const char *)key.p : "",
                 more);
        return out;
    }
    size_t at = (size_t)snprintf(out.text, sizeof out.text, "0x");
    for (size_t i = 0; i < n; i++)
        at += (size_t)snprintf(out.text + at, sizeof out.text - at, "%02x", key.p[i]);
    snprintf(out.text + at, sizeof out.text - at, "%s", more);
    return out;
}

// librdkafka sends an empty key to a random partition, like a missing one.
static bool is_keyless(const struct plan *p, struct bytes key)
{
    return bytes_is_null(key) || (key.n == 0 && p->crc32_keys);
}

static int wrong_shard(const struct plan *p, struct bytes key, struct err *e)
{
    int murmur2 = partitioner_murmur2(key, p->shard.count);
    int crc32 = partitioner_crc32(key, p->shard.count);
    const char *advice = "The producer must choose partitions by the hash of the key";

    if (crc32 == p->shard.index)
        advice = "If all producers use CRC32, set partitioner = \"crc32\" in the job";
    else if (murmur2 == p->shard.index)
        advice = "If all producers use murmur2, remove `partitioner` from the job";
    return err_set(e, LEAT_EKEY,
                   "the key %s is in shard %d of %d, but the job expects %s: murmur2 (Java, leat) "
                   "gives shard %d and CRC32 (librdkafka) gives shard %d. %s",
                   show_key(key).text, p->shard.index, p->shard.count, plan_partitioner_name(p),
                   murmur2, crc32, advice);
}

int input_check_key(const struct input_source *s, struct bytes key, struct err *e)
{
    const struct plan *p = s->sharded;

    // An empty key is still a key for the job's operators, so it cannot go unchecked.
    if (bytes_is_null(key) && !s->plan->needs_key)
        return 0;
    if (is_keyless(p, key))
        return err_set(e, LEAT_EKEY,
                       "the record has %s key, so it can be in any shard, but the job needs "
                       "related records in the same shard. The producer must set keys",
                       bytes_is_null(key) ? "no" : "an empty");
    if (plan_shard_of_key(p, key) == p->shard.index || fail_switch("no_partitioner_check"))
        return 0;
    return wrong_shard(p, key, e);
}

int input_check_key_field(const struct input_source *s, const struct input_raw *raw,
                          struct event *ev, struct err *e)
{
    struct expr_env env = {.event = ev, .now = raw->now, .arena = raw->arena};
    struct bytes key = raw->record->key;
    const char *name = s->plan->key.text;
    char digits[24];
    struct value v;
    int rc = expr_eval(s->plan->key.compiled, &env, &v, e);

    // No operator can group by a field that is nil, so such a record may be in any shard.
    if (rc != 0 || value_is_nil(&v) || fail_switch("no_key_field_check"))
        return rc;
    if (v.type != VALUE_INT && v.type != VALUE_TEXT && v.type != VALUE_BYTES)
        return err_set(e, LEAT_EKEY,
                       "the job declares key = \"%s\", but that field is %s, not a string or an "
                       "integer",
                       name, value_type_name(&v));

    struct bytes field =
        v.type != VALUE_INT
            ? v.s
            : bytes_of(digits, (size_t)snprintf(digits, sizeof digits, "%lld", (long long)v.i));
    if (!bytes_is_null(key) && bytes_eq(field, key))
        return 0;
    return err_set(e, LEAT_EKEY,
                   "the job declares key = \"%s\", but that field is %s and the record's key is "
                   "%s. The producer must send the field as the key",
                   name, show_key(field).text, bytes_is_null(key) ? "missing" : show_key(key).text);
}
