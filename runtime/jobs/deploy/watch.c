// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/watch.h"

#include <sys/stat.h>

#include "runtime/base/heap.h"
#include "runtime/io/file.h"

struct mark { // what stat says of one file
    int64_t seconds, nanoseconds, size, inode;
};

static uint64_t add_file(uint64_t state, const char *path)
{
    struct stat st;
    struct mark m = {0};

    if (stat(path, &st) == 0)
        m = (struct mark){st.st_mtim.tv_sec, st.st_mtim.tv_nsec, st.st_size, (int64_t)st.st_ino};
    return bytes_hash(bytes_of(&m, sizeof m), bytes_hash(bytes_str(path), state));
}

static bool is_module(const char *name)
{
    size_t n = strlen(name);

    return name[0] != '.' && n > 4 && strcmp(name + n - 4, ".lua") == 0;
}

static uint64_t add_folder(uint64_t state, const char *path)
{
    struct arena a;

    arena_init(&a);
    for (const char **name = io_file_names(path, &a); *name != NULL; name++)
        if (is_module(*name))
            state += add_file(1, arena_printf(&a, "%s/%s", path, *name));
    arena_deinit(&a);
    return state;
}

uint64_t watch_state(const char *file)
{
    const char *slash = strrchr(file, '/');
    int n = slash != NULL ? (int)(slash - file) : 1;
    const char *dir = slash != NULL ? file : ".";
    char *beside = heap_printf("%.*s/../lib", n, dir), *within = heap_printf("%.*s/lib", n, dir);
    uint64_t state = add_folder(add_folder(add_file(0, file), beside), within);

    heap_free(beside);
    heap_free(within);
    return state;
}

void watch_init(struct watch *w, const char *file)
{
    uint64_t state = watch_state(file);

    *w = (struct watch){.file = file, .known = state, .seen = state};
}

bool watch_look(struct watch *w)
{
    uint64_t before = w->seen;

    w->seen = watch_state(w->file);
    if (w->seen != before || w->seen == w->known)
        return false;
    w->known = w->seen;
    return true;
}

bool watch_changed(struct watch *w)
{
    uint64_t before = w->known;

    w->known = w->seen = watch_state(w->file);
    return w->known != before;
}

void watch_again(struct watch *w)
{
    w->known = ~w->seen;
}
