// SPDX-License-Identifier: Apache-2.0
//
// The actions that list, add, rotate and remove bearer tokens. Only the response of an addition or
// a rotation ever contains a token's secret.
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/minmax.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/access/access_actions.h"

#define OVERLAP_DEFAULT "24h"

// Writes the fields of a token, without its hash.
static void put_token(const struct token *t, struct buf *out)
{
    int64_t now = clock_wall_ms(clock_system());
    struct bytes rest = bytes_str(t->grants);
    enum token_scope scope;
    struct bytes pattern;

    json_put_text(out, "name", t->name);
    json_put_text(out, "id", t->id);
    json_put_open(out, "scopes", '[');
    while (token_next_grant(&rest, &scope, &pattern))
        json_put_textf(out, NULL, "%s=%.*s", token_scope_name(scope), BYTES_FMT(pattern));
    json_put_close(out, ']');
    json_put_time(out, "created", t->created_ms);
    json_put_time(out, "expires", t->expires_ms != 0 ? t->expires_ms : INT64_MIN);
    json_put_bool(out, "expired", token_expired(t, now));
    json_put_text(out, "previous_id", token_overlaps(t, now) ? t->previous.id : NULL);
    json_put_time(out, "overlap_ends", token_overlaps(t, now) ? t->previous.expires_ms : INT64_MIN);
}

// Writes the response of a change. `secret` may be empty.
static void respond(const struct access_call *c, const struct token *t, struct bytes secret)
{
    json_put_open(c->out, NULL, '{');
    put_token(t, c->out);
    if (secret.n > 0)
        json_put_bytes(c->out, "token", secret);
    json_put_close(c->out, '}');
}

// The error does not repeat the name, which may be a token that was given by mistake.
static int find_token(struct authorizer *a, struct bytes name, struct token *out, struct err *e)
{
    struct buf key = BUF_EMPTY, value = BUF_EMPTY;

    access_key_token(name, &key);
    bool found = authorizer_get(a, buf_bytes(&key), &value);

    if (found)
        access_entry_token((struct access_entry){buf_bytes(&key), buf_bytes(&value)}, out);
    buf_deinit(&key);
    buf_deinit(&value);
    if (found)
        return 0;
    err_set(e, LEAT_ENOTFOUND, "no token has this name; `leat token list` shows them");
    return LEAT_ENOTFOUND;
}

int access_list_tokens(struct access_call *c, struct err *e)
{
    struct access_entry *all;
    size_t n = authorizer_list(c->authorizer, ACCESS_TOKEN, c->arena, &all);
    struct token t;

    (void)e;
    json_put_open(c->out, NULL, '{');
    json_put_open(c->out, "tokens", '[');
    for (size_t i = 0; i < n; i++) {
        access_entry_token(all[i], &t);
        json_put_open(c->out, NULL, '{');
        put_token(&t, c->out);
        json_put_close(c->out, '}');
    }
    json_put_close(c->out, ']');
    json_put_close(c->out, '}');
    return 0;
}

// --- adding ---

// Reads the field of one scope: a flag for `metrics` and `admin`, otherwise a list of patterns.
static int read_scope(const struct access_call *c, enum token_scope scope, struct token *t,
                      struct err *e)
{
    const char *field = token_scope_name(scope);
    struct bytes *patterns = NULL;

    if (scope == TOKEN_METRICS || scope == TOKEN_ADMIN)
        return json_get_flag(&c->body, field, c->arena)
                   ? token_add_grant(t, scope, BYTES_LIT("*"), e)
                   : 0;
    int n = access_read_strings(c, field, &patterns, e);
    int level = scope == TOKEN_PURGE ? LEVEL_OF(PURGE) : 0;

    if (scope == TOKEN_DEPLOY)
        level = LEVEL_OF(DEPLOYMENT_RECORD);
    if (n > 0 && feature_level() < level)
        return err_set(e, LEAT_EEXISTS,
                       "the scope %s needs feature level %d, and the cluster uses %d: upgrade "
                       "all nodes and run `leat nodes raise`",
                       field, level, feature_level());
    for (int i = 0; i < n; i++)
        if (token_add_grant(t, scope, patterns[i], e) != 0)
            return LEAT_EINVAL;
    return n < 0 ? n : 0;
}

