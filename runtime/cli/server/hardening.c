// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/server/hardening.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/os_user_name.h"
#include "runtime/base/path_resolve.h"
#include "runtime/client/kafka/property_names.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/landlock.h"
#include "runtime/io/privileges.h"
#include "runtime/jobs/job_confinement.h"

// The paths that the confined process may use.
struct allowed {
    struct arena *arena;
    struct landlock_path *paths;
    size_t n, cap;
};

static void allow(struct allowed *a, const char *path, bool writable)
{
    if (path != NULL && path[0] != 0)
        ARRAY_PUSH(a->paths, a->n, a->cap,
                   ((struct landlock_path){arena_strdup(a->arena, path), writable, false}));
}

// Allows reading a file's directory, since a file that is replaced is another file to Landlock. A
// symbolic link needs the directory of its target too.
static void allow_around(struct allowed *a, const char *file)
{
    struct stat st;

    if (file == NULL || file[0] == 0)
        return;
    if (stat(file, &st) == 0 && S_ISDIR(st.st_mode)) {
        allow(a, file, false);
        return;
    }
    allow(a, path_directory(a->arena, file), false);
    allow(a, path_directory(a->arena, path_resolve(a->arena, file)), false);
}

// --- what the process needs ---

static void allow_system(struct allowed *a)
{
    static const char *const paths[] = {"/usr",
                                        "/lib",
                                        "/lib64",
                                        "/etc",
                                        "/run",
                                        "/proc/self",
                                        "/sys/fs/cgroup",
                                        "/dev/null",
                                        "/dev/urandom",
                                        "/sys/devices/system/cpu",
                                        "/proc/sys/vm/overcommit_memory"};
    static const char *const variables[] = {"TZDIR",         "LEAT_RDKAFKA",     "LEAT_LIBPQ",
                                            "LEAT_LIBCURL",  "LEAT_CONSOLE_DIR", "SSL_CERT_FILE",
                                            "SSL_CERT_DIR",  "PGSSLCERT",        "PGSSLKEY",
                                            "PGSSLROOTCERT", "PGSSLCRL",         "PGSYSCONFDIR"};
    static const char *const in_home[] = {".pgpass", ".pg_service.conf", ".postgresql"};
    const char *home = getenv("HOME"), *libraries = getenv("LD_LIBRARY_PATH");
    char *rest = libraries != NULL ? arena_strdup(a->arena, libraries) : NULL;

    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        allow(a, paths[i], false);
    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        allow_around(a, getenv(variables[i]));
    while (rest != NULL)
        allow(a, strsep(&rest, ":"), false);
    // These are often in a home directory, which must not become readable as a whole.
    allow(a, getenv("PGPASSFILE"), false);
    allow(a, getenv("PGSERVICEFILE"), false);
    for (size_t i = 0; i < ARRAY_LEN(in_home) && home != NULL; i++)
        allow(a, arena_printf(a->arena, "%s/%s", home, in_home[i]), false);
}

static void allow_tls_files(struct allowed *a, const struct tls_files *f)
{
    if (f == NULL)
        return;
    allow_around(a, f->cert);
    allow_around(a, f->key);
    allow_around(a, f->clients);
    allow_around(a, f->revoked);
}

static void allow_certificates(struct allowed *a, const struct listener_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        allow_tls_files(a, list->at[i].tls_files);
}

static void allow_sink(struct allowed *a, const struct sink_settings *s)
{
    const char *const files[] = {s->url.file, s->proxy.file, s->secret_file,
                                 s->ca,       s->cert,       s->key};

    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        allow_around(a, files[i]);
    for (size_t i = 0; i < s->n_headers; i++)
        allow_around(a, s->headers[i].text.file);
    if (bytes_starts(bytes_str(s->postgres), BYTES_LIT("file:")))
        allow_around(a, s->postgres + strlen("file:"));
}

static void allow_settings(struct allowed *a, const struct serve_settings *s)
{
    const struct server_config *c = &s->config;
    const struct kafka_access *cluster = &s->cluster.access;

    allow(a, c->data_dir, true);
    allow(a, getenv("SQLITE_TMPDIR"), true);
    if (c->ready_file != NULL)
        allow(a, path_directory(a->arena, c->ready_file), true);
    allow_around(a, s->file.path);
    allow_certificates(a, &c->kafka);
    allow_certificates(a, &c->http);
    allow_certificates(a, &c->registry.listeners);
    allow_tls_files(a, c->peer.tls);
    allow_around(a, c->peer.secret_file);
    allow_around(a, c->auth.tokens_file);
    allow_around(a, c->auth.jwt.keys_file);
    allow_around(a, c->auth.jwt.ca);
    allow_around(a, s->file.registry.password_file);
    allow_around(a, s->file.registry.ca);
    for (size_t i = 0; i < s->file.sinks.n; i++)
        allow_sink(a, &s->file.sinks.entries[i]);
    for (size_t i = 0; i < cluster->n_properties; i++)
        if (property_is_path(cluster->properties[i]))
            allow_around(a, cluster->properties[i].value);
    for (size_t i = 0; i < s->file.landlock.read.n; i++)
        allow(a, s->file.landlock.read.at[i], false);
    for (size_t i = 0; i < s->file.landlock.write.n; i++)
        allow(a, s->file.landlock.write.at[i], true);
}

