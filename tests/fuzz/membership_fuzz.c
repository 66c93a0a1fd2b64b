// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as a hello or a reply of membership: no crash, also when a leader acts on the hello.
#include "runtime/cluster/membership_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void act_on(const struct membership_hello *hello)
{
    static const struct nodes_config nodes = {.peers = {"a:1", "b:1", "c:1"}, .n_peers = 3};
    static const struct cluster_state state = {
        .n_nodes = 2,
        .nodes = {{.id.number = 1, .peer = {"a", 1}}, {.id.number = 2, .peer = {"b", 1}}},
        .n_invited = 1,
        .invited = {{3, {"c", 1}}},
        .highest_number = 3};
    struct node_file self = {.id.number = 1, .cluster = hello->file.cluster};
    struct membership_raft raft = {.leader = 1,
                                   .is_leading = true,
                                   .state = &state,
                                   .servers = {{1, "a:1", true, true, true, true, false}},
                                   .n_servers = 1};
    struct membership_effect effect;

    membership_step(&(struct membership_view){&nodes, &self, &raft, hello, 1}, &effect);
    ASSERT(effect.kind != MEMBERSHIP_DO_PROPOSE || effect.command.node.id.number > 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct membership_hello hello;
    struct membership_reply reply;

    if (membership_hello_decode(bytes_of(data, size), &hello) == 0) {
        act_on(&hello);
    }
    if (membership_reply_decode(bytes_of(data, size), &reply) == 0) {
        ASSERT(reply.verdict != VERDICT_WELCOME || reply.number > 0);
    }
    return 0;
}
