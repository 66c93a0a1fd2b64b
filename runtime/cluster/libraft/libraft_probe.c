// SPDX-License-Identifier: Apache-2.0
//
// A characterization test of libraft, which cmake/libraft.cmake runs. The driver uses the library's
// private fields, and depends on who frees the memory of an event. Commits after the release
// 0.22.1 changed the latter without changing the version number.
//
// Prints the first assumption that does not hold, and exits with 1.
#include <stdio.h>
#include <stdlib.h>

#include <raft.h>

enum { SELF = 1, OTHER = 2, TIMEOUT_MS = 100, NOW_MS = 1000 };

static struct raft r;
static struct raft_update update;
static struct raft_heap counting_heap;
static const struct raft_heap *plain_heap;
static long n_blocks;

static void require(bool holds, const char *assumption)
{
    if (holds)
        return;
    (void)fprintf(stderr, "leat requires that %s", assumption);
    exit(1);
}

static void *count_malloc(void *data, size_t size)
{
    n_blocks++;
    return plain_heap->malloc(data, size);
}

static void *count_calloc(void *data, size_t n, size_t size)
{
    n_blocks++;
    return plain_heap->calloc(data, n, size);
}

static void *count_realloc(void *data, void *p, size_t size)
{
    n_blocks += p == NULL;
    return plain_heap->realloc(data, p, size);
}

static void count_free(void *data, void *p)
{
    n_blocks -= p != NULL;
    plain_heap->free(data, p);
}

static void step(struct raft_event event)
{
    event.time = NOW_MS;
    require(raft_step(&r, &event, &update) == 0, "the library accepts each valid event");
}

static void receive(struct raft_message m)
{
    m.server_id = OTHER;
    m.server_address = "";
    step((struct raft_event){.type = RAFT_RECEIVE, .receive.message = &m});
}

// Starts in term 1, with a snapshot at index 1 and an uncommitted entry at index 2.
static void start(int own_role, int other_role)
{
    struct raft_snapshot_metadata snapshot = {.index = 1, .term = 1, .configuration_index = 1};
    struct raft_entry entry = {.term = 1, .type = RAFT_COMMAND};

    raft_configuration_init(&snapshot.configuration);
    require(raft_configuration_add(&snapshot.configuration, SELF, "1", own_role) == 0 &&
                raft_configuration_add(&snapshot.configuration, OTHER, "2", other_role) == 0 &&
                raft_init(&r, NULL, NULL, SELF, "") == 0,
            "the library starts without an I/O backend");
    raft_set_election_timeout(&r, TIMEOUT_MS);
    raft_set_pre_vote(&r, true);
    step((struct raft_event){.type = RAFT_START,
                             .start = {.term = 1,
                                       .metadata = &snapshot,
                                       .start_index = 2,
                                       .entries = &entry,
                                       .n_entries = 1}});
    require(r.last_stored == 2, "last_stored is the last persisted index");
}

static void stop(void)
{
    raft_close(&r, NULL);
    require(n_blocks == 0, "the library frees an event's configuration, and copies no entries");
}

static void check_sole_voter(void)
{
    start(RAFT_VOTER, RAFT_STANDBY);
    require(r.state == RAFT_LEADER && raft_current_term(&r) == 1,
            "a sole voter leads without a new term");
    r.current_term++;
    r.voted_for = SELF;
    require(raft_current_term(&r) == 2 && raft_voted_for(&r) == SELF,
            "the term and the vote can be set");
    stop();
}

static void check_leader(void)
{
    struct raft_entry entry = {.term = 2, .type = RAFT_COMMAND};
    struct raft_message vote = {
        .type = RAFT_REQUEST_VOTE_RESULT,
        .request_vote_result = {.version = 2, .term = 2, .vote_granted = true, .pre_vote = true}};

    start(RAFT_VOTER, RAFT_VOTER);
    r.election_timer_start = 0;
    step((struct raft_event){.type = RAFT_TIMEOUT});
    require(r.state == RAFT_CANDIDATE && r.candidate_state.in_pre_vote,
            "an early election_timer_start begins a pre-vote");
    receive(vote);
    vote.request_vote_result.pre_vote = false;
    receive(vote);
    require(r.state == RAFT_LEADER && (update.flags & RAFT_UPDATE_ENTRIES) != 0 &&
                update.entries.batch == &r.barrier,
            "a new leader's first entry is the field `barrier`, and not a copy");
    raft_free(r.barrier.buf.base);
    step((struct raft_event){.type = RAFT_SUBMIT, .submit = {&entry, 1}});
    require(update.entries.batch == &entry, "a submitted entry is not copied");
    step((struct raft_event){.type = RAFT_TRANSFER, .transfer.server_id = OTHER});
    require(r.leader_state.transferee == OTHER, "leader_state has the target of a transfer");
    r.leader_state.transferee = 0;
    require(raft_transferee(&r) == 0, "a transfer can be cancelled");
    stop();
}

static void check_learner(void)
{
    struct raft_entry entry = {.term = 2, .type = RAFT_COMMAND};

    start(RAFT_STANDBY, RAFT_VOTER);
    r.configuration.servers[0].role = RAFT_VOTER;
    receive((struct raft_message){.type = RAFT_REQUEST_VOTE,
                                  .request_vote = {.version = 2,
                                                   .term = 2,
                                                   .candidate_id = OTHER,
                                                   .last_log_index = 2,
                                                   .last_log_term = 1}});
    require(raft_voted_for(&r) == OTHER, "a learner votes once its role is overwritten");
    receive((struct raft_message){.type = RAFT_APPEND_ENTRIES,
                                  .append_entries = {.term = 2,
                                                     .prev_log_index = 2,
                                                     .prev_log_term = 1,
                                                     .entries = &entry,
                                                     .n_entries = 1}});
    require(update.entries.batch == &entry, "a received entry is not copied");
    stop();
}

int main(void)
{
    require(raft_version_number() == RAFT_VERSION_NUMBER, "the library has its header's version");
    plain_heap = raft_heap_get();
    counting_heap = *plain_heap;
    counting_heap.malloc = count_malloc;
    counting_heap.calloc = count_calloc;
    counting_heap.realloc = count_realloc;
    counting_heap.free = count_free;
    raft_heap_set(&counting_heap);
    check_leader();
    check_sole_voter();
    check_learner();
    return 0;
}
