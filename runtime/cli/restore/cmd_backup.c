// SPDX-License-Identifier: Apache-2.0
//
// leat backup and leat restore: the command-line front end of runtime/backup.
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/backup/restore/restore.h"
#include "runtime/backup/create.h"
#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/base/datetime.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"
#include "runtime/jobs/restore/restore.h"
#include "runtime/record/json_put.h"
#include "runtime/base/number.h"
#include "runtime/base/plural.h"
#include "runtime/cli/page_check.h"
#include "runtime/cli/server/copy_check.h"
#include "runtime/cli/server/partition_damage.h"
#include "runtime/cli/restore/restore_finish.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/job_path.h"
#include "runtime/replication/replicated_directory.h"
#include "runtime/cli/erasure/erasure_commands.h"
#include "runtime/jobs/erasure/restore_quarantine.h"

enum { EXIT_NO_BACKUP = 5 };

typedef int repository_fn(const struct args *a, struct repository *s, struct buf *out,
                          struct err *e);

static const char *size_text(struct repository *s, int64_t bytes)
{
    const char *unit = "KMGT";
    double n = (double)bytes / 1024;

    for (; n >= 1024 && unit[1] != 0; unit++)
        n /= 1024;
    return arena_printf(&s->arena, "%.1f %ciB", n, *unit);
}

static const char *time_text(struct repository *s, int64_t ms)
{
    char *text = arena_alloc(&s->arena, DATETIME_TEXT_SIZE);

    datetime_format(ms, text);
    return text;
}

static int64_t count_jobs(const struct manifest *m)
{
    int64_t n = 0;

    for (size_t i = 0; i < m->n_jobs; i++)
        n += i == 0 || strcmp(m->jobs[i].name, m->jobs[i - 1].name) != 0;
    return n;
}

// Appends a backup's number, time and size. Leaves the line, or with --json the object, open.
static void append_summary(const struct args *a, struct repository *s, const struct manifest *m,
                           struct buf *out)
{
    int64_t jobs = count_jobs(m), partitions = (int64_t)m->partitions.n;

    if (args_has(a, "--json")) {
        json_put_open(out, NULL, '{');
        json_put_int(out, "backup", m->number);
        json_put_time(out, "taken", m->taken_ms);
        json_put_int(out, "jobs", jobs);
        json_put_int(out, "partitions", partitions);
        json_put_int(out, "bytes", manifest_bytes(m));
        manifest_put_left_out(m, out);
    } else {
        buf_printf(out, "backup %lld of %s: %lld job%s, %lld partition%s, %s", (long long)m->number,
                   time_text(s, m->taken_ms), COUNTED(jobs), COUNTED(partitions),
                   size_text(s, manifest_bytes(m)));
    }
}

// Warns of the segments that were already damaged when the backup copied them.
static void warn_of_damaged_segments(const struct manifest *m)
{
    for (const struct manifest_file *f = m->files; f < m->files + m->n_files; f++)
        if (f->batches == BATCHES_DAMAGED)
            terminal_warning(CODE("backup-maybe-damaged"),
                             "backup %lld has damaged records in %s, or lacks records next to it; "
                             "an older backup may have them intact",
                             (long long)m->number, f->path);
}

static int with_repository(const struct args *a, const char *dir, enum repository_mode use,
                           repository_fn *work)
{
    struct buf out = BUF_EMPTY;
    struct repository s;
    struct err e = {0};
    int rc = repository_open(&s, dir, use, &e);
    bool empty = rc == LEAT_ENOTFOUND && access(dir, F_OK) == 0;

    s.show_progress = progress_bar();
    if (rc == 0)
        rc = work(a, &s, &out, &e);
    if (out.n > 0 && args_has(a, "--json"))
        buf_append_str(&out, "}\n");
    terminal_write(stdout, buf_bytes(&out));
    buf_deinit(&out);
    repository_close(&s);
    if (rc == 0)
        return EXIT_OK;
    (void)fflush(stdout);
    int code = command_failed(a, &e);
    if (empty && a->command == &command_restore)
        return EXIT_NO_BACKUP;
    return rc == LEAT_ESTOPPED ? EXIT_DECIDE : code;
}

