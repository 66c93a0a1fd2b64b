// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/shard_agreement.h"

#include <string.h>

#include "runtime/base/assert.h"
#include "runtime/record/json_put.h"

static const struct {
    const char *name;
    const char *predicate; // what a waiting shard says of the other; NULL if it does not wait
} stances[STANCES] = {
    [STANCE_READY] = {"ready", NULL},
    [STANCE_ABSTAINS] = {"abstains", NULL},
    [STANCE_BUILDING] = {"building", "is still building it"},
    [STANCE_UNKNOWN] = {"unknown", "has no owner that responds"},
    [STANCE_LACKING] = {"lacking", "is not building this code"},
    [STANCE_BLOCKED] = {"blocked", "is blocked"},
    [STANCE_AWAITS_ANSWER] = {"held", "is held"},
    [STANCE_STOPPED] = {"stopped", "has stopped its build"},
    [STANCE_SWITCHED] = {"switched", NULL},
};

// The id is stored and sent, so it must be the same in every release and on every machine.
uint64_t shard_switch_id(int version, uint64_t code)
{
    return (code ^ (uint64_t)version * UINT64_C(0x9e3779b97f4a7c16)) | 1;
}

enum shard_stance shard_stance_of(const struct shard_vote *own, const struct shard_vote *other)
{
    ASSERT(own->kind == VOTE_BUILDS && own->id != 0);
    switch (other->kind) {
    case VOTE_UNKNOWN:
        return STANCE_UNKNOWN;
    case VOTE_ABSTAINS:
        return STANCE_ABSTAINS;
    case VOTE_RUNS:
        if (other->version != own->version)
            return STANCE_LACKING;
        return other->id == own->id ? STANCE_SWITCHED : STANCE_READY;
    case VOTE_BUILDS:
        return other->id == own->id ? other->stance : STANCE_LACKING;
    }
    UNREACHABLE("a kind of vote");
}

void shard_verdict_add(struct shard_verdict *v, int shard, enum shard_stance stance)
{
    if (stance > v->stance)
        *v = (struct shard_verdict){stance, shard};
}

bool shard_verdict_waits(struct shard_verdict v)
{
    return stances[v.stance].predicate != NULL;
}

bool shard_verdict_is_stuck(struct shard_verdict v)
{
    return shard_verdict_waits(v) && v.stance >= STANCE_LACKING;
}

void shard_verdict_describe(struct shard_verdict v, struct buf *out)
{
    if (!shard_verdict_waits(v))
        buf_append_str(out, "is ready, and takes over with the other shards");
    else
        buf_printf(out, "is ready and waits for the other shards: shard %d %s", v.shard,
                   stances[v.stance].predicate);
}

void shard_verdict_put(struct shard_verdict v, struct buf *json)
{
    json_put_open(json, "waits_for", '{');
    json_put_count(json, "shard", v.stance != STANCE_READY ? v.shard : -1);
    json_put_text(json, "state", stances[v.stance].name);
    json_put_close(json, '}');
}

const char *shard_stance_name(enum shard_stance stance)
{
    return stances[stance].name;
}

enum shard_stance shard_stance_parse(const char *name)
{
    for (int i = 0; i < STANCES; i++)
        if (strcmp(stances[i].name, name) == 0)
            return (enum shard_stance)i;
    return STANCE_UNKNOWN;
}
