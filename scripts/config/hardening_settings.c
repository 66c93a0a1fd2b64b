// SPDX-License-Identifier: Apache-2.0
//
// Parses the settings of leat.lua that limit jobs and the process: `rights`, `user` and `landlock`.
#include "runtime/base/limits.h"
#include "scripts/config/settings_lines.h"
#include "scripts/config/settings_reader.h"
#include "scripts/sandbox/source.h"

// Reads a list of strings. A single string is a list of one.
static int read_strings(struct loading *x, const struct value *v, const char ***out, size_t *n)
{
    bool is_empty = v->type == VALUE_OBJECT && v->object->n == 0;
    const struct value *items = v->type == VALUE_ARRAY ? v->array->items : v;

    *n = v->type == VALUE_ARRAY ? v->array->n : !is_empty;
    *out = arena_zalloc(&x->out->arena, (*n + 1) * sizeof **out);
    for (size_t i = 0; i < *n; i++) {
        if (items[i].type != VALUE_TEXT || items[i].s.n == 0 ||
            memchr(items[i].s.p, 0, items[i].s.n) != NULL)
            return err_set(x->e, LEAT_ELOAD, "must be a list of strings that are not empty");
        (*out)[i] = (const char *)arena_copy(&x->out->arena, items[i].s).p;
    }
    return 0;
}

static const char *beside_file(struct loading *x, const char *path)
{
    return path[0] == '/' ? path : arena_printf(&x->out->arena, "%s%s", x->folder, path);
}

// --- rights ---

static int read_patterns(struct loading *x, void *into, const struct value *v)
{
    struct job_patterns *list = into;
    int rc = read_strings(x, v, &list->at, &list->n);

    list->given = true;
    for (size_t i = 0; i < list->n && rc == 0; i++) {
        const char *star = strchr(list->at[i], '*');

        if (star != NULL && star[1] != 0)
            rc = err_set(x->e, LEAT_ELOAD, "\"%s\": a pattern may have * only at its end",
                         list->at[i]);
    }
    return rc;
}

static int read_file_patterns(struct loading *x, void *into, const struct value *v)
{
    struct job_patterns *list = into;
    int rc = read_patterns(x, list, v);

    for (size_t i = 0; i < list->n && rc == 0; i++)
        if (strcmp(list->at[i], "*") != 0)
            list->at[i] = beside_file(x, list->at[i]);
    return rc;
}

static int read_permissions(struct loading *x, void *into, const struct value *v)
{
    struct job_permissions *all = into;
    struct arena *a = &x->out->arena;
    char *source = arena_alloc(a, JOB_SOURCE_BYTES_MAX + 1);
    size_t n = 0;

    if (v->type != VALUE_OBJECT)
        return err_set(x->e, LEAT_ELOAD,
                       "must be a table by job name: { orders = { read = { \"shop.*\" } } }");
    int rc = source_read(x->file, (uint8_t *)source, JOB_SOURCE_BYTES_MAX, &n, x->e);
    source[n] = 0;
    *all = (struct job_permissions){.file = arena_strdup(a, x->file),
                                    .entries =
                                        arena_zalloc(a, (v->object->n + 1) * sizeof *all->entries)};
    for (size_t i = 0; i < v->object->n && rc == 0; i++) {
        struct job_permission *entry = &all->entries[all->n++];

        entry->job = (const char *)arena_copy(a, v->object->names[i]).p;
        entry->line = settings_line_of(source, "rights", entry->job);
        rc = settings_read_table(x, &v->object->values[i], "rights.JOB.", entry);
        if (rc != 0)
            return err_wrap(x->e, rc, "%s", entry->job);
    }
    return rc;
}

// --- landlock ---

static int read_paths(struct loading *x, void *into, const struct value *v)
{
    struct settings_paths *list = into;
    int rc = read_strings(x, v, &list->at, &list->n);

    for (size_t i = 0; i < list->n && rc == 0; i++)
        list->at[i] = beside_file(x, list->at[i]);
    return rc;
}

static int read_landlock(struct loading *x, void *into, const struct value *v)
{
    struct settings_landlock *landlock = into;

    *landlock = (struct settings_landlock){.on = v->type != VALUE_BOOL || v->b};
    if (v->type == VALUE_OBJECT)
        return settings_read_table(x, v, "landlock.", landlock);
    if (v->type != VALUE_BOOL)
        return err_set(x->e, LEAT_ELOAD, "must be true, false, or a table with read and write");
    return 0;
}

#define LIST(kind) offsetof(struct job_permission, lists[kind])