// --- removing ---

static int read_keep(const struct args *a, int64_t *keep, struct err *e)
{
    *keep = INT32_MAX;
    return args_int(a, "--keep", 1, INT32_MAX, keep, e);
}

// Removes the backups that are marked for removal, and all but the newest --keep.
static int remove_marked(const struct args *a, struct repository *s, bool confirm, struct buf *out,
                         struct err *e)
{
    int64_t keep, n = 0;
    int rc = read_keep(a, &keep, e);

    for (size_t i = s->n_seals; i-- > 0;) {
        s->seals[i].to_remove = s->seals[i].to_remove || keep-- <= 0;
        n += s->seals[i].to_remove;
    }
    if (rc == 0 && confirm && n > 0)
        rc = output_confirm(a, e, "removes %lld of the %zu backups in %s", (long long)n, s->n_seals,
                            s->dir);
    if (rc == 0)
        rc = repository_remove(s, e);
    if (rc == 0 && args_has(a, "--json")) {
        buf_append_str(out, out->n == 0 ? "{" : "");
        json_put_int(out, "removed", n);
        json_put_int(out, "freed_bytes", s->freed_bytes);
    } else if (rc == 0 && (confirm || n > 0)) {
        buf_printf(out, "removed %lld backup%s, freeing %s\n", COUNTED(n),
                   size_text(s, s->freed_bytes));
    }
    return rc;
}

static int remove_named(const struct args *a, struct repository *s, struct buf *out, struct err *e)
{
    if (a->n_positional == 2 && !args_has(a, "--keep"))
        return err_set(e, LEAT_EUSAGE,
                       "name the backups to remove by their numbers, or give --keep");
    for (size_t i = 2; i < a->n_positional; i++) {
        struct repository_seal *seal;
        TRY(repository_find(s, a->positional[i], &seal, e));
        seal->to_remove = true;
    }
    return remove_marked(a, s, true, out, e);
}

// --- creating, listing, verifying ---

static bool is_inside(const char *path, const char *dir)
{
    char inner[PATH_MAX], outer[PATH_MAX];

    return realpath(path, inner) != NULL && realpath(dir, outer) != NULL &&
           strncmp(inner, outer, strlen(outer)) == 0 && inner[strlen(outer)] == '/';
}

static int refuse_incomplete(const char *left_out, struct err *e)
{
    return err_set(e, LEAT_EINVAL,
                   "the backup would lack%s which the leader does not run: see `leat status`, or "
                   "delete jobs/JOB if the job was removed. Older backups are kept",
                   left_out);
}

static int refuse_damage(const struct err *why, struct err *e)
{
    return err_set(e, LEAT_ECORRUPT,
                   "%.300s: back up the job's owner once its copy is rebuilt. Older backups are "
                   "kept",
                   why->text);
}

// A backup, and the comparison of its replicated jobs with their checksums.
struct checked_backup {
    struct backup_create create;
    const char *data_dir;
    const char **uncompared; // the jobs and shards that are left to compare; NULL-terminated
    const struct manifest_range *damaged; // the last partition with a damaged segment, or NULL
};

// Warns once for each partition, whose segments are consecutive, and reports it to the server.
static void found_damage(struct backup_create *t, const struct manifest_range *partition,
                         const struct err *why)
{
    struct checked_backup *b = container_of(t, struct checked_backup, create);

    if (b->damaged == partition)
        return;
    b->damaged = partition;
    partition_damage_print_warning(arena_printf(&t->repo->arena, "partition %s/%lld: %s",
                                                partition->topic, (long long)partition->partition,
                                                why->text));
    partition_damage_report(b->data_dir, partition->topic, (int32_t)partition->partition);
}

