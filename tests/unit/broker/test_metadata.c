// SPDX-License-Identifier: Apache-2.0
//
// meta.db and its image, and the data directory.
#include "tests/unit/broker/broker_tests.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/base/heap.h"
#include "runtime/datadir/datadir.h"
#include "runtime/broker/metadata/metadata.h"

struct fixture {
    char dir[64], path[80];
    struct metadata m;
    struct topic_config defaults;
};

static int setup(void **state)
{
    struct fixture *f = heap_zalloc(sizeof *f);

    snprintf(f->dir, sizeof f->dir, "/tmp/leat-metadata-XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    snprintf(f->path, sizeof f->path, "%s/meta.db", f->dir);
    f->defaults =
        (struct topic_config){1000, -1, 1000, 1000000, 1000000, .cleanup_policy = CLEANUP_DELETE};
    assert_int_equal(metadata_open(&f->m, f->path, &f->defaults, NULL), 0);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    char command[128];

    metadata_close(&f->m);
    snprintf(command, sizeof command, "rm -r %s", f->dir);
    assert_int_equal(system(command), 0);
    heap_free(f);
    return 0;
}

static void when_reopened(struct fixture *f)
{
    struct err e;

    metadata_close(&f->m);
    assert_int_equal(metadata_open(&f->m, f->path, &f->defaults, &e), 0);
}

static int create(struct fixture *f, const char *name, int32_t n, struct err *e)
{
    struct topic_setting s[] = {{BYTES_LIT("retention.ms"), BYTES_LIT("5")}};
    struct metadata_command c = {.kind = METADATA_TOPIC_CREATE,
                                 .name = bytes_str(name),
                                 .id = uuid_random(),
                                 .n_partitions = n,
                                 .settings = s,
                                 .n_settings = 1};

    return metadata_apply(&f->m, &c, e);
}

static void topics_survive(void **state)
{
    // A created topic has its id, partitions, settings and starts after a restart too.
    struct fixture *f = *state;
    struct metadata_command c = {.kind = METADATA_PARTITION_START, .partition = 2, .offset = 77};
    char cluster[UUID_BASE64_SIZE];
    struct topic *t;
    struct uuid id;

    assert_int_equal(create(f, "a.topic", 3, NULL), 0);
    t = metadata_topic(&f->m, BYTES_LIT("a.topic"));
    id = c.id = t->id;
    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    c = (struct metadata_command){.kind = METADATA_PARTITIONS_ADD, .id = id, .n_partitions = 5};
    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    memcpy(cluster, f->m.cluster_id, sizeof cluster);
    when_reopened(f);
    assert_string_equal(f->m.cluster_id, cluster);
    t = metadata_topic(&f->m, BYTES_LIT("a.topic"));
    assert_non_null(t);
    assert_ptr_equal(metadata_topic_by_id(&f->m, id), t);
    assert_int_equal(t->n_partitions, 5);
    assert_int_equal(t->partitions[2].start, 77);
    assert_int_equal(t->config.retention_ms, 5);
    assert_int_equal(t->config.segment_ms, 1000);
    assert_int_equal(t->n_settings, 1);
}

static void a_deleted_topic_leaves_a_tombstone(void **state)
{
    // The tombstone lasts until the files are gone, over restarts; the name is free at once, with
    // another id.
    struct fixture *f = *state;
    struct metadata_command c = {.kind = METADATA_TOPIC_DELETE};

    assert_int_equal(create(f, "t", 1, NULL), 0);
    assert_int_equal(create(f, "t", 1, NULL), LEAT_EEXISTS);
    c.id = metadata_topic(&f->m, BYTES_LIT("t"))->id;
    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    assert_null(metadata_topic(&f->m, BYTES_LIT("t")));
    assert_int_equal(metadata_apply(&f->m, &c, NULL), LEAT_ENOTFOUND);
    assert_int_equal(create(f, "t", 1, NULL), 0);
    assert_false(uuid_eq(metadata_topic(&f->m, BYTES_LIT("t"))->id, c.id));
    when_reopened(f);
    assert_false(list_empty(&f->m.graves));
    assert_true(uuid_eq(container_of(f->m.graves.next, struct topic, grave)->id, c.id));
    c.kind = METADATA_TOPIC_GONE;
    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    assert_true(list_empty(&f->m.graves));
    when_reopened(f);
    assert_true(list_empty(&f->m.graves));
}

static void producer_ids_are_never_given_twice(void **state)
{
    // A block of producer ids is taken durably before the first of it is used.
    struct fixture *f = *state;
    struct metadata_command c = {.kind = METADATA_PRODUCER_IDS};

    assert_int_equal(f->m.next_producer_id, 0);
    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    when_reopened(f);
    assert_int_equal(f->m.next_producer_id, PRODUCER_ID_BLOCK);
}

static void names_are_checked(void **state)
{
    // Kafka's rules for names, and no two that differ in '.' and '_' only.
    static const char *bad[] = {"", ".", "..", "a b", "a/b", "\xc3\xa4", "a\n"};
    struct fixture *f = *state;
    char name[252];

    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(metadata_check_name(&f->m, bytes_str(bad[i]), NULL), LEAT_EINVAL);
    memset(name, 'x', sizeof name);
    assert_int_equal(metadata_check_name(&f->m, bytes_of(name, 249), NULL), 0);
    assert_int_equal(metadata_check_name(&f->m, bytes_of(name, 250), NULL), LEAT_EINVAL);
    assert_int_equal(create(f, "a.b", 1, NULL), 0);
    assert_int_equal(metadata_check_name(&f->m, BYTES_LIT("a_b"), NULL), LEAT_EINVAL);
    assert_int_equal(metadata_check_name(&f->m, BYTES_LIT("a.b"), NULL), 0);
}

static void a_failing_disk_changes_nothing(void **state)
{
    // Whichever write of a command fails, the image stays as it was and the next start sees no
    // half.
    struct fixture *f = *state;

    for (int64_t n = 0;; n++) {
        struct err e;
        int rc;

        db_fault_arm(f->m.db, n, LEAT_ENOSPC, false);
        rc = create(f, "faulty", 2, &e);
        if (!db_fault_fired(f->m.db)) {
            assert_int_equal(rc, 0);
            break;
        }
        db_fault_arm(f->m.db, -1, 0, false);
        assert_true((metadata_topic(&f->m, BYTES_LIT("faulty")) != NULL) == (rc == 0));
        when_reopened(f);
        if (rc == 0)
            break; // the fault hit what follows the commit
        assert_null(metadata_topic(&f->m, BYTES_LIT("faulty")));
    }
    when_reopened(f);
    assert_non_null(metadata_topic(&f->m, BYTES_LIT("faulty")));
}

static void settings_that_do_nothing_are_refused(void **state)
{
    // An unknown setting, or a value out of its bounds, is an error with a sentence; and prints
    // back what it took.
    struct fixture *f = *state;
    struct topic_config c = f->defaults;
    struct config_entry entry;
    struct buf b = BUF_EMPTY;
    struct err e;

    assert_int_equal(topic_config_set(&c, BYTES_LIT("no.such"), BYTES_LIT("1"), &e), LEAT_EINVAL);
    assert_int_equal(topic_config_set(&c, BYTES_LIT("cleanup.policy"), BYTES_LIT("archive"), &e),
                     LEAT_EINVAL);
    assert_int_equal(topic_config_set(&c, BYTES_LIT("cleanup.policy"), BYTES_LIT("delete"), &e), 0);
    assert_int_equal(topic_config_set(&c, BYTES_LIT("segment.bytes"), BYTES_LIT("1"), &e),
                     LEAT_EINVAL);
    assert_int_equal(topic_config_set(&c, BYTES_LIT("retention.ms"), BYTES_NULL, &e), LEAT_EINVAL);
    assert_int_equal(topic_config_set(&c, BYTES_LIT("retention.bytes"), BYTES_LIT("-1"), &e), 0);
    assert_int_equal(topic_config_find(BYTES_LIT("retention.bytes"), &entry, &e), 0);
    config_print(&entry, &c, &b);
    assert_string_equal(buf_cstr(&b), "-1");
    buf_deinit(&b);
}

static void settings_are_taken_as_kafka_takes_them(void **state)
{
    // Its bounds, its spaces, and all of its names.
    static const char *const taken[][2] = {
        {"retention.bytes", "-2"},       {"max.message.bytes", "100"},
        {"min.insync.replicas", " 2 "},  {"retention.ms", "\t-1\n"},
        {"cleanup.policy", " delete "},  {"unclean.leader.election.enable", "TRUE"},
        {"flush.messages", "1"},         {"min.cleanable.dirty.ratio", "0.25"},
        {"delete.retention.ms", "1000"}, {"message.timestamp.type", "CreateTime"},
    };
    static const char *const refused[][2] = {
        {"retention.ms", "-2"},
        {"retention.ms", "7 days"},
        {"retention.ms", ""},
        {"min.insync.replicas", "0"},
        {"preallocate", "yes"},
        {"min.cleanable.dirty.ratio", "2"},
        {"remote.storage.enable", "true"},
    };
    struct fixture *f = *state;
    struct topic_config c = f->defaults;
    struct err e;

    for (size_t i = 0; i < ARRAY_LEN(taken); i++)
        if (topic_config_set(&c, bytes_str(taken[i][0]), bytes_str(taken[i][1]), &e) != 0)
            fail_msg("%s", e.text);
    for (size_t i = 0; i < ARRAY_LEN(refused); i++)
        if (topic_config_set(&c, bytes_str(refused[i][0]), bytes_str(refused[i][1]), &e) !=
            LEAT_EINVAL)
            fail_msg("%s=%s is taken", refused[i][0], refused[i][1]);
    assert_int_equal(c.max_message_bytes, 100);
    assert_int_equal(c.retention_ms, -1);
}

static void a_resource_exists_while_something_is_set(void **state)
{
    struct fixture *f = *state;
    struct topic_setting s[] = {{BYTES_LIT("a"), BYTES_LIT("1")}, {BYTES_LIT("b"), BYTES_LIT("")}};
    struct metadata_command c = {.kind = METADATA_SETTINGS,
                                 .resource = RESOURCE_QUOTA,
                                 .name = BYTES_LIT("x\0y"),
                                 .settings = s,
                                 .n_settings = 2,
                                 .keep = true};
    const struct resource *r;
    size_t i = 0;

    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    s[0].value = BYTES_NULL;
    c.n_settings = 1;
    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    when_reopened(f);
    r = resources_next(&f->m.resources, RESOURCE_QUOTA, &i);
    assert_ptr_equal(r, resources_find(&f->m.resources, RESOURCE_QUOTA, c.name));
    assert_null(resources_find(&f->m.resources, RESOURCE_BROKER, c.name));
    assert_int_equal(r->n_settings, 1);
    assert_true(bytes_eq_str(r->settings[0].name, "b"));
    c.keep = false;
    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    assert_null(resources_find(&f->m.resources, RESOURCE_QUOTA, c.name));
    when_reopened(f);
    assert_null(resources_find(&f->m.resources, RESOURCE_QUOTA, c.name));
}

static void settings_change(void **state)
{
    // A topic has those of the last command and no others, also after a restart; a wrong one
    // changes nothing.
    struct fixture *f = *state;
    struct topic_setting s[] = {{BYTES_LIT("segment.ms"), BYTES_LIT("70 ")},
                                {BYTES_LIT("flush.ms"), BYTES_LIT("9")},
                                {BYTES_LIT("no.such"), BYTES_LIT("9")}};
    struct metadata_command c = {.kind = METADATA_TOPIC_CONFIG, .settings = s, .n_settings = 3};
    struct topic *t;

    assert_int_equal(create(f, "t", 1, NULL), 0);
    c.id = metadata_topic(&f->m, BYTES_LIT("t"))->id;
    assert_int_equal(metadata_apply(&f->m, &c, NULL), LEAT_EINVAL);
    assert_int_equal(metadata_topic(&f->m, BYTES_LIT("t"))->config.retention_ms, 5);
    c.n_settings = 2;
    assert_int_equal(metadata_apply(&f->m, &c, NULL), 0);
    for (int i = 0; i < 2; i++, when_reopened(f)) {
        t = metadata_topic(&f->m, BYTES_LIT("t"));
        assert_int_equal(t->config.retention_ms, f->defaults.retention_ms);
        assert_int_equal(t->config.segment_ms, 70);
        assert_int_equal(t->n_settings, 2);
    }
}

static void a_newer_format_is_refused(void **state)
{
    // What a newer leat wrote is refused with a sentence, in meta.db and in VERSION.
    struct fixture *f = *state;
    struct datadir d;
    struct err e;
    char path[96];
    FILE *file;

    assert_int_equal(db_exec(f->m.db, "update meta set value = 2 where key = 'format'", NULL), 0);
    metadata_close(&f->m);
    assert_int_equal(metadata_open(&f->m, f->path, &f->defaults, &e), LEAT_EUNSUPPORTED);
    assert_int_equal(datadir_open(&d, fs_posix(), f->dir, DATADIR_EMBEDDED, &e), 0);
    datadir_close(&d);
    snprintf(path, sizeof path, "%s/VERSION", f->dir);
    file = fopen(path, "w");
    fputs("leat data 1\n", file);
    fclose(file);
    assert_int_equal(datadir_open(&d, fs_posix(), f->dir, DATADIR_EMBEDDED, &e), 0);
    datadir_close(&d);
    file = fopen(path, "r+"); // the number was raised, so that an older leat refuses the folder
    assert_string_equal(fgets((char[32]){0}, 32, file), "leat data 2\n");
    rewind(file);
    fputs("leat data 5\n", file);
    fclose(file);
    assert_int_equal(datadir_open(&d, fs_posix(), f->dir, DATADIR_EMBEDDED, &e), LEAT_EUNSUPPORTED);
    datadir_close(&d);
    file = fopen(path, "w");
    fputs("something else\n", file);
    fclose(file);
    assert_int_equal(datadir_open(&d, fs_posix(), f->dir, DATADIR_EMBEDDED, &e), LEAT_ECORRUPT);
    datadir_close(&d);
}

static void one_server_per_directory(void **state)
{
    // A second owner of a data directory is refused until the first lets go.
    struct fixture *f = *state;
    struct datadir a, b;
    struct err e;

    assert_int_equal(datadir_open(&a, fs_posix(), f->dir, DATADIR_EMBEDDED, &e), 0);
    assert_int_equal(datadir_open(&b, fs_posix(), f->dir, DATADIR_EMBEDDED, &e), LEAT_ELOCKED);
    datadir_close(&b);
    datadir_close(&a);
    assert_int_equal(datadir_open(&b, fs_posix(), f->dir, DATADIR_EMBEDDED, &e), 0);
    datadir_close(&b);
}

static void apply_bytes(void *m, struct bytes encoded)
{
    struct metadata_commit commit;

    for (size_t n = 0; n < encoded.n; n++)
        assert_int_equal(metadata_commit(m, bytes_of(encoded.p, n), &commit, NULL), LEAT_EPROTO);
    assert_int_equal(metadata_commit(m, encoded, &commit, NULL), 0);
    metadata_publish(m, &commit);
}

static void the_state_as_commands_makes_an_equal_copy(void **state)
{
    struct fixture *f = *state, *copy;
    struct topic_setting set = {BYTES_LIT("num.partitions"), BYTES_LIT("3")};
    const struct topic *t;
    void *other;

    assert_int_equal(create(f, "t", 2, NULL), 0);
    assert_int_equal(create(f, "t", 2, NULL), LEAT_EEXISTS);
    struct uuid id = metadata_topic(&f->m, BYTES_LIT("t"))->id;
    const struct metadata_command history[] = {
        {.kind = METADATA_LEADER_EPOCH, .epoch = 4},
        {.kind = METADATA_PARTITIONS_ADD, .id = id, .n_partitions = 3},
        {.kind = METADATA_PARTITION_START, .id = id, .partition = 2, .offset = 70},
        {.kind = METADATA_PARTITION_START, .id = id, .partition = 2, .offset = 60},
        {.kind = METADATA_PRODUCER_IDS},
        {.kind = METADATA_PRODUCER_IDS},
        {.kind = METADATA_SETTINGS,
         .resource = RESOURCE_BROKER,
         .name = BYTES_LIT(""),
         .settings = &set,
         .n_settings = 1},
    };
    for (size_t i = 0; i < ARRAY_LEN(history); i++)
        assert_int_equal(metadata_apply(&f->m, &history[i], NULL), 0);
    when_reopened(f);
    assert_int_equal(f->m.applied, 1 + ARRAY_LEN(history));

    setup(&other);
    copy = other;
    metadata_as_commands(&f->m, apply_bytes, &copy->m);
    for (int round = 0; round < 2; round++, when_reopened(copy)) {
        t = metadata_topic_by_id(&copy->m, id);
        assert_string_equal(t->name, "t");
        assert_int_equal(t->n_partitions, 3);
        assert_int_equal(t->config.retention_ms, 5);
        assert_int_equal(t->partitions[2].start, 70);
        assert_int_equal(t->partitions[2].leader_epoch, 4);
        assert_int_equal(copy->m.next_producer_id, 2 * PRODUCER_ID_BLOCK);
        assert_non_null(resources_find(&copy->m.resources, RESOURCE_BROKER, BYTES_LIT("")));
    }
    teardown(&other);
}

static void the_checksum_covers_many_rows_and_its_mismatch_outlasts_commits(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(db_exec(f->m.db,
                             "with k(i) as (select 1 union select i + 1 from k where i < 6000)"
                             " insert into topics select randomblob(16), 'n' || i, 1, 0, 0 from k;"
                             "insert into partitions select id, 0, 0, 1 from topics;"
                             "delete from meta where key = 'checksum'",
                             NULL),
                     0);
    when_reopened(f);
    for (int64_t n = 0; n < 4; n++) {
        char name[] = {(char)('a' + n), 0};

        db_fault_arm(f->m.db, n, LEAT_EIO, false);
        (void)create(f, name, 1, NULL);
    }
    db_fault_arm(f->m.db, -1, 0, false);
    assert_int_equal(create(f, "kept", 1, NULL), 0);
    when_reopened(f);
    assert_false(f->m.is_suspect);

    assert_int_equal(db_exec(f->m.db, "update configs set value = '4'", NULL), 0);
    assert_int_equal(create(f, "later", 1, NULL), 0);
    when_reopened(f);
    assert_true(f->m.is_suspect);
}

int metadata_tests(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_state_as_commands_makes_an_equal_copy, setup, teardown),
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(topics_survive),
        T(a_deleted_topic_leaves_a_tombstone),
        T(producer_ids_are_never_given_twice),
        T(names_are_checked),
        T(a_failing_disk_changes_nothing),
        T(settings_that_do_nothing_are_refused),
        T(settings_are_taken_as_kafka_takes_them),
        T(settings_change),
        T(a_resource_exists_while_something_is_set),
        T(the_checksum_covers_many_rows_and_its_mismatch_outlasts_commits),
        T(a_newer_format_is_refused),
        T(one_server_per_directory),
#undef T
    };

    return cmocka_run_group_tests_name("metadata", tests, NULL, NULL);
}
