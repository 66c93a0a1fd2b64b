// SPDX-License-Identifier: Apache-2.0
//
//   sim_state_log_replay LOG DIRECTORY [STRIDE]
//
// Crash testing of the standby with the state log of a real job. LOG is in the format of
// memory_log_save, and DIRECTORY is that of the owner, which has stopped in order. A standby on a
// simulated disk follows the log as it grows, and takes over at its end. That is repeated with a
// power cut at every I/O call, or at every STRIDE-th. The copy must never need a rebuild, and must
// end up equal to DIRECTORY, byte for byte.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/io/file.h"
#include "runtime/replication/replica_simulation.h"
#include "tests/support/fs_fake.h"
#include "tests/support/state_log_memory.h"

#define COPY "job"

enum { FILE_BYTES_MAX = 1 << 30, STEPS_MAX = 100000 };

struct replay {
    const char *directory;
    struct clock_fake clock;
    struct fs_fake *disk;
    struct memory_log *log;
    struct state_log *client;
    struct replica *replica;
    struct replica_simulation simulation;
    int64_t cut; // the I/O call at which the power fails, or -1
    bool took_over;
    const char *failure;
};

static bool is_replicated(const char *name)
{
    return shipment_is_file_name(name) || strcmp(name, "versions") == 0;
}

// Compares the copy with the owner's directory. The error keeps a shipper from starting.
static int compare(void *arg, struct shipper_options *options, struct err *e)
{
    struct replay *r = arg;
    struct arena a = {0};
    struct buf expected = BUF_EMPTY;
    const char *path;
    int surplus = 0;

    (void)options;
    for (size_t i = 0; (path = fs_fake_name(r->disk, i)) != NULL; i++)
        surplus += is_replicated(path + sizeof COPY);
    for (const char **name = io_file_names(r->directory, &a); *name != NULL; name++) {
        const struct buf *found = fs_fake_contents(r->disk, arena_printf(&a, COPY "/%s", *name));

        if (!is_replicated(*name))
            continue;
        surplus--;
        path = arena_printf(&a, "%s/%s", r->directory, *name);
        if (found == NULL || io_file_load(path, FILE_BYTES_MAX, &expected, NULL) != 0 ||
            !bytes_eq(buf_bytes(found), buf_bytes(&expected)))
            r->failure = "a file differs from the owner's";
    }
    if (surplus != 0)
        r->failure = "the copy has other files than the owner";
    r->took_over = true;
    buf_deinit(&expected);
    arena_deinit(&a);
    return err_set(e, LEAT_ECANCELED, "the replay has ended");
}

static void start(struct replay *r)
{
    r->client = memory_log_connect(r->log, NULL);
    struct replica_options options = {
        .directory = COPY, .log = r->client, .standby = true, .simulation = &r->simulation};
    ASSERT(replica_open(&options, &r->replica, NULL) == 0);
}

static void end(struct replay *r)
{
    replica_free(r->replica);
    memory_log_disconnect(r->client);
}

static void step(struct replay *r)
{
    static struct replica_status status;

    clock_fake_advance(&r->clock, 1500); // so that `base` moves every few shipments
    (void)replica_step(r->replica);
    replica_status(r->replica, &status);
    if (status.role == REPLICA_STOPPED || status.rebuilds > 0)
        r->failure = status.rebuilds > 0 ? "the copy was rebuilt" : status.message;
    if (!fs_fake_fired(r->disk))
        return;
    end(r);
    fs_fake_crash(r->disk, (uint64_t)r->cut);
    start(r);
}

// Returns the number of I/O calls, if the power did not fail.
static int64_t replay(struct replay *r, struct bytes saved)
{
    struct state_log_assignment assignment;

    clock_fake_init(&r->clock, 0);
    r->disk = fs_fake_new();
    r->log = memory_log_new(&(struct memory_log_options){.never_waits = true});
    r->simulation = (struct replica_simulation){.fs = fs_fake_fs(r->disk),
                                                .clock = &r->clock.base,
                                                .stage_bytes = 4096,
                                                .prepare_shipper = compare,
                                                .arg = r};
    r->took_over = false;
    fs_fake_arm(r->disk, r->cut, r->cut >= 0 ? FS_FAULT_POWER : FS_FAULT_NONE);
    start(r);
    for (size_t at = 0; r->failure == NULL && memory_log_load(r->log, saved, &at);)
        for (int i = 0; i < 4; i++)
            step(r);
    for (int i = 0; r->failure == NULL && !r->took_over; i++) {
        r->client->assignment(r->client, &assignment);
        if (assignment.claim == STATE_LOG_UNASSIGNED)
            memory_log_assign(r->client, STATE_LOG_ASSIGNED);
        step(r);
        if (i == STEPS_MAX)
            r->failure = "the standby does not take over";
    }
    int64_t calls = fs_fake_ops(r->disk);

    end(r);
    memory_log_free(r->log);
    fs_fake_free(r->disk);
    return calls;
}

int main(int argc, char **argv)
{
    struct buf saved = BUF_EMPTY;
    int64_t stride = argc > 3 ? strtoll(argv[3], NULL, 10) : 1, cuts = 0;

    if (argc < 3 || stride < 1 || io_file_load(argv[1], FILE_BYTES_MAX, &saved, NULL) != 0) {
        fprintf(stderr, "usage: sim_state_log_replay LOG DIRECTORY [STRIDE]\n");
        return 2;
    }
    struct replay r = {.directory = argv[2], .cut = -1};
    int64_t calls = replay(&r, buf_bytes(&saved));

    for (; r.failure == NULL && cuts * stride < calls; cuts++) {
        r.cut = cuts * stride;
        (void)replay(&r, buf_bytes(&saved));
    }
    if (r.failure != NULL)
        printf("power cut at call %" PRId64 ": %s\n", r.cut, r.failure);
    else
        printf("%" PRId64 " power cuts in %" PRId64 " I/O calls\n", cuts, calls);
    buf_deinit(&saved);
    return r.failure != NULL;
}