static void allow_job_code(struct allowed *a, const char *file)
{
    const char *dir;

    allow_around(a, file);
    for (int i = 0; (dir = job_shared_directory(a->arena, file, i)) != NULL; i++)
        allow(a, dir, false);
}

// Allows the job's code and the files of its sources. A job that does not load, or that exceeds its
// permissions, gets no source; the server reports it later.
static void allow_job(struct allowed *a, const char *file, const struct script_options *like)
{
    struct script_options o = {.file = file,
                               .params = like->params,
                               .language = &job_language,
                               .type_views = view_row_types_find,
                               .permissions = like->permissions,
                               .outline = true};
    struct plan *p;

    allow_job_code(a, file);
    if (script_load(&p, &o, &(struct err){0}) != 0)
        return;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        allow(a, job_outbox_directory(a->arena, n), true);
        allow_around(a, job_address_file(n));
    }
    plan_free(p);
}

static void allow_jobs(struct allowed *a, const struct serve_settings *s)
{
    for (size_t i = 0; i < s->config.n_jobs; i++)
        allow_job(a, s->config.job_files[i], &s->config.script);
    for (size_t i = 0; i < s->file.n_patterns; i++) { // files may be added, and loaded by SIGHUP
        const char *pattern = s->file.patterns[i];

        allow_job_code(a, arena_printf(a->arena, "%.*s*", (int)strcspn(pattern, "*?["), pattern));
    }
}

// --- applying ---

static int confine(struct serve_settings *s, struct err *e)
{
    struct allowed a = {.arena = &s->arena};
    const char *data = s->config.data_dir, *jobs = arena_printf(&s->arena, PATH_JOBS, data);

    if (mkdir(data, 0755) != 0 && errno != EEXIST)
        return err_errno(e, errno, "cannot create the data directory %s", data);
    if (mkdir(jobs, 0755) != 0 && errno != EEXIST) // a rule needs its directory
        return err_errno(e, errno, "cannot create %s", jobs);
    if (setenv("SQLITE_TMPDIR", path_resolve(&s->arena, data), 0) != 0)
        return err_errno(e, errno, "cannot set SQLITE_TMPDIR");
    ARRAY_PUSH(a.paths, a.n, a.cap, ((struct landlock_path){jobs, .has_links = true}));
    allow_system(&a);
    allow_settings(&a, s);
    allow_jobs(&a, s);

    int rc = landlock_confine(a.paths, a.n, e);
    heap_free(a.paths);
    s->config.process.landlock = rc == 0;
    if (rc != LEAT_EUNSUPPORTED)
        return rc;
    s->config.process.landlock_why = arena_strdup(&s->arena, e->text);
    warn_server(CODE("setting-without-effect"), "server", "landlock = true has no effect: %s",
                e->text);
    err_clear(e);
    return 0;
}

static int change_user(const struct serve_settings *s, struct err *e)
{
    const char *user = s->file.user, *data = s->config.data_dir;
    int rc = privileges_drop(user, data, e);

    if (rc == 0 && access(data, R_OK | W_OK | X_OK) != 0 && errno != ENOENT)
        rc = err_set(e, LEAT_EIO,
                     "\"%s\" cannot write to the data directory %s: give it to that user, with "
                     "chown -R",
                     user, data);
    return rc == 0 ? 0 : err_wrap(e, rc, "%s: user", s->file.path);
}

static bool has_tls(const struct listener_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->at[i].tls_files != NULL)
            return true;
    return false;
}

int hardening_apply(struct serve_settings *s, bool development, struct err *e)
{
    struct server_config *c = &s->config;
    bool changes_user = s->file.user != NULL && !development;

    if (!c->auth.enabled && !has_tls(&c->kafka) && !has_tls(&c->http) &&
        !has_tls(&c->registry.listeners) && c->peer.secret_file == NULL && c->peer.tls == NULL &&
        !changes_user && !s->file.landlock.on)
        return 0;
    if (changes_user)
        TRY(change_user(s, e));
    TRY(privileges_protect_memory(e));
    c->process = (struct server_process){.user = user_name(&s->arena), .root = geteuid() == 0};
    return s->file.landlock.on ? confine(s, e) : 0;
}
