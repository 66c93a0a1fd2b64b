// SPDX-License-Identifier: Apache-2.0
//
// State machine replication of the metadata: two brokers on a log that the test controls.
//
//   test_broker broker_metadata_log record DIR    writes a sample for tests/golden/cluster
#include "tests/unit/broker/broker_fixture.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/broker/access_control.h"
#include "runtime/broker/core.h"
#include "runtime/broker/metadata/metadata_entry.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/broker/metadata/tagged_fields.h"
#include "runtime/log/checkpoint.h"

#define GOLDEN "tests/golden/cluster/metadata-1"

enum { NODES = 2, ENTRIES_MAX = 64 };

struct node {
    struct metadata_log log;
    struct rig *rig;
    struct fixture *f;
    atomic_bool is_cut_off; // it gets no entries, although its proposals are committed
    _Atomic int64_t applied;
    _Atomic int64_t snapshot_index;
    struct buf snapshot;
};

struct rig {
    struct node nodes[NODES];
    pthread_mutex_t lock;
    struct buf entries[ENTRIES_MAX + 1];
    _Atomic int64_t last;
    atomic_bool refuses, ignores; // what happens to proposals
    _Atomic int n_proposals;
};

static void deliver(struct node *n, int64_t index)
{
    metadata_log_deliver(n->f->b, index, buf_bytes(&n->rig->entries[index]));
}

static void append(struct rig *r, struct bytes entry)
{
    pthread_mutex_lock(&r->lock);
    ASSERT(r->last < ENTRIES_MAX);
    buf_append_bytes(&r->entries[r->last + 1], entry);
    r->last++;
    for (int i = 0; i < NODES; i++)
        if (!r->nodes[i].is_cut_off)
            deliver(&r->nodes[i], r->last);
    pthread_mutex_unlock(&r->lock);
}

static void on_propose(struct metadata_log *log, const struct metadata_proposal *p)
{
    struct node *n = container_of(log, struct node, log);

    if (n->rig->refuses)
        metadata_log_failed(n->f->b, p->ticket);
    else if (!n->rig->ignores)
        append(n->rig, p->entry);
    n->rig->n_proposals++;
}

static void on_applied(struct metadata_log *log, int64_t index, const struct cluster_state *state)
{
    (void)state;
    container_of(log, struct node, log)->applied = index;
}

static void on_snapshot(struct metadata_log *log, int64_t index, struct bytes snapshot)
{
    struct node *n = container_of(log, struct node, log);

    buf_clear(&n->snapshot);
    buf_append_bytes(&n->snapshot, snapshot);
    n->snapshot_index = index;
}

static void restart(struct node *n)
{
    broker_free(n->f->b);
    assert_int_equal(broker_open(&n->f->b, &n->f->config, NULL), 0);
    metadata_log_attach(n->f->b, &n->log);
    assert_int_equal(broker_start(n->f->b, NULL), 0);
}

// Waits until the node has worked off all that was delivered, by taking a snapshot.
static struct bytes snapshot_of(struct node *n)
{
    n->snapshot_index = -1;
    metadata_log_request_snapshot(n->f->b);
    while (n->snapshot_index < 0)
        sched_yield();
    return buf_bytes(&n->snapshot);
}

static int setup(void **state)
{
    struct rig *r = *state = heap_zalloc(sizeof *r);

    pthread_mutex_init(&r->lock, NULL);
    for (int i = 0; i < NODES; i++) {
        struct node *n = &r->nodes[i];

        n->log = (struct metadata_log){
            .propose = on_propose, .applied = on_applied, .snapshot_taken = on_snapshot};
        n->rig = r;
        rig_setup((void **)&n->f);
        n->f->config.node_id = i + 1;
        restart(n);
    }
    append(r, snapshot_of(&r->nodes[0]));
    return 0;
}

