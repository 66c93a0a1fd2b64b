// SPDX-License-Identifier: Apache-2.0
//
// Besides the forms in failpoint.h, "before_commit/writer=kill@3" counts only the passages on
// threads that are named "writer". With the switch `report`, a failpoint that acts is printed.
//
// Two variables let tests/tools/run-test check the tests themselves. LEAT_TEST_LOG names a file
// that records what is armed and what acts. LEAT_FAIL_IGNORE names a switch that stays off.
// The action `trap` is a kill that the test expects not to happen, so it is not recorded.
//
// A name in LEAT_FAIL that failpoints.def lacks ends the process, when it first reads the variable.
// Unit tests may give failpoint_arm names of their own.
#include "runtime/base/failpoint.h"

#if LEAT_TESTING

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "runtime/base/assert.h"
#include "runtime/base/err.h"

enum { POINTS_MAX = 32, NAME_MAX_BYTES = 48 };

struct point {
    char name[NAME_MAX_BYTES], action[32];
    long at, passed; // the passage that acts (0: every one), and the passages so far
    bool has_acted;
};

static struct {
    pthread_mutex_t lock;
    bool armed;
    int n;
    int log_fd; // LEAT_TEST_LOG, kept open because a server later restricts its access to files
    struct point points[POINTS_MAX];
} fail = {.lock = PTHREAD_MUTEX_INITIALIZER, .log_fd = -1};

static const char *const known_names[] = {
#define FAILPOINT(name) #name,
#define FAST_PATH(name) "plain_" #name,
#define SETTING(name) #name,
#define CONTROL(name) #name,
#include "runtime/base/failpoints.def"
};

static void log_locked(const char *event, const char *name)
{
    const char *path = getenv("LEAT_TEST_LOG");

    if (fail.log_fd < 0 && path != NULL)
        fail.log_fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fail.log_fd >= 0)
        (void)dprintf(fail.log_fd, "%s %s\n", event, name);
}

void failpoint_log(const char *event, const char *name)
{
    pthread_mutex_lock(&fail.lock);
    log_locked(event, name);
    pthread_mutex_unlock(&fail.lock);
}

static void log_action_locked(struct point *p)
{
    if (!p->has_acted)
        log_locked("acted", p->name);
    p->has_acted = true;
}

static void parse_one(const char *s, size_t n)
{
    struct point *p = &fail.points[fail.n];
    const char *ignored = getenv("LEAT_FAIL_IGNORE");
    char text[96] = "";

    if (n == 0 || n >= sizeof text || fail.n == POINTS_MAX)
        return;
    memcpy(text, s, n);
    *p = (struct point){0};
    if (sscanf(text, "%47[^=]=%31[^@]@%ld", p->name, p->action, &p->at) < 1)
        return;
    if (strcmp(p->action, "trap") != 0)
        log_locked(p->action[0] ? "armed" : "switch", p->name);
    if (ignored == NULL || strcmp(ignored, p->name) != 0)
        fail.n++;
}

static void parse(const char *spec)
{
    fail.n = 0;
    fail.armed = true;
    while (spec != NULL && *spec) {
        size_t n = strcspn(spec, ",");
        parse_one(spec, n);
        spec += n + (spec[n] == ',');
    }
}

static void require_known(const char *name)
{
    size_t n = strcspn(name, "/");

    for (size_t i = 0; i < ARRAY_LEN(known_names); i++)
        if (strncmp(known_names[i], name, n) == 0 && known_names[i][n] == 0)
            return;
    (void)fprintf(stderr, "leat: LEAT_FAIL has the unknown name %s; see %s\n", name,
                  "runtime/base/failpoints.def");
    _exit(2);
}

static void parse_environment(void)
{
    parse(getenv("LEAT_FAIL"));
    for (int i = 0; i < fail.n; i++)
        require_known(fail.points[i].name);
}

static bool is_this_thread(const char *name)
{
    char own[16];

    return pthread_getname_np(pthread_self(), own, sizeof own) == 0 && strcmp(own, name) == 0;
}

static bool is_named(const struct point *p, const char *name)
{
    size_t n = strlen(name);

    if (strncmp(p->name, name, n) != 0)
        return false;
    return p->name[n] == 0 || (p->name[n] == '/' && is_this_thread(p->name + n + 1));
}

static struct point *find_locked(const char *name)
{
    if (!fail.armed)
        parse_environment();
    for (int i = 0; i < fail.n; i++)
        if (is_named(&fail.points[i], name))
            return &fail.points[i];
    return NULL;
}

static int act(const char *action)
{
    if (strcmp(action, "kill") == 0 || strcmp(action, "trap") == 0)
        kill(getpid(), SIGKILL);
    if (strcmp(action, "sleep") == 0)
        for (;;)
            pause();
    if (strcmp(action, "stop") == 0)
        return raise(SIGSTOP);
    if (strcmp(action, "enospc") == 0)
        return LEAT_ENOSPC;
    return strcmp(action, "drop") == 0 ? LEAT_ECANCELED : LEAT_EIO;
}

int failpoint(const char *name)
{
    struct point *p;
    char action[sizeof p->action] = "";

    pthread_mutex_lock(&fail.lock);
    p = find_locked(name);
    if (p != NULL && p->action[0] && strchr(p->action, '#') == NULL &&
        (++p->passed == p->at || p->at == 0))
        memcpy(action, p->action, sizeof action);
    if (action[0])
        log_action_locked(p);
    pthread_mutex_unlock(&fail.lock);
    if (action[0] && fail_switch("report"))
        (void)fprintf(stderr, "failpoint %s acts\n", name);
    return action[0] ? act(action) : 0;
}

void failpoint_value(const char *name, struct bytes value)
{
    struct point *p;
    const char *text;
    char action[sizeof p->action] = "";

    pthread_mutex_lock(&fail.lock);
    p = find_locked(name);
    text = p != NULL ? strchr(p->action, '#') : NULL;
    if (text != NULL && value.n > 0 && memmem(value.p, value.n, text + 1, strlen(text + 1)) != NULL)
        memcpy(action, p->action, (size_t)(text - p->action));
    if (action[0])
        log_action_locked(p);
    pthread_mutex_unlock(&fail.lock);
    if (action[0])
        (void)act(action);
}

bool fail_switch(const char *name)
{
    struct point *p;

    pthread_mutex_lock(&fail.lock);
    p = find_locked(name);
    pthread_mutex_unlock(&fail.lock);
    return p != NULL;
}

void failpoint_arm(const char *spec)
{
    pthread_mutex_lock(&fail.lock);
    parse(spec);
    pthread_mutex_unlock(&fail.lock);
}

#else
typedef int failpoint_not_in_release;
#endif
