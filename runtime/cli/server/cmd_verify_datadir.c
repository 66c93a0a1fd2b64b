// SPDX-License-Identifier: Apache-2.0
//
// leat verify: prints the damage that verify_datadir.h finds in a data directory, with advice for
// each finding.
#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/command.h"
#include "runtime/backup/verify_datadir.h"
#include "runtime/base/plural.h"
#include "runtime/broker/metadata/metadata.h"
#include "runtime/cli/access/access_client.h"
#include "runtime/cli/job/mirror_commands.h"
#include "runtime/cli/server/copy_check.h"
#include "runtime/cli/server/partition_damage.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/jobs/verify_job_database.h"
#include "runtime/record/json_put.h"

struct verdict {
    const char *kind;
    const char *advice;
};

struct report {
    struct verify_datadir verify;
    bool json;
    bool is_of_node;            // whether the directory belongs to a node of a cluster
    struct buf reported;        // the last partition that the server was told about, as TOPIC/N
    struct buf findings;        // with --json: the findings so far, as comma-separated objects
    struct buf mirror_findings; // likewise; these say nothing about the directory
    int64_t n_damaged, n_unchecked;
    int64_t n_uncompared;         // the copies of replicated jobs for which there were no checksums
    int64_t n_mirrors, n_drifted; // the mirrors that were compared, and the sinks that differ
    bool has_uncompared_mirrors;
};

static const char restore_records[] =
    "Stop the server and restore the records from a backup. Without a backup, move consumers past "
    "these offsets (for a job: leat inputs resume JOB INPUT --from OFFSET --reason TEXT), or copy "
    "the readable records to a new topic.";

static const char copy_records[] =
    "Do not skip records: the other nodes have their own copies. A running node now copies the "
    "partition again. If this node is stopped, start it and run leat verify again. If the damage "
    "remains, see leat docs partition-damaged.";

static struct verdict general_verdict_of(const struct verify_datadir_finding *f)
{
    static const struct verdict of_partition[] = {
        [FINDING_CORRUPT] = {"corrupt", restore_records},
        [FINDING_MISSING] = {"missing", restore_records},
        [FINDING_WRONG_INDEX] = {"wrong index",
                                 "Stop the server and remove this file. The index is "
                                 "rebuilt from the segment."},
        [FINDING_TORN] = {"torn tail",
                          "Nothing to do. It is after the last position known to be durable, where "
                          "a crash leaves unfinished writes, and the next start truncates it."},
        [FINDING_DERIVED] = {"rebuildable", "No record is lost. At its next start the server "
                                            "rebuilds this file or works without it."},
    };
    static const struct verdict of_subject[] = {
        [VERIFY_DATADIR_METADATA] =
            {"corrupt", "Stop the server and restore meta.db from a backup. Leave topics/ as it "
                        "is: partition.metadata in each of its directories names the topic."},
        [VERIFY_DATADIR_CHANGED_ROWS] =
            {"corrupt", "It is damaged or was edited. Check the topics, settings, users and ACLs. "
                        "Then stop the server, and restore meta.db from a backup or run leat "
                        "verify --accept-metadata."},
        [VERIFY_DATADIR_STRAY_TOPIC] =
            {"stray", "Its records are not served. Restore a meta.db that contains the topic, or "
                      "remove the directory; its partition.metadata has the name."},
        [VERIFY_DATADIR_JOB] =
            {"corrupt", "Stop the server and restore the job (leat restore DIR --job JOB), or move "
                        "the job's directory away: the job then reads its inputs from the "
                        "start, and may publish its outputs again (see leat docs backup)."},
        [VERIFY_DATADIR_COPY] =
            {"damaged copy", "Check the disk. The state log has the job's state, and the server "
                             "rebuilds a copy in which it finds damage. If the server is stopped, "
                             "move this directory away before you start it."},
        [VERIFY_DATADIR_UNCOMPARED] = {"not compared", "Run leat verify again while the server "
                                                       "runs and its copy has caught up."},
        [VERIFY_DATADIR_VIEW] = {"wrong view",
                                 "Give the job a new version with rebuild = { carry = true }, "
                                 "which keeps its tables and recomputes its views. If the server "
                                 "numbers its versions, run leat deploy FILE --recompute."},
        [VERIFY_DATADIR_SEARCH] = {"wrong search index",
                                   "Deploy the job without that `search` and the queries that use "
                                   "it, and then with them, which builds the index again."},
        [VERIFY_DATADIR_OUTDATED] = {"outdated",
                                     "Another version of SQLite may have computed it. Start "
                                     "the job, which repairs that, and run leat verify again. A "
                                     "version that is only kept is repaired by a rollback."},
        [VERIFY_DATADIR_MIRROR] =
            {"wrong mirror",
             "If you have skipped these rows (leat dlq list JOB --state skipped), correct or "
             "delete them in the job. Otherwise find out what else writes the table, and run "
             "leat outbox repair JOB SINK."},
        [VERIFY_DATADIR_UNCOMPARED_MIRROR] = {"mirror not compared",
                                              "Only a running sink can compare its mirrors: see "
                                              "leat docs mirror-checks."},
        [VERIFY_DATADIR_UNCHECKED] = {"unchecked", "Remove the cause and run leat verify again."},
    };