static const struct server_setting rows[] = {
    {read_permissions, offsetof(struct settings, job_permissions),
     .term =
         {"rights", "table",
          .about =
              "What jobs may access, by job name; `\"*\"` is the entry for all others. A job that "
              "exceeds its entry does not load. A job without one is not limited. The server does "
              "not start if an entry looks like a misspelling of a job that has none, and warns of "
              "other entries without a job. On an external cluster, that cluster's ACLs apply too.",
          .example = "rights = { orders = { read = { \"shop.*\" }, write = { \"bills\" } } }"}},
    {read_patterns, LIST(JOB_ACCESS_READ),
     .term = {"rights.JOB.read", "string[]",
              .about = "The topics that the job may read: names, or prefixes that end in `*`. In "
                       "every list, `*` alone allows everything.",
              .example = "rights = { orders = { read = { \"shop.*\" } } }"}},
    {read_patterns, LIST(JOB_ACCESS_WRITE),
     .term = {"rights.JOB.write", "string[]",
              .about = "The topics that the job may write, including its dead-letter topic.",
              .example = "rights = { orders = { write = { \"bills\", \"orders.dead\" } } }"}},
    {read_file_patterns, LIST(JOB_ACCESS_OUTBOX),
     .term = {"rights.JOB.outbox", "string[]",
              .about = "The SQLite files whose outboxes the job may read and clean. Relative "
                       "patterns start at the directory of `leat.lua`. Real paths are compared, so "
                       "`..` and symbolic links do not lead out of a directory.",
              .example = "rights = { orders = { outbox = { \"/var/lib/shop/*\" } } }"}},
    {read_patterns, LIST(JOB_ACCESS_POSTGRES),
     .term = {"rights.JOB.postgres", "string[]",
              .about = "The PostgreSQL addresses that the job may use, as the job writes them. "
                       "These are `env:NAME`, `file:PATH` or a URL. After a prefix, `*` stands "
                       "only for letters, digits, `_` and `-`.",
              .example = "rights = { orders = { postgres = { \"env:SHOP\" } } }"}},
    {read_patterns, LIST(JOB_ACCESS_SCHEMAS),
     .term = {"rights.JOB.schemas", "string[]",
              .about = "The subjects that the job may register. The default is `TOPIC-key` and "
                       "`TOPIC-value` for the topics that it may write. Using a subject that is "
                       "already registered needs no permission, but `leat check` asks no registry, "
                       "and assumes that the job registers each subject of its outputs.",
              .example = "rights = { orders = { schemas = { \"bills-value\" } } }"}},
    {read_patterns, LIST(JOB_ACCESS_SINKS),
     .term = {"rights.JOB.sinks", "string[]",
              .about = "The entries of `sinks` that the job may send to. A reply topic must also "
                       "be in `write`.",
              .example = "rights = { orders = { sinks = { \"crm\" } } }"}},
    {settings_read_text, offsetof(struct settings, user),
     .term = {"user", "string",
              .about =
                  "The system user that `leat serve` becomes when it is started as root. The "
                  "server keeps the capability to bind low ports until it listens, and creates a "
                  "missing data directory for the user. `leat run` ignores the setting.",
              .example = "user = \"leat\""}},
    {read_landlock, offsetof(struct settings, landlock),
     .term = {"landlock", "boolean|table",
              .about = "Limits the server to the files that it needs, with Linux's Landlock. "
                       "`process.landlock` in `/v1/status` says whether that has worked.",
              .example = "landlock = true"}},
    {read_paths, offsetof(struct settings_landlock, read),
     .term = {"landlock.read", "string[]",
              .about = "Further files and directories that the server may read. It may always read "
                       "the directories of `leat.lua`, of jobs with their `lib` and `schemas`, and "
                       "of certificates, tokens, passwords, `--secret`, the files of `sinks` and "
                       "`file:` addresses. It may also read `/usr`, `/lib`, `/lib64`, `/etc`, "
                       "`/run`, `/dev/null`, `/dev/urandom`, `/proc/self`, the CPU and memory "
                       "limits, `~/.pgpass`, `~/.pg_service.conf` and `~/.postgresql`, and what "
                       "the variables of libpq and OpenSSL, `TZDIR`, `LD_LIBRARY_PATH`, "
                       "`LEAT_RDKAFKA`, `LEAT_LIBPQ` and `LEAT_LIBCURL` name.",
              .example = "landlock = { read = { \"/srv/certificates\" } }"}},
    {read_paths, offsetof(struct settings_landlock, write),
     .term = {"landlock.write", "string[]",
              .about = "Further directories that the server may read and write. It may always "
                       "write the directories of SQLite outboxes and of `--ready-file`, and the "
                       "data directory, which gets SQLite's temporary files unless `SQLITE_TMPDIR` "
                       "is set. It can create symbolic links only in `jobs` there.",
              .example = "landlock = { write = { \"/var/lib/shop\" } }"}},
};

const struct server_setting *hardening_setting(size_t index)
{
    return index < ARRAY_LEN(rows) ? &rows[index] : NULL;
}