// Fails if a copy that the backup would contain is damaged, and removes the intact ones from
// `uncompared`. Those of standbys stay in it only with `keeps_standbys`.
static int compare_copies(struct checked_backup *b, bool keeps_standbys, struct err *e)
{
    struct copy_check check = {.data_dir = b->data_dir};
    const char **kept = b->uncompared;
    struct err why = {0};
    int rc = 0;

    for (const char **at = b->uncompared; *at != NULL && rc != LEAT_ECORRUPT; at++) {
        bool is_standby = replicated_directory_check_read(b->data_dir, *at, &why) != 0;

        rc = is_standby ? 0 : copy_check_run(&check, *at, &why);
        if (rc != 0 || (is_standby && keeps_standbys))
            *kept++ = *at;
    }
    *kept = NULL;
    copy_check_deinit(&check);
    return rc == LEAT_ECORRUPT ? refuse_damage(&why, e) : 0;
}

// Compares the remaining copies, since this process's server may have taken them over meanwhile.
static int check_databases(struct backup_create *t, struct err *e)
{
    struct err why = {0};

    if (page_check_damage(&why) != 0)
        return refuse_damage(&why, e);
    return compare_copies(container_of(t, struct checked_backup, create), false, e);
}

static void report_uncompared(const struct args *a, const struct checked_backup *b, struct buf *out)
{
    for (const char **at = b->uncompared; *at != NULL; at++)
        terminal_warning(CODE("backup-maybe-damaged"),
                         PATH_JOB " could not be compared with its checksums, so the backup may "
                                  "contain damage: back it up again while its server runs the job",
                         b->data_dir, *at);
    if (*b->uncompared == NULL || !args_has(a, "--json"))
        return;
    json_put_open(out, "not_compared", '[');
    for (const char **at = b->uncompared; *at != NULL; at++)
        json_put_text(out, NULL, *at);
    json_put_close(out, ']');
}

static void release_outboxes(const struct backup_create *t)
{
    struct err why = {0};

    if (backup_release_outboxes(t, &why) != 0)
        terminal_warning(CODE("outbox-not-cleaned"),
                         "an outbox keeps its rows until the next backup: %s", why.text);
}

static int create(const struct args *a, struct repository *s, struct buf *out, struct err *e)
{
    struct backup_snapshot snapshot;
    struct checked_backup b = {.create = {.repo = s,
                                          .snapshot = &snapshot,
                                          .scratch = args_get(a, "--scratch", endpoint_data(a)),
                                          .rereads = args_has(a, "--reread"),
                                          .check_databases = check_databases,
                                          .found_damage = found_damage},
                               .data_dir = endpoint_data(a),
                               .uncompared = job_instances(endpoint_data(a), &s->arena)};
    const struct manifest *created = &b.create.created;
    int rc = compare_copies(&b, true, e);
    bool was_damaged = partition_damage_warn(endpoint_data(a));

    if (rc != 0)
        return rc;
    page_check_start_wals(a);
    rc = backup_snapshot_open(&snapshot, endpoint_data(a), e);
    if (rc == 0 && snapshot.is_of_node && snapshot.left_out.n > 0)
        rc = refuse_incomplete(buf_cstr(&snapshot.left_out), e);
    if (rc == 0)
        rc = backup_create_run(&b.create, e);
    if (rc == 0 && snapshot.is_of_node && created->n_left_out > 0) // a shard has no directory
        rc = err_set(e, LEAT_EINVAL,
                     "backup %lld lacks %s, which the leader does not run: see `leat status`. "
                     "Older backups are kept",
                     (long long)created->number, created->left_out[0]);
    if (rc == 0)
        append_summary(a, s, created, out);
    if (rc == 0 && args_has(a, "--json")) {
        json_put_int(out, "new_bytes", s->added_bytes);
        json_put_int(out, "paused_ms", snapshot.paused_ms);
    } else if (rc == 0) {
        buf_printf(out, ", of which %s are new\n", size_text(s, s->added_bytes));
    }
    if (rc == 0)
        report_uncompared(a, &b, out);
    if (rc == 0 && snapshot.left_out.n > 0)
        terminal_warning(CODE("backup-incomplete"),
                         "the backup lacks%s which other processes own: back those up too, each "
                         "into its own directory. `leat restore --job` combines them",
                         buf_cstr(&snapshot.left_out));
    if (rc == 0 && !was_damaged && snapshot.damage.code != 0) {
        partition_damage_print_warning(snapshot.damage.text);
        was_damaged = true;
    }
    was_damaged =
        rc == 0 && (was_damaged || b.damaged != NULL || partition_damage_warn(endpoint_data(a)));
    if (rc == 0 && !was_damaged)
        release_outboxes(&b.create);
    backup_snapshot_close(&snapshot);
    if (rc == 0 && is_inside(s->dir, endpoint_data(a)))
        terminal_warning(CODE("backup-inside-data"),
                         "%s is inside the data directory, and would be lost with it", s->dir);
    if (was_damaged)
        return 0;
    return rc == 0 && args_has(a, "--keep") ? remove_marked(a, s, false, out, e) : rc;
}