    if (f->subject != VERIFY_DATADIR_PARTITION)
        return of_subject[f->subject];
    if (f->finding->kind == FINDING_CORRUPT && f->finding->offset < 0)
        return (struct verdict){"corrupt",
                                "No record is lost, but duplicates from earlier producers may go "
                                "undetected. Restore the file from a backup."};
    return of_partition[f->finding->kind];
}

static struct verdict verdict_of(const struct report *r, const struct verify_datadir_finding *f)
{
    struct verdict verdict = general_verdict_of(f);

    if (r->is_of_node && f->subject == VERIFY_DATADIR_PARTITION && finding_is_damage(f->finding))
        verdict.advice = copy_records;
    return verdict;
}

static void add_text(struct buf *json, const char *name, const char *text)
{
    if (text != NULL)
        json_put_text(json, name, text);
}

static void add_number(struct buf *json, const char *name, int64_t number)
{
    if (number >= 0)
        json_put_int(json, name, number);
}

static void add_finding(struct report *r, const struct verify_datadir_finding *f, bool is_damage,
                        struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_bool(json, "damage", is_damage);
    add_text(json, "kind", verdict_of(r, f).kind);
    add_text(json, "file", f->path);
    add_text(json, "topic", f->topic);
    add_number(json, "partition", f->partition);
    add_number(json, "position", f->finding->pos);
    add_number(json, "bytes", f->finding->bytes > 0 ? f->finding->bytes : -1);
    add_number(json, "first_offset", f->finding->offset);
    add_number(json, "next_offset", f->finding->end_offset);
    add_text(json, "why", f->finding->what);
    add_text(json, "advice", verdict_of(r, f).advice);
    json_put_close(json, '}');
}

static void print_finding(const struct report *r, const struct verify_datadir_finding *f)
{
    SCOPED(buf_deinit) struct buf what = BUF_EMPTY, lines = BUF_EMPTY;

    if (f->topic != NULL)
        buf_printf(&what, "partition %s/%d: ", f->topic, f->partition);
    finding_describe(f->finding, &what);
    wrap_append(&lines, stdout, 2, "%s", buf_cstr(&what));
    wrap_append(&lines, stdout, 2, "%s", verdict_of(r, f).advice);
    terminal_printf(stdout, "%s: %s\n%s\n", verdict_of(r, f).kind, f->path, buf_cstr(&lines));
}

// Tells the server about a damaged partition. The findings of one partition are consecutive.
static void report_once(struct report *r, const struct verify_datadir_finding *f)
{
    struct buf name = BUF_EMPTY;

    buf_printf(&name, "%s/%d", f->topic, f->partition);
    if (!bytes_eq(buf_bytes(&name), buf_bytes(&r->reported)))
        partition_damage_report(r->verify.dir, f->topic, f->partition);
    buf_deinit(&r->reported);
    r->reported = name;
}