static int teardown(void **state)
{
    struct rig *r = *state;

    failpoint_arm(NULL);
    for (int i = 0; i < NODES; i++)
        broker_stop(r->nodes[i].f->b);
    for (int i = 0; i < NODES; i++) {
        rig_teardown((void **)&r->nodes[i].f);
        buf_deinit(&r->nodes[i].snapshot);
    }
    for (int i = 0; i <= ENTRIES_MAX; i++)
        buf_deinit(&r->entries[i]);
    heap_free(r);
    return 0;
}

static int create(struct node *n, const char *name)
{
    struct err e;

    return broker_topic_create(n->f->b, bytes_str(name), 2, NULL, 0, &e);
}

static struct topic *topic(struct node *n, const char *name)
{
    (void)snapshot_of(n);
    return metadata_topic(&n->f->b->metadata, bytes_str(name));
}

static void submit(struct node *n, struct metadata_command c)
{
    assert_int_equal(broker_configure(n->f->b, &c, NULL), 0);
}

static void set_quota(struct node *n, const char *client)
{
    struct topic_setting rate = {BYTES_LIT("producer_byte_rate"), BYTES_LIT("1000")};

    submit(n, (struct metadata_command){METADATA_SETTINGS, bytes_str(client),
                                        .resource = RESOURCE_QUOTA, .settings = &rate, 1});
}

// Adds the token with this name, or removes it if it exists.
static int plan_toggle(void *name, struct authorizer *a, struct access_changes *out, struct err *e)
{
    struct token t = {.created_ms = 1, .grants = "read=*"};
    struct buf text = BUF_EMPTY;

    snprintf(t.name, sizeof t.name, "%s", (const char *)name);
    int rc = token_generate(&t, &text, e);

    if (authorizer_has_token(a, bytes_str(name)))
        access_changes_remove_token(out, bytes_str(name));
    else
        access_changes_put_token(out, &t);
    buf_deinit(&text);
    return rc;
}

static int toggle_token(struct node *n, const char *name)
{
    struct err e;

    return broker_update_access(n->f->b, &(struct access_update){plan_toggle, .arg = (void *)name},
                                &e);
}

static bool has_token(struct node *n, const char *name)
{
    (void)snapshot_of(n);
    return authorizer_has_token(broker_authorizer(n->f->b), bytes_str(name));
}

// --- commands ---

static void every_node_applies_a_command_and_the_proposer_gets_the_verdict(void **state)
{
    struct node *a = ((struct rig *)*state)->nodes;
    struct node *b = a + 1;

    assert_int_equal(create(a, "x.y"), 0);
    assert_int_equal(create(b, "x.y"), LEAT_EEXISTS);
    assert_int_equal(create(b, "x_y"), LEAT_EINVAL);
    assert_true(uuid_eq(topic(a, "x.y")->id, topic(b, "x.y")->id));
    assert_null(topic(a, "x_y"));
    assert_int_equal(a->applied, 4);
    assert_string_equal(broker_cluster_id(a->f->b), broker_cluster_id(b->f->b));
}

static int64_t next_id_after_repeating(struct node *a)
{
    submit(a, (struct metadata_command){.kind = METADATA_PRODUCER_IDS});
    int64_t before = a->f->b->metadata.next_producer_id;

    restart(a);
    assert_int_equal(metadata_log_applied(a->f->b), a->rig->last);
    deliver(a, a->rig->last);
    (void)snapshot_of(a);
    return a->f->b->metadata.next_producer_id - before;
}

static void an_entry_that_is_repeated_after_a_restart_changes_nothing(void **state)
{
    struct node *a = ((struct rig *)*state)->nodes;

    assert_int_equal(next_id_after_repeating(a), 0);
    (void)snapshot_of(a + 1);
    failpoint_arm("apply_repeated_entries");
    assert_int_equal(next_id_after_repeating(a), PRODUCER_ID_BLOCK);
}

struct attempt {
    struct node *node;
    pthread_t thread;
    int rc;
};

static void *run_toggle(void *arg)
{
    struct attempt *t = arg;

    t->rc = toggle_token(t->node, "shop");
    return NULL;
}

static void start_toggle(struct attempt *t, struct node *n)
{
    int before = n->rig->n_proposals;

    t->node = n;
    assert_int_equal(pthread_create(&t->thread, NULL, run_toggle, t), 0);
    while (n->rig->n_proposals == before)
        sched_yield();
}

