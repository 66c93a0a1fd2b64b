// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/deploy/deploy_report.h"

#include <stdio.h>

#include "projections/inspect/job_report.h"
#include "runtime/base/err_tag.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/jobs/deploy/rebuild/version_files.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/record/json_put.h"
#include "scripts/code_items.h"

enum { LINES_AROUND = 3, EXCERPT_BYTES_MAX = 4096 };

static void put_excerpt(const char *file, long line, struct buf *out)
{
    long first = line > LINES_AROUND ? line - LINES_AROUND : 1;
    struct buf text = BUF_EMPTY;
    FILE *f = fopen(file, "re");
    int ch;

    if (f == NULL)
        return;
    for (long n = 1; n - LINES_AROUND <= line && (ch = getc(f)) != EOF; n += ch == '\n')
        if (n >= first && text.n < EXCERPT_BYTES_MAX)
            buf_append_byte(&text, (uint8_t)ch);
    fclose(f);
    json_put_int(out, "line", line);
    json_put_int(out, "first", first);
    json_put_text(out, "excerpt",
                  plan_postgres_has_password(buf_cstr(&text))
                      ? "-- not shown, since it may have a password\n"
                      : buf_cstr(&text));
    buf_deinit(&text);
}

// Appends the error, with an excerpt of `file` unless that is NULL.
static void put_load_error(const char *file, const struct err *e, struct buf *out)
{
    json_put_bool(out, "changed", true);
    json_put_text(out, "take_up", "no");
    json_put_open(out, "mistake", '{');
    json_put_text(out, "detail", e->text);
    if (file != NULL && e->tag == ERR_TAG_LINE && e->position > 0)
        put_excerpt(file, e->position, out);
    json_put_close(out, '}');
}

// Returns "now" if a reload would succeed, "from-now" or "accept" if it needs that option, and
// else "no".
static const char *reload_mode(const struct preview *o, const struct server_config *c)
{
    if (o->start == VERSION_REFUSED)
        return "no";
    if (o->plan->is_automatic)
        return o->deployment.verdict.questions.n > 0 ? "accept" : "now";
    if (!preview_same_version(o) || o->c.unused)
        return "now";
    if (preview_has_class(o, UPGRADE_REMOVED) && !c->drop)
        return "no";
    if (o->c.differences.class != UPGRADE_REBUILD)
        return "now";
    return o->c.differences.from_now ? "from-now" : "no";
}

static void put_preview(struct preview *o, const struct hosted_job *j,
                        const struct server_config *c, struct buf *out)
{
    if (preview_is_rebuild(o))
        retained_input_inspect(&o->left, c->data_dir, o->plan, o->against, NULL);
    json_put_bool(out, "changed",
                  j->plan == NULL || o->c.differences.n > 0 ||
                      !bytes_eq(script_source(o->plan), script_source(j->plan)));
    json_put_text(out, "take_up", reload_mode(o, c));
    json_put_name(out, "plan");
    preview_json(o, out);
}

void deploy_report_changes(const struct hosted_job *j, const struct server_config *c,
                           struct bytes code, struct buf *out)
{
    struct script_options options = c->script;
    struct err e = {0};

    options.code = code;
    options.shard_index = j->shard;
    struct preview o = {.file = j->file, .plan = preview_load(j->file, &options, &e)};
    o.cluster = c->cluster;
    if (o.plan != NULL) {
        o.file = arena_strdup(&o.arena, o.plan->file);
    }
    json_put_text(out, "file", o.file);
    if (o.plan != NULL && preview_compare(&o, c->data_dir, &e) == 0) {
        put_preview(&o, j, c, out);
    } else {
        put_load_error(code.n == 0 ? j->file : NULL, &e, out);
    }
    preview_deinit(&o);
}

int deploy_report_upgrades(const struct hosted_job *j, struct buf *out, struct err *e)
{
    struct arena arena = {0};
    struct report r;

    report_open(&r, j->db, &arena);
    report_upgrades(&r, out);
    int rc = report_close(&r, e);
    arena_deinit(&arena);
    return rc;
}

static void put_digest(struct buf *out, const char *name, const struct plan *p)
{
    char text[sizeof(uint64_t) * 2 + 1];

    (void)snprintf(text, sizeof text, "%016llx",
                   (unsigned long long)script_code_digest(p->code, false));
    json_put_text(out, name, text);
}

void deploy_report_live(const struct hosted_job *j, struct buf *out)
{
    struct job_status s;

    if (j->plan == NULL) {
        return;
    }
    hosted_job_read((struct hosted_job *)j, &s);
    put_digest(out, "code", j->plan);
    // The old version also answers for a moment after the switch, until it is replaced.
    if (j->rebuild != NULL && rebuild_wanted(j->rebuild)->plan->version != j->plan->version) {
        put_digest(out, "wanted", rebuild_wanted(j->rebuild)->plan);
    }
    json_put_bool(out, "settled", s.state != JOB_RUNNING || (s.looked && !s.is_promoted));
    json_put_text(out, "stopped", s.state == JOB_STOPPED ? s.why : NULL);
}

void deploy_report_reloaded(const struct hosted_job *j, struct buf *out)
{
    bool builds = rebuild_is_active(j->rebuild);
    const struct plan *p = (builds ? rebuild_wanted(j->rebuild) : j)->plan;

    json_put_text(out, "job", j->plan->job);
    json_put_int(out, "version", p->version);
    if (p->is_automatic) {
        put_digest(out, "code", p);
    }
    if (builds) {
        rebuild_write(j->rebuild, REBUILD_UNFINISHED, out);
    }
}

void deploy_report_versions(const struct hosted_job *j, const char *data_dir,
                            enum rebuild_detail detail, struct buf *out)
{
    struct job_roles roles = {0};

    if (j->plan != NULL) {
        job_roles_read(data_dir, plan_instance(j->plan), &roles);
    }
    json_put_text(out, "job", hosted_job_name(j));
    if (j->plan != NULL && plan_is_sharded(j->plan)) {
        json_put_int(out, "shard", j->shard);
        json_put_int(out, "shards", j->plan->shard.count);
    }
    if (j->plan != NULL &&
        (rebuild_is_active(j->rebuild) ? rebuild_wanted(j->rebuild) : j)->plan->is_automatic) {
        json_put_bool(out, "automatic", true);
        json_put_bool(out, "can_roll_back", script_code_item(j->plan->code, CODE_EARLIER).n > 0);
    }
    json_put_int(out, "revision", roles.revision);
    json_put_int(out, "runs", roles.of[JOB_RUNS]);
    json_put_int(out, "previous", version_files_previous(&roles));
    json_put_int(out, "declined", roles.declined);
    json_put_open(out, "kept", '[');
    for (int i = 0; j->plan != NULL && i < roles.n_kept; i++) {
        json_put_open(out, NULL, '{');
        json_put_int(out, "version", roles.kept[i].version);
        json_put_time(out, "until", roles.kept[i].since + j->plan->rebuild.keep_ms);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    if (j->rebuild != NULL) {
        struct job_status s;

        hosted_job_read((struct hosted_job *)j, &s);
        json_put_bool(out, "starting", s.state == JOB_RUNNING && (!s.looked || s.is_promoted));
        rebuild_write(j->rebuild, detail, out);
    }
}