static void on_finding(struct verify_datadir *s, const struct verify_datadir_finding *f)
{
    struct report *r = container_of(s, struct report, verify);
    bool is_open = f->subject == VERIFY_DATADIR_UNCHECKED || f->subject == VERIFY_DATADIR_OUTDATED;
    bool is_uncompared = f->subject == VERIFY_DATADIR_UNCOMPARED;
    bool is_damage = !is_open && !is_uncompared && finding_is_damage(f->finding);

    r->n_damaged += is_damage;
    r->n_unchecked += is_open;
    r->n_uncompared += is_uncompared;
    if (r->json)
        add_finding(r, f, is_damage, &r->findings);
    else
        print_finding(r, f);
    // A running node knows how far it has synced, so it can tell a torn tail from damage.
    bool is_suspect = is_damage || (r->is_of_node && f->finding->kind == FINDING_TORN);
    if (is_suspect && f->subject == VERIFY_DATADIR_PARTITION && f->topic != NULL)
        report_once(r, f);
}

static void check_copies(struct report *r)
{
    struct copy_check check = {.data_dir = r->verify.dir};
    SCOPED(arena_deinit) struct arena arena = {0};

    for (const char **at = job_instances(check.data_dir, &arena); *at != NULL; at++) {
        struct verify_finding what = {
            .kind = FINDING_CORRUPT, .pos = -1, .offset = -1, .end_offset = -1};
        struct err e = {0};
        int rc = copy_check_run(&check, *at, &e);

        if (rc == 0)
            continue;
        enum verify_datadir_subject subject = rc == LEAT_ECORRUPT ? VERIFY_DATADIR_COPY
                                              : rc == LEAT_EAGAIN ? VERIFY_DATADIR_UNCOMPARED
                                                                  : VERIFY_DATADIR_UNCHECKED;

        snprintf(what.what, sizeof what.what, "%.*s", (int)sizeof what.what - 1,
                 rc == LEAT_EAGAIN ? "there are no checksums for this copy, so it may be damaged"
                                   : e.text);
        on_finding(&r->verify, &(struct verify_datadir_finding){
                                   subject, arena_printf(&arena, PATH_JOB, check.data_dir, *at),
                                   NULL, -1, &what});
    }
    copy_check_deinit(&check);
}

static void report_mirror(struct report *r, enum verify_datadir_subject subject, const char *path,
                          const char *text)
{
    struct verify_finding what = {
        .kind = FINDING_CORRUPT, .pos = -1, .offset = -1, .end_offset = -1};
    struct verify_datadir_finding f = {subject, path, NULL, -1, &what};

    snprintf(what.what, sizeof what.what, "%s", text);
    r->n_drifted += subject == VERIFY_DATADIR_MIRROR;
    r->has_uncompared_mirrors = r->has_uncompared_mirrors || subject != VERIFY_DATADIR_MIRROR;
    if (r->json)
        add_finding(r, &f, false, &r->mirror_findings);
    else
        print_finding(r, &f);
}

static void check_sink(struct report *r, struct api_client *q, const char *job, const char *sink)
{
    struct arena *a = &q->arena;
    const char *path = arena_printf(a, PATH_JOB, r->verify.dir, job);
    struct value found;
    struct err e = {0};
    int rc = mirror_commands_compare(q, job, sink, &found, &e);
    const char *gap = rc != 0 ? e.text : json_get_text(&found, "why_not_compared", NULL, a);
    const char *drift = json_get_text(&found, "drift", NULL, a);

    if (rc == 0)
        r->n_mirrors +=
            json_get_int(&found, "count", 0, a) - json_get_int(&found, "not_compared", 0, a);
    if (drift != NULL)
        report_mirror(r, VERIFY_DATADIR_MIRROR, path, arena_printf(a, "sink %s: %s", sink, drift));
    if (gap != NULL)
        report_mirror(r, VERIFY_DATADIR_UNCOMPARED_MIRROR, path,
                      arena_printf(a, "sink %s: %s", sink, gap));
    mirror_commands_warn_of_parked(q, job, sink);
}