static void a_proposal_ends_when_the_log_or_the_broker_gives_it_up(void **state)
{
    struct rig *r = *state;
    struct attempt t;

    r->refuses = true;
    assert_int_equal(create(r->nodes, "lost"), LEAT_EFENCED);
    assert_null(topic(r->nodes, "lost"));
    r->refuses = false;
    r->ignores = true;
    start_toggle(&t, r->nodes);
    broker_stop(r->nodes->f->b);
    pthread_join(t.thread, NULL);
    assert_int_equal(t.rc, LEAT_EFENCED);
    assert_int_equal(create(r->nodes, "late"), LEAT_EFENCED);
}

// Lets both nodes toggle one token, the second without knowing of the first.
static bool token_exists_after_two_toggles(struct rig *r)
{
    struct node *b = &r->nodes[1];
    struct attempt t;

    (void)snapshot_of(b);
    b->is_cut_off = true;
    assert_int_equal(toggle_token(r->nodes, "shop"), 0);
    start_toggle(&t, b);
    pthread_mutex_lock(&r->lock);
    b->is_cut_off = false;
    deliver(b, r->last - 1);
    deliver(b, r->last);
    pthread_mutex_unlock(&r->lock);
    pthread_join(t.thread, NULL);
    assert_int_equal(t.rc, 0);
    assert_int_equal(has_token(r->nodes, "shop"), has_token(b, "shop"));
    return has_token(b, "shop");
}

static void an_access_update_that_was_planned_on_old_entries_is_planned_again(void **state)
{
    assert_false(token_exists_after_two_toggles(*state));
    failpoint_arm("stale_access_plans");
    assert_true(token_exists_after_two_toggles(*state));
}

static void an_entry_that_cannot_be_stored_is_never_skipped(void **state)
{
    struct node *a = ((struct rig *)*state)->nodes;
    struct err why;

    (void)snapshot_of(a);
    (void)snapshot_of(a + 1);
    a[1].is_cut_off = true;
    failpoint_arm("metadata_apply=eio");
    assert_int_equal(create(a, "first"), LEAT_EIO);
    assert_true(metadata_log_is_stalled(a->f->b, &why));
    assert_int_equal(create(a, "second"), LEAT_EIO);
    failpoint_arm(NULL);
    assert_non_null(topic(a, "first"));
    assert_null(topic(a, "second"));
    assert_false(metadata_log_is_stalled(a->f->b, &why));
}

static void a_command_that_does_not_decode_is_never_proposed(void **state)
{
    struct rig *r = *state;
    struct metadata_command c = {.kind = METADATA_PARTITION_START, .offset = -2};

    (void)snapshot_of(r->nodes);
    assert_int_equal(broker_configure(r->nodes->f->b, &c, NULL), LEAT_EPROTO);
    assert_int_equal(r->n_proposals, 0);
    assert_int_equal(create(r->nodes, "next"), 0);
}

static int64_t producer_id_from(struct node *n)
{
    struct init_producer_id_request q = {.producer_id = -1, .producer_epoch = -1};
    struct init_producer_id_response *r = call(n->f, WIRE_INIT_PRODUCER_ID, 0, &q);

    assert_int_equal(r->error_code, KAFKA_OK);
    return r->producer_id;
}

static bool has_spare_block(struct broker *b, void *arg)
{
    (void)arg;
    return b->producer_ids.spare_end != 0;
}

static void nodes_give_out_different_producer_ids_also_without_a_leader(void **state)
{
    struct rig *r = *state;
    struct node *a = r->nodes;

    when_connected(a[0].f);
    when_connected(a[1].f);
    assert_int_equal(producer_id_from(a), 0);
    assert_int_equal(producer_id_from(a + 1), PRODUCER_ID_BLOCK);
    for (int i = 1; i <= PRODUCER_ID_BLOCK / 2; i++)
        assert_int_equal(producer_id_from(a), i);
    wait_until(a->f, has_spare_block, NULL);
    r->refuses = true;
    for (int i = PRODUCER_ID_BLOCK / 2 + 1; i < PRODUCER_ID_BLOCK; i++)
        assert_int_equal(producer_id_from(a), i);
    assert_int_equal(producer_id_from(a), 2 * PRODUCER_ID_BLOCK);
}