static int read_expiry(const struct access_call *c, struct token *t, struct err *e)
{
    struct bytes text = json_get_bytes(&c->body, "expires", c->arena);
    int64_t ms = 0;

    if (bytes_is_null(text) || bytes_eq_str(text, "never"))
        return 0;
    if (duration_parse(text, &ms) == 0 && ms <= DATETIME_MAX - t->created_ms)
        t->expires_ms = t->created_ms + ms;
    else if (datetime_parse(text, &ms) == 0)
        t->expires_ms = ms;
    if (t->expires_ms <= t->created_ms || t->expires_ms > DATETIME_MAX)
        return err_set(e, LEAT_EINVAL,
                       "expires must be a duration such as 90d, a time in the future, or never, "
                       "not \"%.*s\"",
                       BYTES_FMT(text));
    return 0;
}

static int read_token(const struct access_call *c, struct token *t, struct err *e)
{
    int rc = token_init(t, json_get_bytes(&c->body, "name", c->arena), e);

    t->created_ms = clock_wall_ms(clock_system());
    for (enum token_scope scope = 0; rc == 0 && scope < TOKEN_SCOPES; scope++)
        rc = read_scope(c, scope, t, e);
    if (rc == 0 && t->grants[0] == 0)
        return err_set(e, LEAT_EINVAL,
                       "a token needs at least one scope: read, query, produce, command, deploy, "
                       "purge, metrics or admin");
    return rc == 0 ? read_expiry(c, t, e) : rc;
}

static int plan_addition(void *arg, struct authorizer *a, struct access_changes *out, struct err *e)
{
    const struct token *t = arg;

    if (authorizer_has_token(a, bytes_str(t->name)))
        return err_set(e, LEAT_EEXISTS,
                       "the token %s already exists: choose another name, or remove it first",
                       t->name);
    access_changes_put_token(out, t);
    return 0;
}

int access_add_token(struct access_call *c, struct err *e)
{
    struct buf text = BUF_EMPTY;
    struct token t;
    int rc = read_token(c, &t, e);

    if (rc == 0)
        rc = token_generate(&t, &text, e);
    if (rc == 0)
        rc = access_commit(c, plan_addition, &t, e);
    if (rc == 0)
        respond(c, &t, buf_bytes(&text));
    buf_deinit(&text);
    return rc;
}

// --- rotating ---

struct rotation {
    const struct access_call *call;
    struct token fresh; // the new id and hash, the time of the rotation, and the new expiry
    bool sets_expiry;
    bool is_repeated; // it replaces the new secret of a rotation in progress
    int64_t overlap_ms;
    struct token result;
};

static int read_rotation(const struct access_call *c, struct rotation *r, struct err *e)
{
    struct bytes overlap = json_get_bytes(&c->body, "overlap", c->arena);

    *r = (struct rotation){.call = c,
                           .fresh = {.created_ms = clock_wall_ms(clock_system())},
                           .sets_expiry =
                               !bytes_is_null(json_get_bytes(&c->body, "expires", c->arena)),
                           .is_repeated = json_get_flag(&c->body, "again", c->arena)};
    if (bytes_is_null(overlap))
        overlap = BYTES_LIT(OVERLAP_DEFAULT);
    if (!bytes_eq_str(overlap, "0") && (duration_parse(overlap, &r->overlap_ms) != 0 ||
                                        r->overlap_ms > DATETIME_MAX - r->fresh.created_ms))
        return err_set(e, LEAT_EINVAL, "overlap must be a duration such as 24h, or 0, not \"%.*s\"",
                       BYTES_FMT(overlap));
    if (r->overlap_ms > 0 && feature_level() < LEVEL_OF(TOKEN_OVERLAP))
        return err_set(e, LEAT_EEXISTS,
                       "a token with two secrets needs feature level %d, and the cluster uses %d: "
                       "upgrade all nodes and run `leat nodes raise`, or use an overlap of 0",
                       LEVEL_OF(TOKEN_OVERLAP), feature_level());
    return read_expiry(c, &r->fresh, e);
}