static void check_job_mirrors(struct report *r, struct api_client *q, const char *job)
{
    struct err e = {0};
    int rc = api_client_request(q, api_client_path(q, "/v1/outbox?job=", bytes_str(job), ""),
                                BYTES_NULL, &e);
    struct value_array sinks = api_client_array(q, &q->root, "sinks");

    if (rc != 0 && rc != LEAT_ENOTFOUND)
        report_mirror(r, VERIFY_DATADIR_UNCOMPARED_MIRROR,
                      arena_printf(&q->arena, PATH_JOB, r->verify.dir, job), e.text);
    for (size_t i = 0; i < sinks.n; i++)
        if (json_get(&sinks.items[i], "mirrors", &q->arena).type != VALUE_MISSING)
            check_sink(r, q, job, api_client_text(q, &sinks.items[i], "sink"));
}

static void check_mirrors(struct report *r, bool skips)
{
    SCOPED(api_client_close) struct api_client q = {0};
    const char *dir = r->verify.dir;
    const char *why = skips ? "--no-mirrors was given" : "no server runs on this directory";

    if (!skips && copy_check_find_server(&q, dir)) {
        why = "the server lists no mirrors";
        for (const char **job = job_names(dir, &q.arena); *job != NULL; job++)
            check_job_mirrors(r, &q, *job);
    }
    if (r->n_mirrors == 0 && !r->has_uncompared_mirrors)
        report_mirror(r, VERIFY_DATADIR_UNCOMPARED_MIRROR, dir, why);
}

static void print_summary(struct report *r)
{
    const struct verify_datadir *s = &r->verify;
    const char *state = r->n_damaged > 0 ? "damaged" : r->n_unchecked > 0 ? "unchecked" : "sound";
    const struct {
        const char *noun, *field;
        int64_t n;
    } counts[] = {{"database", "databases", s->databases},
                  {"partition", "partitions", s->partitions},
                  {"segment", "segments", s->sound.segments},
                  {"record", "records", s->sound.records},
                  {"byte", "bytes", s->sound.bytes}};
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    if (r->json) {
        json_put_open(&out, NULL, '{');
        json_put_text(&out, "state", state);
        for (size_t i = 0; i < ARRAY_LEN(counts); i++)
            json_put_int(&out, counts[i].field, counts[i].n);
        json_put_int(&out, "views", s->views);
        json_put_int(&out, "views_not_compared", s->undecided_views);
        json_put_int(&out, "copies_not_compared", r->n_uncompared);
        if (s->has_mirrors) {
            json_put_int(&out, "mirrors", r->n_mirrors);
            json_put_open(&out, "mirror_findings", '[');
            json_put_raw(&out, NULL, buf_bytes(&r->mirror_findings));
            json_put_close(&out, ']');
        }
        json_put_open(&out, "findings", '[');
        json_put_raw(&out, NULL, buf_bytes(&r->findings));
        json_put_close(&out, ']');
        buf_append_str(&out, "}\n");
    } else {
        bool has_gap = r->n_damaged + r->n_unchecked == 0 && r->n_uncompared > 0;

        buf_printf(&out, "%s is %s%s%s. Read", s->dir,
                   r->n_damaged == 0 && r->n_unchecked > 0 ? "partly " : "", state,
                   has_gap ? " only as far as it could be compared" : "");
        for (size_t i = 0; i < ARRAY_LEN(counts); i++)
            buf_printf(&out, " %lld %s%s%s", (long long)counts[i].n, counts[i].noun,
                       counts[i].n == 1 ? "" : "s", i + 1 < ARRAY_LEN(counts) ? "," : ".\n");
        if (r->n_mirrors > 0)
            buf_printf(&out, "Compared %lld mirror%s%s.\n", COUNTED(r->n_mirrors),
                       r->n_drifted > 0 ? ", and found drift" : "");
        if (s->undecided_views > 0)
            buf_printf(&out,
                       "%lld of %lld views could not be compared with their SQL: see `leat docs "
                       "repair`.\n",
                       (long long)s->undecided_views, (long long)s->views + s->undecided_views);
    }
    terminal_write(stdout, buf_bytes(&out));
}