// --- the cluster's state ---

static struct cluster_command node_command(int32_t number, int32_t level)
{
    struct cluster_command c = {CLUSTER_NODE, .node = {.id = {number, {{(uint8_t)number}}},
                                                       .starts = 5,
                                                       .process = UINT64_MAX,
                                                       .peer = {"peer", 9094},
                                                       .kafka[1] = {"::1", 9093},
                                                       .rack = "east",
                                                       .level = level}};

    snprintf(c.node.version, sizeof c.node.version, "%d.0.0", level);
    return c;
}

static struct cluster_command set_command(int32_t epoch, int32_t n_members)
{
    return (struct cluster_command){CLUSTER_IN_SYNC, .time_ms = 1000 + epoch,
                                    .in_sync = {epoch, 1, n_members, {{1, {{1}}}, {2, {{2}}}}}};
}

static void commit_command(struct rig *r, struct cluster_command c)
{
    struct buf entry = BUF_EMPTY;

    metadata_entry_encode_cluster(&c, &entry);
    append(r, buf_bytes(&entry));
    buf_deinit(&entry);
}

static int apply(struct cluster_state *s, struct cluster_command c)
{
    return cluster_state_apply(s, &c, NULL);
}

static void numbers_and_starts_fence_old_directories(void **state)
{
    struct cluster_state s = {0};
    struct cluster_command c = node_command(2, 1);

    (void)state;
    assert_int_equal(apply(&s, (struct cluster_command){CLUSTER_NODE_INVITED, .node.id.number = 1}),
                     0);
    assert_int_equal(apply(&s, c), 0);
    assert_int_equal(apply(&s, node_command(1, 1)), 0);
    assert_true(s.n_invited == 0 && s.nodes[0].id.number == 1);
    assert_int_equal(apply(&s, c), 0);
    c.node.process = 7;
    assert_int_equal(apply(&s, c), LEAT_EFENCED);
    c.node.starts++;
    assert_int_equal(apply(&s, c), 0);
    assert_int_equal(apply(&s, node_command(2, 1)), LEAT_EFENCED);
    c.node.starts++;
    c.node.id.disk.b[0] = 9;
    assert_int_equal(apply(&s, c), LEAT_EFENCED);
    assert_int_equal(apply(&s, (struct cluster_command){CLUSTER_NODE_REMOVED, .number = 2}), 0);
    assert_int_equal(apply(&s, c), LEAT_EFENCED);
    for (int32_t i = 3; i <= CLUSTER_NODES_MAX + 2; i++)
        assert_int_equal(apply(&s, node_command(i, 1)),
                         i <= CLUSTER_NODES_MAX + 1 ? 0 : LEAT_ELIMIT);
}

static void the_set_follows_the_newest_epoch_and_a_recovery(void **state)
{
    struct cluster_state s = {0};

    (void)state;
    assert_int_equal(apply(&s, node_command(1, 1)), 0);
    assert_int_equal(apply(&s, node_command(2, 1)), 0);
    assert_int_equal(apply(&s, set_command(3, 2)), 0);
    assert_int_equal(apply(&s, set_command(2, 1)), LEAT_EFENCED);
    assert_true(cluster_state_is_in_sync(&s, 2));
    assert_int_equal(apply(&s, set_command(4, 1)), 0);
    assert_false(cluster_state_is_in_sync(&s, 2));
    assert_true(s.nodes[1].left_set_ms == 1004 && s.n_elections == 2 && s.n_set_changes == 2);
    assert_int_equal(apply(&s, (struct cluster_command){CLUSTER_RECOVERED, 77, .number = 2}), 0);
    assert_true(s.n_nodes == 1 && cluster_state_is_in_sync(&s, 2) && s.recovered_ms == 77);
}