// Returns the secret that still works after the rotation of `t`, if any.
static struct token_previous secret_to_keep(const struct rotation *r, const struct token *t)
{
    int64_t now = r->fresh.created_ms;
    struct token_previous kept = t->previous;

    if (r->overlap_ms == 0 || token_expired(t, now) || fail_switch("token_without_overlap"))
        return (struct token_previous){0};
    if (!r->is_repeated) {
        memcpy(kept.id, t->id, sizeof kept.id);
        memcpy(kept.hash, t->hash, sizeof kept.hash);
        kept.expires_ms = t->expires_ms != 0 ? t->expires_ms : INT64_MAX;
    }
    kept.expires_ms = min_i64(kept.expires_ms, now + r->overlap_ms);
    return kept;
}

static int plan_rotation(void *arg, struct authorizer *a, struct access_changes *out, struct err *e)
{
    struct rotation *r = arg;
    struct token *t = &r->result;
    int64_t now = r->fresh.created_ms;

    if (find_token(a, r->call->name, t, e) != 0)
        return LEAT_ENOTFOUND;
    if (token_expired(t, now) && !r->sets_expiry)
        return err_set(e, LEAT_EEXISTS,
                       "the token %s has expired: give a new expiry with --expires", t->name);
    if (token_overlaps(t, now) && !r->is_repeated && r->overlap_ms > 0)
        return err_set(e, LEAT_EEXISTS,
                       "the previous secret of the token %s still works: run `leat token "
                       "end-overlap` first, or replace a lost new secret with --again",
                       t->name);
    if (!token_overlaps(t, now) && r->is_repeated)
        return err_set(e, LEAT_EEXISTS, "the token %s has only one secret: rotate without --again",
                       t->name);
    t->previous = secret_to_keep(r, t);
    memcpy(t->id, r->fresh.id, sizeof t->id);
    memcpy(t->hash, r->fresh.hash, sizeof t->hash);
    if (r->sets_expiry)
        t->expires_ms = r->fresh.expires_ms;
    if (token_expired(t, t->previous.expires_ms))
        t->previous.expires_ms = t->expires_ms;
    access_changes_put_token(out, t);
    return 0;
}

int access_rotate_token(struct access_call *c, struct err *e)
{
    struct buf text = BUF_EMPTY;
    struct rotation r;
    int rc = read_rotation(c, &r, e);

    c->token_change = "rotated to";
    if (rc == 0)
        rc = token_generate(&r.fresh, &text, e);
    if (rc == 0)
        rc = access_commit(c, plan_rotation, &r, e);
    if (rc == 0)
        respond(c, &r.result, buf_bytes(&text));
    buf_deinit(&text);
    return rc;
}

static int plan_end_of_overlap(void *arg, struct authorizer *a, struct access_changes *out,
                               struct err *e)
{
    struct rotation *r = arg;

    if (find_token(a, r->call->name, &r->result, e) != 0)
        return LEAT_ENOTFOUND;
    // It commits even without a previous secret, which this node may not have applied yet.
    r->result.previous = (struct token_previous){0};
    access_changes_put_token(out, &r->result);
    return 0;
}

int access_end_token_overlap(struct access_call *c, struct err *e)
{
    struct rotation r = {.call = c};

    c->token_change = "ended the overlap, keeping";
    int rc = access_commit(c, plan_end_of_overlap, &r, e);

    if (rc == 0)
        respond(c, &r.result, BYTES_NULL);
    return rc;
}

// --- removing ---

static int plan_removal(void *arg, struct authorizer *a, struct access_changes *out, struct err *e)
{
    const struct access_call *c = arg;
    struct token t;

    if (find_token(a, c->name, &t, e) != 0)
        return LEAT_ENOTFOUND;
    access_changes_remove_token(out, c->name);
    return 0;
}

int access_remove_token(struct access_call *c, struct err *e)
{
    int rc = access_commit(c, plan_removal, c, e);

    if (rc != 0)
        return rc;
    json_put_open(c->out, NULL, '{');
    json_put_bytes(c->out, "removed", c->name);
    json_put_close(c->out, '}');
    return 0;
}
