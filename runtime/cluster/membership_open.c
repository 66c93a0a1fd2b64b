// SPDX-License-Identifier: Apache-2.0
//
// Bootstrapping a node from a static list of peers. The first row that applies decides:
//
//   directory      the peers' answers                        result
//   has a number   one refuses it                            the start fails
//   has a number   any other, or none                        it starts with its next incarnation
//   has data       one belongs to a cluster                  the start fails
//   is empty       the leader welcomes it                    it joins with that number
//   any            one belongs to a cluster, or is silent    it waits
//   has data       another has data too                      the start fails
//   any            all are new, and list the same peers      the one with data, or else the first,
//                                                            forms the cluster; the others wait
#include <stdio.h>
#include <unistd.h>

#include "runtime/base/clock.h"
#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/cluster/membership_internal.h"
#include "runtime/cluster/raft_db.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"
#include "runtime/datadir/waiting_note.h"
#include "runtime/io/file.h"

enum {
    POLL_MS = 10,
    GREET_MS = 50,
    GREET_SLOWLY_MS = 500, // the interval after SETTLE_MS
    CHECK_MS = 300,        // the longest wait for the peers' verdicts on a known directory
    SETTLE_MS = 1000,      // a reason to wait is logged once it has lasted this long
};

static bool has_file(const char *data_dir, const char *name)
{
    char *path = heap_printf("%s/%s", data_dir, name);
    bool exists = access(path, F_OK) == 0;

    heap_free(path);
    return exists;
}

static bool has_data(const char *data_dir)
{
    struct arena a;

    arena_init(&a);
    bool found = has_file(data_dir, DATADIR_META) ||
                 io_file_names(arena_printf(&a, PATH_JOBS, data_dir), &a)[0] != NULL ||
                 io_file_names(arena_printf(&a, PATH_TOPICS, data_dir), &a)[0] != NULL;
    arena_deinit(&a);
    return found;
}

static void begin_incarnation(struct node_file *f)
{
    memcpy(&f->process, uuid_random().b, sizeof f->process);
    f->process >>= 1;
    f->starts++;
    f->is_recorded = false;
}

// --- a directory without a number; the functions return 1 once they have filled `out` ---

static int join(const struct membership *m, const struct contact *c, struct node_file *out,
                struct err *e)
{
    const struct node_file *theirs = &c->reply.file;

    if (m->has_data) {
        return err_set(e, LEAT_EFENCED,
                       "%s has data of its own, but %s already belongs to a cluster, which would "
                       "replace it: move the directory away, and start with an empty one",
                       m->config.data_dir, c->address.text);
    }
    if (c->reply.verdict != VERDICT_WELCOME) {
        return err_set(e, LEAT_EAGAIN, "%s", c->reply.why);
    }
    *out = (struct node_file){.id = {c->reply.number, m->own.file.id.disk},
                              .cluster = theirs->cluster,
                              .origin = theirs->origin,
                              .n_founders = theirs->n_founders,
                              .recovered_ms = theirs->recovered_ms};
    return 1;
}

// Returns LEAT_EAGAIN, with their addresses and the first failure, if some peers have not answered.
static int check_all_answered(const struct membership *m, struct err *e)
{
    const struct nodes_config *nodes = m->config.nodes;
    struct buf missing = BUF_EMPTY;
    const char *failure = "";
    int rc = 0;

    for (size_t i = 0; i < nodes->n_peers; i++) {
        const struct contact *c = &m->contacts[i];

        if (i != nodes->own_peer && !c->has_reply) {
            buf_printf(&missing, "%s%s", missing.n > 0 ? ", " : "", c->address.text);
            failure = failure[0] == 0 && c->failure.code != 0 ? c->failure.text : failure;
        }
    }
    if (missing.n > 0) {
        rc = err_set(e, LEAT_EAGAIN, "a new cluster needs all its peers; missing: %s%s%s",
                     buf_cstr(&missing), failure[0] != 0 ? "; " : "", failure);
    }
    buf_deinit(&missing);
    return rc;
}