static bool has_level_two(struct broker *b, void *arg)
{
    (void)arg;
    return b->metadata.cluster->level == 2;
}

static void the_level_rises_when_all_know_it_and_then_keeps_older_releases_out(void **state)
{
    struct rig *r = *state;
    struct fixture *f = r->nodes[1].f;
    struct cluster_command upgraded = node_command(2, 2);
    struct cluster_state s;
    struct metadata m;
    struct err e;

    commit_command(r, node_command(1, 2));
    commit_command(r, node_command(2, 1));
    commit_command(r, set_command(3, 2));
    submit(r->nodes, (struct metadata_command){.kind = METADATA_BARRIER});
    (void)metadata_log_state(r->nodes->f->b, &s);
    assert_int_equal(cluster_state_level(&s), 1);
    upgraded.node.starts++;
    commit_command(r, upgraded);
    wait_until(f, has_level_two, NULL);
    (void)metadata_log_state(f->b, &s);
    assert_int_equal(apply(&s, node_command(3, 1)), LEAT_EUNSUPPORTED);
    broker_stop(r->nodes->f->b);
    broker_stop(f->b);
    setenv("LEAT_CLUSTER_LEVEL", "1", 1);
    assert_int_equal(metadata_open(&m, f->b->metadata.path, &f->config.topic, &e),
                     LEAT_EUNSUPPORTED);
    setenv("LEAT_CLUSTER_LEVEL", "2", 1);
    assert_non_null(strstr(e.text, "install leat 2.0.0"));
    metadata_close(&m);
}

// --- snapshots ---

static void given_a_history(struct rig *r)
{
    struct node *a = r->nodes;
    struct broker_setting retention = {"retention.ms", "5000"};

    assert_int_equal(create(a, "kept"), 0);
    assert_int_equal(create(a, "deleted"), 0);
    assert_int_equal(create(a, "recreated"), 0);
    set_quota(a, "old");
    assert_int_equal(toggle_token(a, "old"), 0);
    (void)snapshot_of(a + 1);
    a[1].is_cut_off = true;
    struct uuid kept = topic(a, "kept")->id;

    submit(a, (struct metadata_command){METADATA_TOPIC_DELETE, .id = topic(a, "deleted")->id});
    submit(a, (struct metadata_command){METADATA_TOPIC_DELETE, .id = topic(a, "recreated")->id});
    assert_int_equal(create(a, "recreated"), 0);
    assert_int_equal(broker_topic_configure(a->f->b, BYTES_LIT("kept"), &retention, 1, NULL), 0);
    submit(a, (struct metadata_command){METADATA_PARTITIONS_ADD, .id = kept, .n_partitions = 4});
    submit(a, (struct metadata_command){METADATA_PARTITION_START, .id = kept, .partition = 3, 70});
    submit(a, (struct metadata_command){METADATA_SETTINGS, BYTES_LIT("old"),
                                        .resource = RESOURCE_QUOTA});
    set_quota(a, "new");
    assert_int_equal(toggle_token(a, "old"), 0);
    assert_int_equal(toggle_token(a, "new"), 0);
    submit(a, (struct metadata_command){.kind = METADATA_PRODUCER_IDS});
    commit_command(r, node_command(1, 1));
    commit_command(r, (struct cluster_command){CLUSTER_NODE_INVITED, .node.id.number = 2});
    commit_command(r, (struct cluster_command){CLUSTER_IN_SYNC, .in_sync = {.epoch = 9}});
}

static void then_it_has_that_history(struct metadata *m)
{
    const struct topic *kept = metadata_topic(m, BYTES_LIT("kept"));
    const struct node_record *node = cluster_state_node(m->cluster, 1);

    assert_true(m->by_name.n == 2 && metadata_topic(m, BYTES_LIT("recreated")) != NULL);
    assert_true(kept->n_partitions == 4 && kept->config.retention_ms == 5000);
    assert_true(kept->partitions[3].start == 70 && kept->partitions[3].leader_epoch == 9);
    assert_true(m->resources.n_quotas == 1 &&
                resources_find(&m->resources, RESOURCE_QUOTA, BYTES_LIT("new")) != NULL);
    assert_false(authorizer_has_token(m->authorizer, BYTES_LIT("old")));
    assert_true(authorizer_has_token(m->authorizer, BYTES_LIT("new")));
    assert_true(m->next_producer_id == PRODUCER_ID_BLOCK && m->access_version == 3);
    assert_true(node->process == UINT64_MAX && node->kafka[1].port == 9093);
    assert_string_equal(node->rack, "east");
    assert_true(m->cluster->n_invited == 1 && m->log_index == 20);
}