// Adds the backup's row to the table. Returns false if the backup is unusable.
static bool add_row(struct repository *s, const struct repository_seal *seal, bool verifies,
                    struct table_print *t)
{
    struct err why = {0};
    struct manifest m;
    SCOPED(arena_deinit) struct arena arena = {0};

    int rc = repository_manifest(s, seal, &arena, &m, &why);
    table_print_number(t, seal->number);
    for (int i = 0; rc != 0 && i < 4; i++)
        table_print_null(t);
    if (rc == 0) {
        table_print_cell(t, bytes_str(time_text(s, m.taken_ms)), false);
        table_print_number(t, count_jobs(&m));
        table_print_number(t, (int64_t)m.partitions.n);
        table_print_number(t, manifest_bytes(&m));
    }
    if (rc == 0 && verifies) {
        repository_begin(s, arena_printf(&s->arena, "backup %lld", (long long)m.number),
                         manifest_bytes(&m));
        for (size_t i = 0; i < m.n_files && rc == 0; i++)
            rc = repository_check(s, &m.files[i], &why);
        progress_end(&s->progress);
    }
    table_print_cell(t, bytes_str(rc != 0 ? "unusable" : verifies ? "sound" : "finished"), false);
    if (rc != 0)
        terminal_printf(stderr, "backup %lld: %s\n", (long long)seal->number, why.text);
    for (size_t i = 0; rc == 0 && i < m.n_left_out; i++)
        terminal_warning(CODE("backup-incomplete"), "backup %lld lacks %s", (long long)m.number,
                         m.left_out[i]);
    if (rc == 0)
        warn_of_damaged_segments(&m);
    return rc == 0;
}

static int list(const struct args *a, struct repository *s, struct buf *out, struct err *e)
{
    static const char *const columns[] = {"backup",     "taken", "jobs",
                                          "partitions", "bytes", "state"};
    bool verifies = strcmp(a->positional[0], "verify") == 0;
    struct repository_seal *only = NULL;
    int rc = a->n_positional > 2 ? repository_find(s, a->positional[2], &only, e) : 0, n_bad = 0;

    (void)out;
    if (rc != 0)
        return rc;
    struct table_print *t = table_print_new(columns, ARRAY_LEN(columns));
    for (size_t i = 0; i < s->n_seals; i++)
        if (only == NULL || only == &s->seals[i])
            n_bad += !add_row(s, &s->seals[i], verifies, t);
    output_table(a, t);
    if (n_bad == 0)
        return 0;
    return err_set(e, LEAT_ECORRUPT,
                   "%d backup%s cannot be restored. `leat backup %s --reread` creates an intact "
                   "one, and repairs the pieces that it shares with others",
                   n_bad, plural(n_bad), s->dir);
}

struct action {
    repository_fn *work;
    enum repository_mode use;
};

#define ONE_DIR "expects one backup directory"

static const struct verb verbs[] = {
    {"list", VERB_ACTION(list, REPOSITORY_READ), 1, 1, ONE_DIR, ONE_DIR, .options = "--format"},
    {"verify", VERB_ACTION(list, REPOSITORY_READ), 1, 2, ONE_DIR, ONE_DIR, .options = "--format"},
    {"remove", VERB_ACTION(remove_named, REPOSITORY_REMOVE), 1, SIZE_MAX, ONE_DIR, ONE_DIR,
     .options = "--keep --yes"},
    {.action = VERB_ACTION(create, REPOSITORY_ADD), .options = "--data --keep --reread --scratch"},
};