static int form(const struct membership *m, struct node_file *out, struct err *e)
{
    const struct nodes_config *nodes = m->config.nodes;
    size_t founder = m->has_data ? nodes->own_peer : 0;

    for (size_t i = 0; i < nodes->n_peers; i++) {
        const struct contact *c = &m->contacts[i];

        if (i == nodes->own_peer || !c->has_reply || !c->reply.has_data) {
            continue;
        }
        if (m->has_data) {
            return err_set(e, LEAT_EFENCED,
                           "both %s and the directory of %s have data, which cannot be merged: "
                           "keep one of them, and start the other nodes with empty directories",
                           m->config.data_dir, c->address.text);
        }
        founder = i;
    }
    for (size_t i = 0; i < nodes->n_peers; i++) {
        const struct contact *c = &m->contacts[i];

        if (i != nodes->own_peer && !c->has_reply) {
            return check_all_answered(m, e);
        }
        if (i != nodes->own_peer && strcmp(c->reply.peers, m->peers) != 0) {
            return err_set(e, LEAT_EAGAIN,
                           "%s has other peers (%s): give all nodes the same list, in the same "
                           "order",
                           c->address.text, c->reply.peers);
        }
    }
    if (founder != nodes->own_peer) {
        return err_set(e, LEAT_EAGAIN, "%s is to form it", nodes->peers[founder]);
    }
    *out = (struct node_file){.id = {(int32_t)founder + 1, m->own.file.id.disk},
                              .cluster = uuid_random(),
                              .is_founder = true,
                              .n_founders = (int32_t)nodes->n_peers};
    out->origin = out->cluster;
    return 1;
}

// Returns LEAT_EAGAIN, with the reason, while the node must wait.
static int choose_identity(const struct membership *m, struct node_file *out, struct err *e)
{
    const struct contact *member = NULL;

    if (m->failure.code != 0) {
        *e = m->failure;
        return e->code;
    }
    for (int i = 0; i < m->n_contacts; i++) {
        const struct contact *c = &m->contacts[i];
        bool leads = strcmp(c->reply.leader.text, c->address.text) == 0;

        if (c->has_reply && c->reply.file.id.number != 0 && (member == NULL || leads)) {
            member = c;
        }
    }
    return member != NULL ? join(m, member, out, e) : form(m, out, e);
}

static int wait_for_identity(struct membership *m, struct node_file *out, struct err *e)
{
    struct err why = {0}, last = {0};
    int64_t since_ms = clock_mono_ms(clock_system());
    bool is_logged = false;

    for (;;) {
        int64_t now = clock_mono_ms(clock_system());

        pthread_mutex_lock(&m->lock);
        int rc = choose_identity(m, out, &why);
        contacts_greet(m, is_logged ? GREET_SLOWLY_MS : GREET_MS);
        pthread_mutex_unlock(&m->lock);
        if (rc != LEAT_EAGAIN) {
            return rc == 1 ? 0 : err_set(e, rc, "%s", why.text);
        }
        if (strcmp(why.text, last.text) != 0) {
            waiting_note_write(m->config.data_dir, why.text);
            last = why;
            since_ms = now;
            is_logged = false;
        } else if (!is_logged && now - since_ms >= SETTLE_MS) {
            trace(TRACE_INFO, "nodes", "waiting for the cluster: %s", why.text);
            is_logged = true;
        }
        if (m->config.nodes->wait_for_stop(POLL_MS)) {
            return err_set(e, LEAT_ECANCELED, "stopped while waiting for the cluster");
        }
    }
}

// The directory becomes a node's only now, so that a single server can go back until then.
static int enroll(struct membership *m, struct datadir *dir, struct err *e)
{
    struct node_file f;
    int rc = wait_for_identity(m, &f, e);

    waiting_note_remove(m->config.data_dir);
    if (rc == 0) {
        datadir_close(dir);
        rc = datadir_open(dir, fs_posix(), m->config.data_dir, DATADIR_NODE, e);
    }
    if (rc == 0) {
        begin_incarnation(&f);
        rc = membership_store(m, &f, e);
    }
    if (rc == 0) {
        trace(TRACE_INFO, "nodes", "%s as node %d%s",
              f.is_founder ? "forming a cluster" : "joining the cluster", f.id.number,
              m->has_data ? ", with the data of this directory" : "");
    }
    return rc;
}

// --- a directory with a number ---

// Returns whether the leader, or else every peer that answers at all, has given its verdict.
static bool is_judged(const struct membership *m)
{
    bool is_waiting = false;

    for (int i = 0; i < m->n_contacts; i++) {
        if (m->contacts[i].has_reply && m->contacts[i].reply.verdict == VERDICT_ACCEPTED) {
            return true;
        }
        is_waiting = is_waiting || m->contacts[i].call != NULL;
    }
    return !is_waiting || m->failure.code != 0;
}

