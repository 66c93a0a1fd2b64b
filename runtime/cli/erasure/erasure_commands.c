// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/erasure/erasure_commands.h"

#include <unistd.h>

#include "runtime/base/heap.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/admin.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"
#include "runtime/jobs/erasure/erasure_export.h"
#include "runtime/jobs/erasure/restore_quarantine.h"

static int export_from_server(const struct args *a, struct erasure_list *l, struct buf *out,
                              struct err *e)
{
    SCOPED(api_client_close) struct api_client q = {0};

    TRY(api_client_open(&q, a, e));
    TRY(api_client_send(&q, "GET",
                        api_client_path(&q, "/v1/jobs/", bytes_str(l->job), "/erasures?shard=0"),
                        BYTES_LIT(""), out, e));
    return erasure_list_read(l, buf_bytes(out), e);
}

static int export_from_files(struct erasure_export *x, struct buf *out, struct err *e)
{
    int rc = erasure_export_run(x, e);

    if (rc == 0 && x->unread.code != 0)
        terminal_warning(CODE("erased-data-remains"),
                         "fields that became `personal` after an erasure are neither listed nor "
                         "masked, because the job's database cannot be read: %s",
                         x->unread.text);
    if (rc == 0 && datadir_check(fs_posix(), x->data_dir, NULL) == DATADIR_NODE)
        terminal_warning(CODE("erased-data-remains"),
                         "a stopped node may lack the last erasures: export them on each node, and "
                         "restore all lists");
    return rc == 0 ? erasure_list_write(&x->list, out, e) : rc;
}

int erasure_command_export(const struct args *a)
{
    struct erasure_export x = {.data_dir = endpoint_data(a), .list.job = a->positional[0]};
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;
    struct err e = {0};
    bool has_server =
        args_has(a, "--http") || args_has(a, "--wait") || !admin_is_stale(x.data_dir) ||
        (!args_has(a, "--data") &&
         (endpoint_option(a, "--http", "LEAT_HTTP") != NULL || access(x.data_dir, F_OK) != 0));
    int rc =
        has_server ? export_from_server(a, &x.list, &out, &e) : export_from_files(&x, &out, &e);

    if (rc == 0)
        terminal_write(stdout, buf_bytes(&out));
    if (rc == 0 && x.list.n_lost > 0)
        terminal_warning(CODE("erased-data-remains"),
                         "this list lacks %lld of the restored erasures, since the job's files "
                         "were lost: keep an earlier list for the backups from before that restore",
                         (long long)x.list.n_lost);
    erasure_list_deinit(&x.list);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

static bool job_is_quarantined(const char *dir, const char *job)
{
    SCOPED(arena_deinit) struct arena a = {0};
    const char *lost = NULL;
    bool is_quarantined =
        restore_quarantine_is_set(dir, job) ||
        (restore_quarantine_find_lost(dir, job, &a, &lost, NULL) == 0 && lost != NULL);

    return is_quarantined;
}

int erasure_command_release(const struct args *a)
{
    const char *dir = endpoint_data(a), *job = args_get(a, "--job", NULL);
    char *path = heap_printf(PATH_LOCK, dir);
    struct db_lock lock = {.fd = -1};
    struct err e = {0};
    int rc = datadir_is_held(fs_posix(), dir) && (job == NULL || job_is_quarantined(dir, job))
                 ? db_lock_acquire(&lock, path, &e)
                 : err_set(&e, LEAT_ENOTFOUND, "%s has no restored erasures that wait",
                           job != NULL ? job : dir);

    if (rc == 0)
        rc = datadir_check(fs_posix(), dir, &e);
    if (rc > 0)
        rc = restore_quarantine_end(dir, job, &e);
    db_lock_release(&lock);
    heap_free(path);
    if (rc != 0)
        return command_failed(a, &e);
    terminal_warning(CODE("erased-data-remains"),
                     "erased data may now be served, and sent to sinks. Erase the entities that "
                     "`leat purge JOB --export` lists as not purged, and run `leat purge JOB`. "
                     "They stay listed, so a later restore also erases what they get from now on");
    return EXIT_OK;
}

int erasure_command_check_quarantine(const struct args *a)
{
    struct err e = {0};

    if (args_has(a, "--http") || !datadir_is_held(fs_posix(), endpoint_data(a)))
        return EXIT_OK;
    if (datadir_check(fs_posix(), endpoint_data(a), &e) < 0)
        return command_failed(a, &e);
    (void)err_set(
        &e, LEAT_ESTOPPED,
        "%s was restored, and may have erased data until its server has started: start it first",
        endpoint_data(a));
    return command_failed(a, &e);
}