static int backup_run(struct args *a)
{
    const struct action *v = a->acts_as->action;
    struct err e = {0};

    if (a->verb != NULL)
        return with_repository(a, a->positional[1], v->use, v->work);
    if (a->n_positional > 1)
        return usage_error(a, "give one backup directory, optionally after list, verify or remove. "
                              "Name the data directory with --data");
    if (read_keep(a, &(int64_t){0}, &e) != 0 || datadir_check(fs_posix(), endpoint_data(a), &e) < 0)
        return command_failed(a, &e);
    if (datadir_check(fs_posix(), a->positional[0], NULL) > 0)
        return usage_error(a, "%s is a data directory: name the directory to write the backup to",
                           a->positional[0]);
    return with_repository(a, a->positional[0], v->use, v->work);
}

const struct command command_backup = {
    .name = "backup",
    .arguments = "DIR | list DIR | verify DIR [N] | remove DIR [N...]",
    .summary = "back up a data directory, even while its server is running",
    .details = "Copies a consistent snapshot of topics, groups, transactions and job databases "
               "into DIR, which may be a mounted bucket. Backups are incremental: only what DIR "
               "lacks is written, but each backup can be restored or removed on its own. The "
               "command runs on the server's machine and may be killed at any time. If it copies "
               "damaged records, it warns and removes no older backups. Nor does --keep remove "
               "any while a partition or meta.db is damaged. The command needs about three file "
               "descriptors for each segment, and room for a copy of the databases. It fails on "
               "a damaged copy of a replicated job, or if a cluster's leader changes.\n"
               "  list   shows the backups with their numbers\n"
               "  verify reads all backups, or backup N, and checks the checksums\n"
               "  remove removes the given backups, or with --keep all but the newest",
    .examples = "  leat backup /mnt/backups\n"
                "  leat backup /mnt/backups --data /var/lib/leat --keep 14\n"
                "  leat backup verify /mnt/backups\n"
                "  leat backup remove /mnt/backups 3 4",
    .exits = "0 ok, 1 the operation failed or a backup is unusable, 2 usage error, 3 the server "
             "does not respond, 4 DIR has the backups of another data directory.",
    .min_positional = 1,
    .max_positional = -1,
    .options = {DATA_OPTION,
                {"--keep", 0, "N", "afterwards remove all but the newest N backups"},
                {"--reread", 0, NULL, "verify the data that is already in DIR, and repair it"},
                {"--scratch", 0, "DIR", "where databases are copied first (the data directory)"},
                YES_OPTION,
                FORMAT_OPTIONS},
    .verbs = verbs,
    .lenient = "--data --keep --reread --scratch --yes --format",
    .run = backup_run,
    .checks_jobs_itself = true,
};

// --- restoring ---

#define ACCESS_WARNING                                                                             \
    "Users, passwords, tokens and ACLs that were removed after the backup work again, and those "  \
    "added since are gone. Check `leat user list`, `leat token list` and `leat acl list` before "  \
    "you start the server."

static bool has_restored_access(const struct restore *r)
{
    return r->access.n_users + r->access.n_tokens + r->access.n_acls > 0;
}

static void put_restored_access(const struct restore *r, struct buf *out)
{
    json_put_open(out, "access", '{');
    json_put_int(out, "users", (int64_t)r->access.n_users);
    json_put_int(out, "tokens", (int64_t)r->access.n_tokens);
    json_put_int(out, "acls", (int64_t)r->access.n_acls);
    json_put_text(out, "warning", ACCESS_WARNING);
    json_put_close(out, '}');
}