static int resume(struct membership *m, struct err *e)
{
    struct node_file f = m->own.file;
    // The first start after a recovery must not serve beside a majority that still works.
    int64_t deadline =
        cond_deadline(f.recovered_ms != 0 && !f.has_log ? HELLO_TIMEOUT_MS : CHECK_MS);

    if (f.is_recorded) {
        begin_incarnation(&f);
        // On a full disk the node must still start, to serve what it has and to free space.
        int rc = membership_store(m, &f, e);
        if (rc != 0 && rc != LEAT_ENOSPC) {
            return rc;
        }
    }
    pthread_mutex_lock(&m->lock);
    contacts_greet(m, 0);
    while (!is_judged(m) && cond_wait_until(&m->changed, &m->lock, deadline)) {
    }
    pthread_mutex_unlock(&m->lock);
    return membership_check_failure(m, e);
}

// --- opening ---

// Reads the identity, if there is one, and checks that the directory still matches it.
static int load_identity(struct membership *m, struct err *e)
{
    const char *dir = m->config.data_dir;
    const struct node_file *f = &m->own.file;
    int rc = node_file_load(dir, &m->own.file, e);

    if (rc == LEAT_ENOTFOUND && !has_file(dir, RAFT_DB_NAME)) {
        err_clear(e);
        m->own.file.id.disk = uuid_random();
        m->has_data = has_data(dir);
        return 0;
    }
    if (rc == LEAT_ENOTFOUND || (rc == 0 && !f->is_refused && f->has_log &&
                                 (!has_file(dir, RAFT_DB_NAME) || !has_file(dir, DATADIR_META)))) {
        return err_set(e, LEAT_ECORRUPT,
                       "%s has lost one of the files node, raft.db and meta.db, so the other nodes "
                       "cannot rely on it: empty the directory, and the cluster fills it again",
                       dir);
    }
    if (rc == 0 && f->is_refused) {
        return err_set(e, LEAT_EFENCED,
                       "%s is no longer node %d: its cluster has refused or removed it. Empty the "
                       "directory to join again. If `leat nodes recover` was interrupted, "
                       "repeat it",
                       dir, f->id.number);
    }
    return rc;
}

static struct membership *membership_new(const struct membership_config *config)
{
    const struct nodes_config *nodes = config->nodes;
    struct membership *m = heap_zalloc(sizeof *m);
    struct node_record *record = &m->own.record;
    int port = 0;
    int rc = address_parse(nodes->peers[nodes->own_peer], record->peer.host, &port, -1);

    ASSERT(rc == 0);
    m->config = *config;
    m->raft.state = &m->state;
    m->led_ms = m->stored_ms = clock_mono_ms(clock_system());
    pthread_mutex_init(&m->lock, NULL);
    cond_init(&m->changed);
    for (size_t i = 0; i < nodes->n_peers; i++) {
        size_t n = strlen(m->peers);

        snprintf(m->peers + n, sizeof m->peers - n, "%s%s", i > 0 ? "," : "", nodes->peers[i]);
    }
    record->peer.port = port;
    record->level = cluster_known_level();
    snprintf(record->version, sizeof record->version, "%s", LEAT_VERSION);
    snprintf(record->rack, sizeof record->rack, "%s", nodes->rack != NULL ? nodes->rack : "");
    return m;
}

int membership_open(struct membership **out, const struct membership_config *config, struct err *e)
{
    struct membership *m = membership_new(config);
    bool is_node = datadir_check(fs_posix(), config->data_dir, NULL) == DATADIR_NODE;
    struct datadir dir;
    int rc = datadir_open(&dir, fs_posix(), config->data_dir,
                          is_node ? DATADIR_NODE : DATADIR_EMBEDDED, e);

    if (rc == 0) {
        rc = load_identity(m, e);
    }
    if (rc == 0) {
        m->own.record.id = m->own.file.id;
        m->own.record.starts = m->own.file.starts;
        m->own.record.process = m->own.file.process;
        contacts_open(m);
        rc = m->own.file.id.number != 0 ? resume(m, e) : enroll(m, &dir, e);
    }
    datadir_close(&dir);
    if (rc != 0) {
        membership_close(m);
        return rc;
    }
    if (m->own.file.recovered_ms != 0) {
        char time[DATETIME_TEXT_SIZE];

        datetime_format(m->own.file.recovered_ms, time);
        warn_server(CODE("cluster-recovered"), "nodes",
                    "the cluster was recovered by force at %s: older records may be missing", time);
    }
    err_clear(e);
    *out = m;
    return 0;
}

void membership_close(struct membership *m)
{
    if (m == NULL) {
        return;
    }
    contacts_close(m);
    ASSERT(m->pending == NULL);
    pthread_mutex_destroy(&m->lock);
    pthread_cond_destroy(&m->changed);
    heap_free(m);
}
