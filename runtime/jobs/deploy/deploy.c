// SPDX-License-Identifier: Apache-2.0
//
// Automatic versions: turns an edit into a numbered version, which the rest of leat then deploys
// like any other. The result is the code with a stamp (scripts/code_items.h). It only reads the
// shard's directory, so a server may be running.
//
//   the code                          the stamp
//   is that of a job that is new      version 1
//   equals that of the running build  that build's
//   equals the running code           that code's, so applying it also ends any build
//   is anything else                  the method of edit_verdict.h; the running number for a change
//                                     in place, or else the highest plus one
//
// A rollback takes the code that the running one has replaced. If that has run in a database which
// is still kept and can catch up, the method is METHOD_BACK. Otherwise it is deployed as an edit.
// During a build, a rollback takes the running code. The same source again, as with --recompute or
// newer schemas, replaces nothing, and so adds no step to the history.
#include "runtime/jobs/deploy/deploy.h"

#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "projections/deploy/primary_version_reader.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/connect/kafka/cluster_check.h"
#include "runtime/datadir/job_path.h"
#include "runtime/jobs/deploy/rebuild_pause.h"
#include "runtime/jobs/deploy/deployed_code.h"
#include "runtime/jobs/deploy/rebuild/operator_ids.h"
#include "runtime/jobs/restore/position_file.h"
#include "runtime/jobs/deploy/retained_input_ranges.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/json_put.h"
#include "scripts/code_items.h"
#include "scripts/script.h"

// Limit HISTORY_MAX (Jobs, count): Deployments of a job that `leat rollback` can undo.
// Limit HISTORY_BYTES_MAX (Jobs, bytes): The earlier code that a job keeps for `leat rollback`.
// Older deployments that exceed it cannot be undone, but the last one always can.
enum { HISTORY_MAX = 10, HISTORY_BYTES_MAX = 256 * 1024 };
enum { CARRY_COPIES = 3, MIB = 1024 * 1024 };

// What the shard's directory has.
struct shard_state {
    const struct deployment_request *request;
    struct arena arena;
    struct job_roles roles;
    const char *path;     // the running version's database
    struct bytes running; // its code; empty if it has none
    struct bytes wanted;  // the code of the version that is being built; empty if there is none
};

static bool is_same_code(struct bytes a, struct bytes b, bool with_schemas)
{
    return a.n > 0 && b.n > 0 &&
           script_code_digest(a, with_schemas) == script_code_digest(b, with_schemas);
}

static bool is_stamped(struct bytes code)
{
    return script_code_item(code, CODE_VERSION).n > 0;
}

static struct bytes without_stamp(struct bytes code, struct arena *a)
{
    struct buf out = BUF_EMPTY;

    script_code_select(code, false, &out);
    return arena_move(a, &out);
}

static struct bytes with_item(struct bytes code, const char *kind, struct bytes content,
                              struct arena *a)
{
    struct buf out = BUF_EMPTY;

    script_code_with_item(code, kind, content, &out);
    return arena_move(a, &out);
}

// Returns stamped code without the oldest part of its history.
static struct bytes trim_history(struct bytes code, struct arena *a)
{
    struct bytes codes[HISTORY_MAX], trimmed = BYTES_NULL;
    size_t n = 0, size = 0;

    for (; code.n > 0 && n < HISTORY_MAX; code = script_code_item(code, CODE_EARLIER)) {
        size += code.n - script_code_item(code, CODE_EARLIER).n;
        if (n > 0 && size > HISTORY_BYTES_MAX) {
            break;
        }
        codes[n++] = code;
    }
    while (n > 0) {
        trimmed = with_item(codes[--n], CODE_EARLIER, trimmed, a);
    }
    return trimmed;
}

static const char *path_of(struct shard_state *s, int version)
{
    char *path = job_version_path(s->request->data_dir, plan_instance(s->request->plan), version);
    const char *copy = arena_strdup(&s->arena, path);

    heap_free(path);
    return copy;
}

