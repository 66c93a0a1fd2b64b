// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/cgroup.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/base/minmax.h"

struct cgroup {
    const char *root;
    char *path;
    bool unified; // cgroup v2
};

static FILE *open_file(const struct cgroup *g, const char *name)
{
    char path[PATH_MAX];
    int n = snprintf(path, sizeof path, "%s%s/%s", g->root, g->path, name);

    return n < (int)sizeof path ? fopen(path, "re") : NULL;
}

// Reads the first or second number of a file. Returns INT64_MAX for "max", -1 or a missing file.
static int64_t read_number(const struct cgroup *g, const char *name, bool second)
{
    char text[64], *rest;
    FILE *f = open_file(g, name);

    if (f == NULL || fgets(text, sizeof text, f) == NULL)
        text[0] = 0;
    if (f != NULL)
        (void)fclose(f);
    int64_t number = strtoll(text, &rest, 10);
    if (second)
        number = strtoll(rest, NULL, 10);
    return number > 0 ? number : INT64_MAX;
}

static int64_t cores_of(const struct cgroup *g)
{
    int64_t quota = read_number(g, g->unified ? "cpu.max" : "cpu.cfs_quota_us", false);
    int64_t period = read_number(g, g->unified ? "cpu.max" : "cpu.cfs_period_us", g->unified);

    return quota < INT64_MAX && period < INT64_MAX ? quota / period : INT64_MAX;
}

// Reads the smallest limit of a v1 cgroup's ancestors, whose directories a container cannot see.
static int64_t inherited_memory(const struct cgroup *g)
{
    static const char field[] = "hierarchical_memory_limit ";
    FILE *f = open_file(g, "memory.stat");
    char line[128];
    int64_t limit = 0;

    while (f != NULL && fgets(line, sizeof line, f) != NULL)
        if (strncmp(line, field, strlen(field)) == 0)
            limit = strtoll(line + strlen(field), NULL, 10);
    if (f != NULL)
        (void)fclose(f);
    return limit > 0 ? limit : INT64_MAX;
}

static int64_t memory_of(const struct cgroup *g)
{
    if (!g->unified)
        return min_i64(read_number(g, "memory.limit_in_bytes", false), inherited_memory(g));
    return min_i64(read_number(g, "memory.max", false), read_number(g, "memory.high", false));
}

static bool has_controller(char *controllers, const char *wanted)
{
    for (const char *name; (name = strsep(&controllers, ",")) != NULL;)
        if (strcmp(name, wanted) == 0)
            return true;
    return false;
}

// Walks up the ancestors. A missing directory is skipped, because a container may have its own
// cgroup mounted as the root.
static int64_t least_limit(const char *membership, const char *root, const char *controller,
                           int64_t (*limit_of)(const struct cgroup *g))
{
    char line[PATH_MAX], v1_root[PATH_MAX];
    FILE *f = fopen(membership, "re");
    int64_t least = INT64_MAX;

    snprintf(v1_root, sizeof v1_root, "%s/%s", root, controller);
    while (f != NULL && fgets(line, sizeof line, f) != NULL) { // "NUMBER:CONTROLLERS:PATH"
        char *rest = line;

        (void)strsep(&rest, ":");
        char *controllers = strsep(&rest, ":"), *path = strsep(&rest, "\n");
        bool unified = path != NULL && controllers[0] == 0;
        if (!unified && (path == NULL || !has_controller(controllers, controller)))
            continue;
        for (char *end = path + strlen(path); end != NULL; end = strrchr(path, '/')) {
            *end = 0;
            least =
                min_i64(least, limit_of(&(struct cgroup){unified ? root : v1_root, path, unified}));
        }
    }
    if (f != NULL)
        (void)fclose(f);
    return least;
}

int64_t cgroup_cores(const char *membership, const char *root)
{
    return least_limit(membership, root, "cpu", cores_of);
}

int64_t cgroup_memory(const char *membership, const char *root)
{
    return least_limit(membership, root, "memory", memory_of);
}