static void append_restored(const struct restore *r, struct buf *out)
{
    if (r->job != NULL)
        buf_printf(out, "\nrestored job %s in %s\n", r->job, r->data_dir);
    else
        buf_printf(out, "\nrestored into %s\n", r->data_dir);
    if (has_restored_access(r))
        wrap_append(out, stdout, 0, "Restored %zu %s, %zu %s and %zu %s. " ACCESS_WARNING,
                    r->access.n_users, r->access.n_users == 1 ? "user" : "users",
                    r->access.n_tokens, r->access.n_tokens == 1 ? "token" : "tokens",
                    r->access.n_acls, r->access.n_acls == 1 ? "ACL" : "ACLs");
    if (r->replaced != NULL)
        wrap_append(out, stdout, 0, "Its previous files are in %s.", r->replaced);
    if (r->actions > 0)
        wrap_append(out, stdout, 0, "It keeps %lld later skip%s or edit%s of parked records.",
                    (long long)r->actions, r->actions == 1 ? "" : "s", r->actions == 1 ? "" : "s");
    if (r->has_lost_actions)
        wrap_append(out, stdout, 0,
                    "Its previous database cannot be read, so records that were skipped or edited "
                    "after the backup arrive as they were sent.");
    if (r->will_purge)
        wrap_append(out, stdout, 0,
                    "The server applies the erasures before it opens its ports. Their purge "
                    "also deletes kept versions, decided commands and a job's previous files.");
    else if (r->has_erasures)
        wrap_append(out, stdout, 0,
                    "The job catches up before the server opens its ports. It is not purged, so "
                    "its files keep erased data until you run `leat purge`.");
    if (r->paused_sinks > 0)
        wrap_append(out, stdout, 0, "HTTP sinks are paused until the restore is finished.");
    if (r->job == NULL && manifest_file(r->manifest, DATADIR_META) != NULL)
        wrap_append(out, stdout, 0,
                    "The records that were written to topics after the backup are lost, and new "
                    "records will reuse their offsets, so the server's clients must be restarted.");
}

// Runs the restore with the lists of --erasures, which are checked first.
static int restore_with_erasures(const struct args *a, struct restore *r, struct err *e)
{
    struct restore_quarantine h = {.restore = *r};
    int rc = 0;

    h.restore.store_erasures = restore_quarantine_jobs;
    h.restore.mark_erasures = restore_quarantine_mark;
    for (size_t i = 0; rc == 0 && args_nth(a, "--erasures", i) != NULL; i++)
        rc = restore_quarantine_add(&h, args_nth(a, "--erasures", i), e);
    if (rc == 0)
        rc = run_restore(&h.restore, e);
    if (rc == 0)
        terminal_write(stderr, buf_bytes(&h.warnings));
    *r = h.restore;
    restore_quarantine_deinit(&h);
    return rc;
}

static int restore(const struct args *a, struct repository *s, struct buf *out, struct err *e)
{
    const char *named = args_get(a, "--data", getenv("LEAT_DATA"));
    struct manifest m;
    struct restore r = {.repo = s,
                        .manifest = &m,
                        .record_offsets = restored_offsets_record,
                        .job = args_get(a, "--job", NULL)};
    struct repository_seal *seal;
    int rc = repository_find(s, a->n_positional > 1 ? a->positional[1] : NULL, &seal, e);

    r.data_dir = named != NULL && named[0] != 0 ? named : "data"; // never default to /var/lib/leat
    if (rc == 0)
        rc = repository_manifest(s, seal, &s->arena, &m, e);
    if (rc == 0)
        r.is_newest = seal == &s->seals[s->n_seals - 1];
    if (rc == 0)
        rc = restore_with_erasures(a, &r, e);
    if (rc == LEAT_ECORRUPT)
        return err_wrap(
            e, rc, "the backup is damaged (`leat backup verify %s` finds an intact one)", s->dir);
    if (rc != 0)
        return rc;
    if (r.job == NULL)
        warn_of_damaged_segments(&m);
    if (r.missing != NULL)
        terminal_warning(
            CODE("backup-incomplete"),
            "%s still lacks %s, which the backup's server did not run. Restore their owners' "
            "backups on their machines, or add them here with `leat restore DIR --job JOB`",
            r.data_dir, r.missing);
    append_summary(a, s, &m, out);
    if (args_has(a, "--json")) {
        json_put_text(out, "data", r.data_dir);
        json_put_text(out, "replaced", r.replaced);
        if (r.missing != NULL)
            json_put_text(out, "missing", r.missing);
        if (r.has_erasures)
            json_put_bool(out, "erasures_pending", true);
        if (r.paused_sinks > 0)
            json_put_bool(out, "sinks_paused", true);
        if (has_restored_access(&r))
            put_restored_access(&r, out);
    } else {
        append_restored(&r, out);
    }
    return restore_finish_after(a, r.data_dir, out, e);
}