static void a_snapshot_replaces_what_a_node_has_missed(void **state)
{
    struct rig *r = *state;
    struct node *b = &r->nodes[1];

    given_a_history(r);
    metadata_log_deliver(b->f->b, r->last, snapshot_of(r->nodes));
    assert_true(uuid_eq(topic(b, "recreated")->id, topic(r->nodes, "recreated")->id));
    then_it_has_that_history(&b->f->b->metadata);
    restart(b);
    then_it_has_that_history(&b->f->b->metadata);
}

static void a_snapshot_is_installed_again_after_a_crash_at_any_command(void **state)
{
    struct rig *r = *state;
    struct fixture *f = r->nodes[1].f;
    struct metadata m;
    int n_crashes = 0;

    given_a_history(r);
    struct bytes snapshot = snapshot_of(r->nodes);

    broker_stop(f->b);
    for (;; n_crashes++) {
        struct entry_plan plan;
        struct metadata_commit commit;

        assert_int_equal(metadata_open(&m, f->b->metadata.path, &f->config.topic, NULL), 0);
        if (m.log_index == r->last)
            break;
        assert_int_equal(entry_plan_init(&plan, &m, r->last, snapshot, NULL), 0);
        for (int k = 0; k < 2 && !entry_plan_is_done(&plan); k++) {
            assert_int_equal(entry_plan_commit(&plan, &m, &commit, NULL), 0);
            metadata_publish(&m, &commit);
        }
        buf_deinit(&plan.commands);
        metadata_close(&m);
    }
    assert_true(n_crashes > 5);
    then_it_has_that_history(&m);
    metadata_close(&m);
}

static void without_its_removals_a_snapshot_does_not_fit(void **state)
{
    struct rig *r = *state;
    struct broker *b = r->nodes[1].f->b;

    given_a_history(r);
    struct bytes snapshot = snapshot_of(r->nodes);

    broker_stop(b);
    failpoint_arm("snapshot_keeps_deleted");
    assert_int_equal(metadata_apply_entry(&b->metadata, r->last, snapshot, NULL), LEAT_EEXISTS);
}

static void only_the_log_changes_a_nodes_metadata_until_it_has_left(void **state)
{
    struct node *a = ((struct rig *)*state)->nodes;
    struct metadata *m = &a->f->b->metadata;
    struct access_update update = {plan_toggle, .arg = "offline"};
    struct err e;

    (void)snapshot_of(a);
    broker_stop(a->f->b);
    assert_int_equal(metadata_update_access(m, &update, &e), LEAT_EINVAL);
    assert_non_null(strstr(e.text, "belongs to a cluster"));
    assert_int_equal(metadata_leave_cluster(m, &e), 0);
    assert_int_equal(metadata_update_access(m, &update, &e), 0);
}

// --- stored formats ---

static void record(const char *directory)
{
    struct buf entries = BUF_EMPTY;
    struct rig *r;

    setup((void **)&r);
    given_a_history(r);
    struct fixture *f = r->nodes->f;

    assert_int_equal(
        file_replace(fs_posix(), directory, "snapshot", snapshot_of(r->nodes), 0, NULL), 0);
    for (int64_t i = 1; i <= r->last; i++)
        tagged_put(&entries, (uint32_t)i, buf_bytes(&r->entries[i]));
    assert_int_equal(file_replace(fs_posix(), directory, "entries", buf_bytes(&entries), 0, NULL),
                     0);
    restart(r->nodes); // moves the write-ahead log into the database
    buf_clear(&entries);
    assert_int_equal(file_read(fs_posix(), f->dir, "meta.db", &entries, NULL), 0);
    assert_int_equal(file_replace(fs_posix(), directory, "meta.db", buf_bytes(&entries), 0, NULL),
                     0);
    buf_deinit(&entries);
    teardown((void **)&r);
}

