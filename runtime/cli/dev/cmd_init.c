// SPDX-License-Identifier: Apache-2.0
//
// leat init: makes a project to start from. Its files are part of the binary: they come from
// scripts/templates, and the words for editors from runtime/reference. No file is overwritten. A
// README.md or .gitignore that is there is kept; when another file is in the way, nothing is made.
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/cli/shell_quote.h"
#include "runtime/cli/command.h"
#include "runtime/base/arena.h"
#include "runtime/io/file.h"
#include "runtime/record/json_put.h"

#define FILE_OF(name)                                                                              \
    extern const unsigned char name[];                                                             \
    extern const size_t name##_size

FILE_OF(project_job);
FILE_OF(project_settings);
FILE_OF(project_luarc);
FILE_OF(project_gitignore);
FILE_OF(project_readme);
FILE_OF(project_words);
FILE_OF(project_cqrs_job);
FILE_OF(project_cqrs_settings);
FILE_OF(project_cqrs_readme);

struct project_file {
    const char *path;
    const unsigned char *bytes;
    const size_t *size;
    bool may_be_there; // an existing file of this name is kept, and is no reason to refuse
};

enum { PROJECT_FILES = 6 };

#define TEMPLATE(job_path, job, settings, readme)                                                  \
    {{job_path, job, &job##_size, false},                                                          \
     {"leat.lua", settings, &settings##_size, false},                                              \
     {"README.md", readme, &readme##_size, true},                                                  \
     {".luarc.json", project_luarc, &project_luarc_size, false},                                   \
     {".leat/words.lua", project_words, &project_words_size, false},                               \
     {".gitignore", project_gitignore, &project_gitignore_size, true}}

static const char *const template_names[] = {"stream", "cqrs", NULL};
static const struct project_file templates[][PROJECT_FILES] = {
    TEMPLATE("jobs/pageviews.lua", project_job, project_settings, project_readme),
    TEMPLATE("jobs/accounts.lua", project_cqrs_job, project_cqrs_settings, project_cqrs_readme),
};

static int check_free(const struct project_file *files, const char *dir, struct arena *a,
                      struct err *e)
{
    struct stat st;

    for (size_t i = 0; i < PROJECT_FILES; i++) {
        const char *path = arena_printf(a, "%s/%s", dir, files[i].path);
        if (lstat(path, &st) == 0 && files[i].may_be_there)
            continue;
        if (lstat(path, &st) == 0)
            return err_set(e, LEAT_EEXISTS,
                           "%s already exists; nothing was written: choose another directory",
                           path);
        if (errno != ENOENT && errno != ENOTDIR)
            return err_errno(e, errno, "%s", path);
    }
    return 0;
}

// Makes those folders of a path that do not exist yet.
static int make_folders(char *path, struct err *e)
{
    for (char *p = strchr(path + 1, '/'); p != NULL; p = strchr(p + 1, '/')) {
        int rc;
        *p = 0;
        rc = mkdir(path, 0777);
        if (rc != 0 && errno != EEXIST)
            return err_errno(e, errno, "%s", path);
        *p = '/';
    }
    return 0;
}

static int write_file(const char *path, const struct project_file *f, struct err *e)
{
    if (io_file_write(path, bytes_of(f->bytes, *f->size), PLAIN_NEW))
        return 0;
    return errno == EEXIST && f->may_be_there ? 0 : err_errno(e, errno, "%s", path);
}

static int write_all(const struct project_file *files, const char *dir, struct arena *a,
                     struct err *e)
{
    int rc = check_free(files, dir, a, e);

    for (size_t i = 0; i < PROJECT_FILES && rc == 0; i++) {
        char *path = arena_printf(a, "%s/%s", dir, files[i].path);
        rc = make_folders(path, e);
        if (rc == 0)
            rc = write_file(path, &files[i], e);
    }
    return rc;
}

static void print_json(const struct project_file *files, const char *dir)
{
    struct buf out = BUF_EMPTY;

    json_put_open(&out, NULL, '{');
    json_put_text(&out, "folder", dir);
    json_put_open(&out, "files", '[');
    for (size_t i = 0; i < PROJECT_FILES; i++)
        json_put_text(&out, NULL, files[i].path);
    json_put_close(&out, ']');
    json_put_close(&out, '}');
    puts(buf_cstr(&out));
    buf_deinit(&out);
}

static void print_text(const struct project_file *files, const char *dir)
{
    bool here = strcmp(dir, ".") == 0;

    for (size_t i = 0; i < PROJECT_FILES; i++)
        printf("  %s%s%s\n", here ? "" : dir, here ? "" : "/", files[i].path);
    printf("\nNow:\n");
    if (!here) {
        struct buf word = BUF_EMPTY;

        shell_append_word(&word, dir);
        printf("  cd%s\n", buf_cstr(&word));
        buf_deinit(&word);
    }
    printf("  leat test\n  leat run leat.lua\n");
}

static int init_run(struct args *a)
{
    const char *dir = a->n_positional > 0 ? a->positional[0] : ".";
    struct err e = {0};
    struct arena arena;
    int rc = args_choice("--template", args_get(a, "--template", "stream"), template_names, &e);

    if (rc < 0)
        return command_failed(a, &e);
    const struct project_file *files = templates[rc];
    arena_init(&arena);
    rc = write_all(files, dir, &arena, &e);
    arena_deinit(&arena);
    if (rc != 0)
        return command_failed(a, &e);
    if (args_has(a, "--json"))
        print_json(files, dir);
    else
        print_text(files, dir);
    return EXIT_OK;
}

const struct command command_init = {
    .name = "init",
    .arguments = "[DIR]",
    .summary = "create a starter project: job, test, settings, editor support",
    .examples = "  leat init shop\n"
                "  leat init bank --template cqrs\n"
                "  mkdir shop && cd shop && leat init",
    .max_positional = 1,
    .options = {{"--template", 0, "NAME",
                 "stream, or cqrs for commands, an event-sourced entity and queries (stream)"}},
    .run = init_run,
};