static int accept_metadata(const char *dir, struct err *e)
{
    int rc = access_become_owner(dir, e);

    if (rc == 0)
        rc = metadata_accept_in(dir, e);
    if (rc >= 0)
        terminal_printf(stderr, "" PATH_META " %s\n", dir,
                        rc == 1 ? "is accepted as it is" : "has no changes to accept");
    return rc < 0 ? rc : 0;
}

static int verify_run(struct args *a)
{
    struct report r = {.json = args_has(a, "--json")};
    struct err e = {0};

    if (a->n_positional > 0 && args_has(a, "--data"))
        return usage_error(a, "give the directory once, as DIR or with --data");
    r.verify.dir = a->n_positional > 0 ? a->positional[0] : endpoint_data(a);
    if (args_has(a, "--accept-metadata") && accept_metadata(r.verify.dir, &e) != 0)
        return command_failed(a, &e);
    r.is_of_node = datadir_check(fs_posix(), r.verify.dir, NULL) == DATADIR_NODE;
    r.verify.records = args_has(a, "--records");
    r.verify.check_job = verify_job_database;
    r.verify.found = on_finding;
    r.verify.show_progress = progress_bar();
    if (verify_datadir_run(&r.verify, &e) != 0)
        return command_failed(a, &e);
    check_copies(&r);
    if (args_has(a, "--require-mirrors")) // a standby's copy is not opened, so only a server knows
        r.verify.has_mirrors = true;
    if (r.verify.has_mirrors)
        check_mirrors(&r, args_has(a, "--no-mirrors"));
    print_summary(&r);
    buf_deinit(&r.findings);
    buf_deinit(&r.reported);
    buf_deinit(&r.mirror_findings);
    if (args_has(a, "--require-mirrors") && (r.n_drifted > 0 || r.has_uncompared_mirrors))
        return EXIT_FAILED;
    return r.n_damaged + r.n_unchecked > 0 ? EXIT_FAILED : EXIT_OK;
}

const struct command command_verify = {
    .name = "verify",
    .arguments = "[DIR]",
    .summary = "check a data directory for damage",
    .details = "Reads every segment from disk and checks its checksums and the continuity of its "
               "offsets, then checks indexes, snapshots, meta.db and the job databases, and "
               "compares materialized views with their SQL. Each "
               "finding names the file, the position, the offsets and what to do. A torn tail, "
               "which any crash may leave, is shown but does not count as damage. Without "
               "--accept-metadata, the command changes nothing, and the server may be running. "
               "Copies of replicated jobs, also a "
               "standby's, are compared with their checksums. A running server does that, and "
               "rebuilds a damaged copy. A running server is also told about damaged partitions, "
               "which a node of a cluster then copies from another node. It also compares the "
               "jobs' mirrors in PostgreSQL with their tables.\n"
               "--json prints one object with `state` (sound, damaged or unchecked), `findings`, "
               "and the counts databases, partitions, segments, records, bytes, views, "
               "views_not_compared and copies_not_compared. A finding has kind, damage, file, "
               "why and advice, and where known topic, partition, position, bytes, first_offset "
               "and next_offset, the first unaffected one. A view is not compared if it has "
               "errors, is about to be rebuilt, or differs and depends on an order that its SQL "
               "leaves open.",
    .examples = "  leat verify\n"
                "  leat verify /var/lib/leat --json\n"
                "  leat verify /mnt/snapshot/leat --records",
    .exits = "0 the directory is sound, 1 it is damaged or could not be checked, 2 usage error.",
    .max_positional = 1,
    .options = {{"--data", 'd', "DIR", "the data directory, if DIR is not given (data)"},
                {"--records", 0, NULL, "also decompress every batch and decode its records"},
                {"--no-mirrors", 0, NULL, "do not compare the mirrors in PostgreSQL"},
                {"--require-mirrors", 0, NULL,
                 "also fail if a mirror differs or was not compared; on a standby or follower, "
                 "ask the job's owner to compare"},
                {"--accept-metadata", 0, NULL,
                 "first accept a stopped single server's meta.db that fails its checksum"}},
    .run = verify_run,
    .checks_jobs_itself = true,
};