static int read_shard(struct shard_state *s, struct deployment *out, struct err *e)
{
    const char *data_dir = s->request->data_dir, *instance = plan_instance(s->request->plan);
    struct buf running = BUF_EMPTY, wanted = BUF_EMPTY;

    job_roles_read(data_dir, instance, &s->roles);
    int highest = deployed_code_load(data_dir, instance, &wanted, e);
    bool is_wanted = highest > 0 && highest != s->roles.declined;
    s->wanted = arena_move(&s->arena, &wanted);
    s->wanted.n = is_wanted ? s->wanted.n : 0;
    if (highest < 0) {
        return highest;
    }
    out->runs = s->roles.of[JOB_RUNS];
    highest = (int)max_i64(max_i64(highest, out->runs), s->roles.declined);
    for (const int *v = job_databases(data_dir, instance, &s->arena); *v != 0; v++) {
        highest = (int)max_i64(highest, *v);
        if (s->roles.of[JOB_RUNS] == 0) { // without the file `versions`, the highest one runs
            out->runs = (int)max_i64(out->runs, *v);
        }
    }
    out->free = highest < INT32_MAX ? highest + 1 : highest;
    s->path = path_of(s, out->runs);
    int rc = out->runs != 0 ? primary_file_code(s->path, &running, e) : 0;
    s->running = arena_move(&s->arena, &running);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

// --- results ---

static void take_stamped(struct deployment *out, struct bytes code, const char *effect)
{
    buf_clear(&out->code);
    buf_append_bytes(&out->code, code);
    edit_verdict_deinit(&out->verdict);
    out->verdict = (struct edit_verdict){.method = METHOD_IN_PLACE};
    out->version = out->runs;
    (void)script_code_version(code, &out->version, &out->verdict.method);
    if (out->version == out->runs) { // whatever has brought it there is over
        out->verdict.method = METHOD_IN_PLACE;
    }
    out->is_known = true;
    buf_printf(&out->verdict.effects, "%s\n", effect);
}

// Gives the code the stamp of one that equals it. The paths in the two may differ.
static void take_stamp_of(struct shard_state *s, struct deployment *out, struct bytes code,
                          struct bytes stamped, const char *effect)
{
    struct buf all = BUF_EMPTY;

    buf_append_bytes(&all, code);
    script_code_select(stamped, true, &all);
    take_stamped(out, arena_move(&s->arena, &all), effect);
}

// --- an edit ---

static int load_like(const struct shard_state *s, struct bytes code, struct plan **out,
                     struct err *e)
{
    const struct plan *like = s->request->plan;

    return like->load_other(like, code, like->edition, out, e);
}

// Loads the code with the running version's number, and with the ids of its operators.
static int load_matched(struct shard_state *s, int runs, struct bytes *code, struct plan **out,
                        struct err *e)
{
    struct buf ids = BUF_EMPTY, numbered = BUF_EMPTY;
    struct plan *p = NULL;
    int rc = load_like(s, *code, &p, e);

    if (rc == 0 && !fail_switch("positional_ids")) {
        rc = operator_ids_inherit(p, s->path, &ids, e);
    }
    *code = with_item(*code, CODE_IDS, buf_bytes(&ids), &s->arena);
    script_code_with_version(*code, runs, METHOD_IN_PLACE, &numbered);
    if (rc == 0) {
        rc = load_like(s, buf_bytes(&numbered), out, e);
    }
    plan_free(p);
    buf_deinit(&ids);
    buf_deinit(&numbered);
    return rc;
}

static void add_inputs(struct cluster_check *x, const struct plan *p)
{
    for (int i = 0; p != NULL && i < p->n_nodes; i++) {
        const struct plan_source *source = &p->nodes[i].source;

        if (p->nodes[i].kind == NODE_SOURCE && source->outbox.table == NULL &&
            source->postgres.address == NULL && !plan_is_command_source(&p->nodes[i]) &&
            cluster_check_find(x, source->topic, USE_INPUT) == NULL) {
            cluster_check_add(x, source->topic, USE_INPUT);
        }
    }
}

// Sets *out to the inputs of both plans unless they are local. `old` may be NULL.
static int inspect_cluster(struct shard_state *s, const struct plan *p, const struct plan *old,
                           struct cluster_check **out, struct err *e)
{
    size_t n_nodes = (size_t)p->n_nodes + (old != NULL ? (size_t)old->n_nodes : 0);

    *out = s->request->inputs;
    if (s->request->external == NULL) {
        return 0;
    }
    *out = arena_zalloc(&s->arena, sizeof **out);
    cluster_check_init(*out, &s->arena, n_nodes + 1);
    add_inputs(*out, p);
    add_inputs(*out, old);
    int rc = cluster_check_run(*out, s->request->external, p->job, p->version, e);
    for (size_t i = 0; i < (*out)->n_topics && rc == 0; i++) {
        const struct checked_topic *t = &(*out)->topics[i];

        if (t->records < 0) {
            rc = err_set(e, LEAT_ECONNECT,
                         "topic %s has a partition whose leader does not respond; repeat the "
                         "command when it does",
                         t->name);
        }
    }
    return err_wrap(e, rc, "cannot find out which records the inputs still have");
}

static int find_losses(struct shard_state *s, struct edit_reach *r, int runs, struct err *e)
{
    struct cluster_check *inputs;
    int rc = inspect_cluster(s, r->plan, r->old_plan, &inputs, e);

    if (rc != 0) {
        return rc;
    }
    edit_reach_find_losses(r, s->request->data_dir, runs, inputs);
    for (struct edit_input *x = r->inputs; x < r->inputs + r->n_inputs; x++) {
        x->is_missing = x->is_topic && !plan_is_reply_topic(r->plan, x->topic) &&
                        !plan_is_event_topic(r->plan, x->topic) &&
                        retained_input_is_missing(s->request->data_dir, x->topic, inputs);
    }
    return 0;
}

// Refuses a build that would fill the disk on which the running version writes. The shards build at
// the same time, and each process has a copy of all.
static int check_space(const struct shard_state *s, enum deployment_method method, struct err *e)
{
    int64_t copies = (method == METHOD_CARRY ? CARRY_COPIES : 1) * s->request->plan->shard.count;
    struct statvfs disk;
    struct stat file;

    if (stat(s->path, &file) != 0 || statvfs(s->path, &disk) != 0) {
        return 0;
    }
    int64_t needed = copies * file.st_size;
    int64_t available =
        fail_switch("deploy_disk_full") ? 0 : (int64_t)(disk.f_bavail * disk.f_frsize);
    return available >= needed
               ? 0
               : err_set(e, LEAT_EINVAL,
                         "recomputing job %s needs %lld MiB in %s, and %lld MiB are free: make "
                         "room, or keep the old results with --from-now",
                         s->request->plan->job, (long long)(needed / MIB + 1), s->request->data_dir,
                         (long long)(available / MIB));
}

static void add_pause(const struct shard_state *s, const struct plan *p, struct deployment *out)
{
    struct rebuild_pause pause;

    rebuild_pause_of_version(&pause, s->request->data_dir, p, out->runs);
    if (pause.is_needed) {
        buf_printf(&out->verdict.effects, "%s\n", pause.sentence);
    }
    if (pause.rewrites_spool) {
        warn_in(CODE("deploy-removes-data"), &out->verdict.questions,
                "the new code captures fewer columns from PostgreSQL. With --accept, the others "
                "are erased before the build, so the old code would lack them if the build fails");
    }
}

static int judge(struct shard_state *s, const struct plan *p, struct deployment *out, struct err *e)
{
    const struct deploy_wish *wish = &s->request->wish;
    struct edit_reach reach;
    struct plan *old = NULL;

    // Code that no longer loads must still be replaceable.
    (void)!stored_plan_load_like(&old, p, s->path, false, &(struct err){0});
    int rc = edit_reach_find(&reach, p, old, s->path, e);
    if (rc == 0 && edit_verdict_needs_losses(&reach, wish) &&
        !fail_switch("deploy_ignores_losses")) {
        rc = find_losses(s, &reach, out->runs, e);
    }
    if (rc == 0) {
        rc = edit_verdict_find(&out->verdict, &reach, wish, e);
    }
    if (rc == 0 && method_builds(out->verdict.method)) {
        add_pause(s, p, out);
        rc = check_space(s, out->verdict.method, e);
    }
    edit_reach_deinit(&reach);
    plan_free(old);
    return rc;
}

// `code` has no stamp. `history` is the code that a later rollback is to bring back.
static int decide_edit(struct shard_state *s, struct bytes code, struct bytes history,
                       struct deployment *out, struct err *e)
{
    struct plan *p = NULL;
    bool is_used = false;
    int rc = out->runs != 0 ? jobfile_used(s->path, &is_used, e) : 0;

    if (rc == 0 && (is_used || s->running.n > 0)) {
        rc = load_matched(s, out->runs, &code, &p, e);
        rc = rc == 0 ? judge(s, p, out, e) : rc;
    } else if (rc == 0) {
        out->verdict.method = METHOD_IN_PLACE;
        buf_append_str(&out->verdict.effects, "the job has no stored results yet\n");
    }
    plan_free(p);
    if (rc != 0) {
        return rc;
    }
    // A job that has lost its directory may continue from the position that its version has stored.
    int first = out->runs == 0 ? position_file_version(s->request->data_dir, s->request->plan) : 0;
    out->version =
        method_builds(out->verdict.method) ? out->free : (int)max_i64(max_i64(out->runs, first), 1);
    code = with_item(code, CODE_EARLIER, trim_history(history, &s->arena), &s->arena);
    if (method_builds(out->verdict.method) && out->verdict.questions.n > 0) {
        const char *codes = arena_printf(&s->arena, "%s ", buf_cstr(&out->verdict.implied));

        code = with_item(code, CODE_ACCEPTED, bytes_str(codes), &s->arena);
    }
    script_code_with_version(code, out->version, out->verdict.method, &out->code);
    return 0;
}

static bool is_build_of(const struct shard_state *s, struct bytes code)
{
    const struct deployment_request *r = s->request;
    enum deployment_method method = METHOD_UNDECIDED;

    (void)script_code_version(s->wanted, &(int){0}, &method);
    return method != METHOD_UNDECIDED && is_same_code(code, s->wanted, !r->is_unattended) &&
           !r->wish.from_now && (!r->wish.recompute || method == METHOD_RECOMPUTE);
}

static int decide_code(struct shard_state *s, struct deployment *out, struct err *e)
{
    const struct deployment_request *r = s->request;
    struct bytes code = without_stamp(r->plan->code, &s->arena);
    bool is_same_source = is_stamped(s->running) && is_same_code(code, s->running, false);

    if (is_build_of(s, code)) {
        take_stamp_of(s, out,
                      is_same_code(code, s->wanted, true) ? code
                                                          : without_stamp(s->wanted, &s->arena),
                      s->wanted, "the build of this code continues");
        return 0;
    }
    if (is_same_source && !r->wish.recompute && is_same_code(code, s->running, true)) {
        take_stamp_of(s, out, code, s->running,
                      s->wanted.n > 0 ? "this code runs, and the build of other code is abandoned"
                      : s->roles.retired != 0 ? "continues where it was retired"
                                              : "nothing has changed");
        return 0;
    }
    int rc = decide_edit(
        s, code, is_same_source ? script_code_item(s->running, CODE_EARLIER) : s->running, out, e);
    if (rc == 0 && is_same_source) {
        buf_append_str(&out->verdict.effects,
                       "the code is unchanged, so `leat rollback` does not undo this, but the last "
                       "change of the code\n");
    }
    if (rc == 0 && is_same_source && r->is_unattended && out->verdict.method != METHOD_IN_PLACE) {
        warn_job(CODE("not-reloaded"), plan_instance(r->plan),
                 "continuing with the schemas of the last run, since the newest ones change stored "
                 "results: `leat reload %s` deploys them",
                 r->plan->job);
        take_stamped(out, s->running, "nothing has changed");
    }
    return rc;
}

int deployment_load_matched(const struct plan *p, const char *path, struct plan **out,
                            struct err *e)
{
    struct deployment_request request = {.plan = p};
    struct shard_state *s = heap_zalloc(sizeof *s);

    s->request = &request;
    s->path = path;
    struct bytes code = without_stamp(p->code, &s->arena);
    int rc = load_matched(s, 1, &code, out, e);
    arena_deinit(&s->arena);
    heap_free(s);
    return rc;
}

// --- a rollback ---

// Returns 1 if the earlier code can continue in the database that it has left, or 0, or an error.
static int can_catch_up(struct shard_state *s, struct bytes earlier, int version, int runs,
                        struct err *e)
{
    const char *path = path_of(s, version);
    struct plan *running = NULL, *p = NULL;
    struct cluster_check *inputs = NULL;
    struct buf stored = BUF_EMPTY;
    struct err ignored = {0};
    bool can = version != runs && version != s->roles.draft &&
               primary_file_code(path, &stored, &ignored) == 0 &&
               is_same_code(buf_bytes(&stored), earlier, true) &&
               load_like(s, s->running, &running, &ignored) == 0 &&
               rebuild_check_rollback(running, version, &ignored) == 0 &&
               load_like(s, earlier, &p, &ignored) == 0;
    int rc = can ? inspect_cluster(s, p, NULL, &inputs, e) : 0;

    can = can && rc == 0 && retained_input_can_resume(s->request->data_dir, path, inputs);
    plan_free(p);
    plan_free(running);
    buf_deinit(&stored);
    return rc != 0 ? rc : can;
}

// Code with `version` cannot take another number. If it declares the running version, it is applied
// in place, and otherwise it must catch up in its own database.
static int go_back_to_numbered(struct shard_state *s, struct bytes earlier, struct deployment *out,
                               struct err *e)
{
    struct plan *p = NULL;
    int rc = load_like(s, earlier, &p, e);

    if (rc != 0) {
        return rc;
    }
    take_stamped(out, earlier, "the earlier code declares its version, and runs as that");
    out->version = p->version;
    if (p->version == out->runs && jobfile_may_open(p, &(struct jobfile_options){.path = s->path},
                                                    &(struct err){0}) == LEAT_EINVAL) {
        warn_in(CODE("deploy-from-now"), &out->verdict.questions,
                "the earlier code declares the running version, so nothing is computed again. With "
                "--accept, it applies only to records from now on, and tables that it lacks are "
                "deleted");
    }
    plan_free(p);
    int can = out->version == out->runs ? 1 : can_catch_up(s, earlier, out->version, out->runs, e);
    if (can == 0) {
        return err_set(e, LEAT_EINVAL,
                       "the earlier code of job %s declares version %d, which cannot catch up, "
                       "because its database or its input is gone: deploy that code with edition = "
                       "5 and without `version`",
                       s->request->plan->job, out->version);
    }
    return can < 0 ? can : 0;
}

static int decide_rollback(struct shard_state *s, struct deployment *out, struct err *e)
{
    struct bytes earlier = script_code_item(s->running, CODE_EARLIER);
    enum deployment_method method = METHOD_UNDECIDED;
    int version = 0;

    if (s->wanted.n > 0) {
        bool continues = is_same_code(s->wanted, earlier, false);

        take_stamped(out, continues ? s->wanted : s->running,
                     continues ? "the rollback continues" : "the build is abandoned");
        return 0;
    }
    if (earlier.n == 0) {
        return err_set(e, LEAT_ENOTFOUND,
                       "job %s has no earlier deployment to go back to: deploy the code that it is "
                       "to run",
                       s->request->plan->job);
    }
    if (!script_code_version(earlier, &version, &method) || method == METHOD_UNDECIDED) {
        return go_back_to_numbered(s, earlier, out, e);
    }
    int can = can_catch_up(s, earlier, version, out->runs, e);
    if (can < 0) {
        return can;
    }
    if (can == 0) {
        return decide_edit(s, without_stamp(earlier, &s->arena),
                           script_code_item(earlier, CODE_EARLIER), out, e);
    }
    script_code_with_version(with_item(earlier, CODE_ACCEPTED, BYTES_NULL, &s->arena), version,
                             METHOD_BACK, &out->code);
    out->version = version;
    out->verdict.method = METHOD_BACK;
    buf_append_str(&out->verdict.effects, "the earlier code catches up, with its own tables\n");
    return 0;
}

int deployment_decide(struct deployment *out, const struct deployment_request *request,
                      struct err *e)
{
    struct shard_state *s = heap_zalloc(sizeof *s);

    ASSERT(out->code.n == 0 && (request->plan->is_automatic || request->wish.is_rollback));
    s->request = request;
    int rc = read_shard(s, out, e);
    if (rc == 0) {
        rc = request->wish.is_rollback ? decide_rollback(s, out, e) : decide_code(s, out, e);
    }
    out->keeps_code = s->roles.retired == 0 && out->version == out->runs &&
                      is_same_code(buf_bytes(&out->code), s->running, true);
    ASSERT(rc != 0 || (out->version > 0 && out->code.n > 0)); // invariant 7
    arena_deinit(&s->arena);
    heap_free(s);
    return rc;
}

void deployment_deinit(struct deployment *d)
{
    buf_deinit(&d->code);
    edit_verdict_deinit(&d->verdict);
}

// A shard that has the stamp already must not get another. A method that suits a shard which has
// lost input suits the others too. One that has read nothing accepts anything, and so ranks lowest,
// apart from a rollback to a kept database, which needs that of every shard.
int deployment_rank(const struct deployment *d)
{
    int rank = d->is_known ? 1 : 0;

    rank = 2 * rank + (d->verdict.questions.n > 0);
    rank = 2 * rank + d->verdict.has_lost_input;
    return METHODS * rank + (d->verdict.method == METHOD_BACK ? 0 : (int)d->verdict.method);
}

// --- reports ---

static bool take_line(struct bytes *rest, struct bytes *line)
{
    const uint8_t *end = rest->n > 0 ? memchr(rest->p, '\n', rest->n) : NULL;

    if (end == NULL) {
        return false;
    }
    *line = bytes_of(rest->p, (size_t)(end - rest->p));
    *rest = bytes_of(end + 1, rest->n - line->n - 1);
    return true;
}

void deployment_json(const struct deployment *d, struct buf *out)
{
    struct bytes rest = buf_bytes(&d->verdict.effects), line;

    json_put_open(out, "decision", '{');
    json_put_text(out, "method", deployment_method_name(d->verdict.method));
    json_put_bool(out, "keeps_code", d->keeps_code);
    json_put_open(out, "effects", '[');
    while (take_line(&rest, &line)) {
        json_put_string(out, NULL, line);
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
    json_put_open(out, "questions", '[');
    for (size_t i = 0; i < d->verdict.questions.n; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "code", d->verdict.questions.items[i].kind->code);
        json_put_text(out, "message", d->verdict.questions.items[i].message);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

void deployment_text(const struct deployment *d, const char *job, struct buf *out)
{
    struct bytes rest = buf_bytes(&d->verdict.effects), line;

    for (bool is_first = true; take_line(&rest, &line); is_first = false) {
        buf_printf(out, " %s%s %.*s\n", is_first ? job : "", is_first ? ":" : " ", BYTES_FMT(line));
    }
    for (size_t i = 0; i < d->verdict.questions.n; i++) {
        buf_append_str(out, i == 0 ? " `leat deploy` asks first:\n   " : "   ");
        diagnostic_write(&d->verdict.questions.items[i], out);
        buf_append_byte(out, '\n');
    }
    if (method_builds(d->verdict.method)) {
        buf_append_str(
            out, " The build may end with a question about timers, windows or failing records.\n");
    }
}