static int restore_run(struct args *a)
{
    if (args_has(a, "--accept") != (args_get(a, "--reason", "")[0] != 0))
        return usage_error(a, "--accept and --reason TEXT go together; the reason is stored");
    if (args_has(a, "--erasures") && a->n_positional == 0)
        return usage_error(a, "--erasures needs a backup directory: restore the backup again");
    if (args_has(a, "--serve-unerased"))
        return a->n_positional == 0 && !args_has(a, "--finish") && !args_has(a, "--accept") &&
                       !args_has(a, "--http")
                   ? erasure_command_release(a)
                   : usage_error(a, "--serve-unerased takes only --data and --job");
    if (args_has(a, "--finish"))
        return a->n_positional == 0 ? restore_finish_run(a)
                                    : usage_error(a, "--finish takes no backup directory");
    if (a->n_positional == 0 || args_has(a, "--http"))
        return usage_error(a, "give a backup directory on this machine, or --finish");
    const char *dir = a->positional[0], *at = strrchr(dir, '@');

    if (at != NULL && number_parse_int(bytes_str(at + 1), &(int64_t){0}) == 0 &&
        access(dir, F_OK) != 0)
        return usage_error(a,
                           "give the backup number as a separate argument: `leat restore %.*s %s`",
                           (int)(at - dir), dir, at + 1);
    return with_repository(a, dir, REPOSITORY_READ, restore);
}

const struct command command_restore = {
    .name = "restore",
    .arguments = "DIR [N] | --finish",
    .summary = "create a data directory from a backup, and let its jobs continue",
    .details =
        "Writes the newest backup in DIR, or backup N, into a new or empty data directory, and "
        "verifies every checksum. A server does not start on a directory whose restore was "
        "interrupted; run the command again. With --job, the files of one job are restored into "
        "the data directory of a stopped server, and its topics are left unchanged. A backup "
        "that has only some of the job's shards replaces only those.\n"
        "--finish lists the outputs, inputs and sinks that wait after a restore or the loss of a "
        "job database, with what would be lost or repeated. With --accept, one decision is stored "
        "for all of them, and the jobs recover by themselves. Both work with or without a server.",
    .examples = "  leat restore /mnt/backups --data /var/lib/leat\n"
                "  leat restore /mnt/backups 12 --data monday\n"
                "  leat restore /mnt/backups --job shop\n"
                "  leat restore /mnt/backups --erasures customers.json\n"
                "  leat restore --finish\n"
                "  leat restore --finish --accept --reason \"the disk was lost\"",
    .exits = "0 ok, 1 the operation failed or the backup is damaged, 2 usage error, 3 the server "
             "does not "
             "respond, 4 the data directory is in use or has conflicting files, or --finish needs "
             "--accept, 5 DIR exists but has no finished backup.",
    .min_positional = 0,
    .max_positional = 2,
    .options = {{"--data", 'd', "DIR", "the data directory to create (data)"},
                {"--job", 0, "JOB", "restore only this job, and move its current files aside"},
                {"--erasures", 0, "FILE", "apply this output of `leat purge --export`; repeatable"},
                {"--serve-unerased", 0, NULL,
                 "give up on restored erasures that the server cannot complete"},
                {"--finish", 0, NULL, "list what waits after a restore; --job selects one job"},
                {"--accept", 0, NULL, "accept the losses and repeats that --finish lists"},
                {"--reason", 'r', "TEXT", "the reason for --accept, which is stored"},
                HTTP_OPTION,
                LOGIN_OPTIONS,
                WAIT_OPTION},
    .run = restore_run,
    .checks_jobs_itself = true,
};