static void open_in(struct fixture *f, const char *name, struct metadata *m)
{
    assert_int_equal(
        metadata_open(m, arena_printf(&f->arena, "%s/%s", f->dir, name), &f->config.topic, NULL),
        0);
}

static void the_stored_entries_snapshot_and_database_of_format_1_open(void **state)
{
    struct fixture *f = *state;
    struct buf file = BUF_EMPTY;
    struct metadata m;
    struct bytes entry;
    uint32_t index;

    open_in(f, "entries.db", &m);
    assert_int_equal(file_read(fs_posix(), GOLDEN, "entries", &file, NULL), 0);
    for (struct bytes rest = buf_bytes(&file); tagged_next(&rest, &index, &entry) == 1;)
        assert_int_equal(metadata_apply_entry(&m, index, entry, NULL), 0);
    then_it_has_that_history(&m);
    metadata_close(&m);

    open_in(f, "snapshot.db", &m);
    buf_clear(&file);
    assert_int_equal(file_read(fs_posix(), GOLDEN, "snapshot", &file, NULL), 0);
    assert_int_equal(metadata_apply_entry(&m, 20, bytes_of(file.p, file.n - 1), NULL), LEAT_EPROTO);
    tagged_put(&file, 99, BYTES_LIT("a field of a later release"));
    assert_int_equal(metadata_apply_entry(&m, 20, buf_bytes(&file), NULL), 0);
    then_it_has_that_history(&m);
    file.p[0]++;
    assert_int_equal(metadata_apply_entry(&m, 21, buf_bytes(&file), NULL), LEAT_EPROTO);
    metadata_close(&m);

    buf_clear(&file);
    assert_int_equal(file_read(fs_posix(), GOLDEN, "meta.db", &file, NULL), 0);
    assert_int_equal(file_replace(fs_posix(), f->dir, "copy.db", buf_bytes(&file), false, NULL), 0);
    open_in(f, "copy.db", &m);
    then_it_has_that_history(&m);
    metadata_close(&m);
    buf_deinit(&file);
}

#define ON_TWO_NODES(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int suite_broker_metadata_log(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        ON_TWO_NODES(every_node_applies_a_command_and_the_proposer_gets_the_verdict),
        ON_TWO_NODES(an_entry_that_is_repeated_after_a_restart_changes_nothing),
        ON_TWO_NODES(a_proposal_ends_when_the_log_or_the_broker_gives_it_up),
        ON_TWO_NODES(an_access_update_that_was_planned_on_old_entries_is_planned_again),
        ON_TWO_NODES(an_entry_that_cannot_be_stored_is_never_skipped),
        ON_TWO_NODES(a_command_that_does_not_decode_is_never_proposed),
        ON_TWO_NODES(nodes_give_out_different_producer_ids_also_without_a_leader),
        cmocka_unit_test(numbers_and_starts_fence_old_directories),
        cmocka_unit_test(the_set_follows_the_newest_epoch_and_a_recovery),
        ON_TWO_NODES(the_level_rises_when_all_know_it_and_then_keeps_older_releases_out),
        ON_TWO_NODES(a_snapshot_replaces_what_a_node_has_missed),
        ON_TWO_NODES(a_snapshot_is_installed_again_after_a_crash_at_any_command),
        ON_TWO_NODES(without_its_removals_a_snapshot_does_not_fit),
        ON_TWO_NODES(only_the_log_changes_a_nodes_metadata_until_it_has_left),
        cmocka_unit_test_setup_teardown(the_stored_entries_snapshot_and_database_of_format_1_open,
                                        rig_setup, rig_teardown),
    };

    setenv("LEAT_CLUSTER_LEVEL", "2", 1);
    if (argc == 3 && strcmp(argv[1], "record") == 0) {
        record(argv[2]);
        return 0;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
