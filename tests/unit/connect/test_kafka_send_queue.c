// SPDX-License-Identifier: Apache-2.0
//
// Tests the logic of publishing to an external cluster: which batches go into a transaction, and
// how a progress record is reconciled with the job database.
#include "runtime/base/failpoint.h"
#include "runtime/connect/kafka/publish_progress.h"
#include "runtime/connect/kafka/publisher.h"
#include "tests/support/unit.h"

enum { REFUSAL = 10 };

static const struct uuid first_id = {{1}}, second_id = {{2}};
static const struct progress_author author = {
    .job = "j", .topic = "_leat.j.1", .host = "here", .incarnation = "file", .owner = "start"};

static int append(struct send_queue *b, struct partition_queue *l, int rows, const char *value)
{
    struct batch_builder builder;
    struct bytes batch;
    int64_t end, before = l->appended;

    batch_builder_init(&builder);
    batch_builder_producer(&builder, 1, 0, (int32_t)(before & INT32_MAX));
    for (int i = 0; i < rows; i++)
        batch_builder_add(&builder, 1, BYTES_NULL, bytes_str(value), NULL, 0);
    assert_int_equal(batch_builder_finish(&builder, CODEC_NONE, &batch, NULL), 0);
    int rc = send_queue_append(b, l, batch, &end, NULL);
    assert_true(rc != 0 || end == before + rows);
    batch_builder_deinit(&builder);
    return rc;
}

// Initializes the queue as for a job database with one output partition.
static struct partition_queue *open_file(struct send_queue *b, int64_t published, int64_t made)
{
    send_queue_init(b, &(struct publisher_mark){"a", first_id, 0, published, made}, 1);
    return b->targets[0]->queues[0];
}

static struct partition_queue *second_topic(struct send_queue *b)
{
    return send_queue_bind(b, "b", (struct publisher_topic){second_id, 1}, false)->queues[0];
}

// Returns the progress record after rows 5 to 9 were published with the value "x".
static struct buf record_of_ten(void)
{
    struct buf record = BUF_EMPTY;
    struct send_queue b;

    assert_int_equal(append(&b, open_file(&b, 5, 10), 5, "x"), 0);
    assert_true(send_queue_take(&b, 0));
    progress_write(&author, &b, &record);
    send_queue_deinit(&b);
    return record;
}

static void a_progress_record_is_checked_against_the_database(void **state)
{
    static const struct {
        int64_t published, made;
        const char *record; // the progress record; NULL means record_of_ten(), "" means none
        const char *stop;   // part of the error message; NULL: the job continues
        int64_t resumes_at; // published rows afterwards (if the job stops, after an override)
    } cases[] = {
        {0, 10, NULL, NULL, 10},
        {10, 20, NULL, NULL, 10},
        {0, 9, NULL, "backup", 9},
        {11, 20, NULL, "lost", 11},
        {0, 0, "", NULL, 0},
        {0, 1, "", "is gone", 0},
        {3, 4, "{}", "not a progress", 3},
        {3, 4, "[1", "not a progress", 3},
    };
    struct buf ten = record_of_ten();

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *text = cases[i].record != NULL ? cases[i].record : buf_cstr(&ten);
        struct bytes record = text[0] != 0 ? bytes_str(text) : BYTES_NULL;
        struct progress_author me = author;
        struct send_queue b;
        struct partition_queue *l = open_file(&b, cases[i].published, cases[i].made);
        struct err e = {0};

        if (cases[i].stop != NULL) {
            assert_int_equal(progress_reconcile(&me, record, true, &b, &e), LEAT_ESTOPPED);
            assert_non_null(strstr(e.text, cases[i].stop));
            me.accepts = true;
        }
        assert_int_equal(progress_reconcile(&me, record, false, &b, &e), 0);
        assert_int_equal(l->published.rows, cases[i].published);
        assert_int_equal(progress_reconcile(&me, record, true, &b, &e), 0);
        assert_int_equal(l->published.rows, cases[i].resumes_at);
        send_queue_deinit(&b);
    }
    buf_deinit(&ten);
}

static void a_job_has_one_database_and_one_owner(void **state)
{
    struct progress_author me = author;
    struct buf ten = record_of_ten();
    struct send_queue b;

    (void)state;
    open_file(&b, 10, 10);
    me.owner[0] = 'S';
    assert_int_equal(progress_reconcile(&me, buf_bytes(&ten), false, &b, NULL), 0);
    me.owns = true;
    assert_int_equal(progress_reconcile(&me, buf_bytes(&ten), false, &b, NULL), LEAT_ESTOPPED);
    me = author;
    me.incarnation[0] = 'F';
    me.accepts = true;
    assert_int_equal(progress_reconcile(&me, buf_bytes(&ten), false, &b, NULL), LEAT_ESTOPPED);
    send_queue_deinit(&b);
    send_queue_init(&b, NULL, 0); // a job database restored from before its first output
    assert_int_equal(progress_reconcile(&author, buf_bytes(&ten), false, &b, NULL), LEAT_ESTOPPED);
    send_queue_deinit(&b);
    buf_deinit(&ten);
}

static void of_two_owners_of_a_shard_the_later_term_publishes(void **state)
{
    struct progress_author other = author, me = author;
    struct buf record = BUF_EMPTY;
    struct send_queue b;

    (void)state;
    open_file(&b, 10, 10);
    other.term = (struct owner_term){.log = {{1}}, .offset = 20};
    progress_write(&other, &b, &record);
    me.owner[0] = 'S';
    me.term = (struct owner_term){.log = {{1}}, .offset = 19};
    assert_int_equal(progress_reconcile(&me, buf_bytes(&record), false, &b, NULL), LEAT_ELOCKED);
    failpoint_arm("ext_ignore_terms"); // the negative control: the deposed owner would publish
    assert_int_equal(progress_reconcile(&me, buf_bytes(&record), false, &b, NULL), 0);
    failpoint_arm(NULL);
    me.owns = true;
    me.term.offset = 21;
    assert_int_equal(progress_reconcile(&me, buf_bytes(&record), true, &b, NULL), 0);
    // Terms of different logs cannot be compared: after a restore, the offsets start again.
    me.term = (struct owner_term){.log = {{2}}, .offset = 1};
    assert_int_equal(progress_reconcile(&me, buf_bytes(&record), false, &b, NULL), LEAT_ESTOPPED);
    me.owns = false;
    assert_int_equal(progress_reconcile(&me, buf_bytes(&record), true, &b, NULL), 0);
    send_queue_deinit(&b);
    buf_deinit(&record);
}

static void only_the_same_batch_counts_as_published(void **state)
{
    struct buf ten = record_of_ten();
    struct send_queue b;
    struct partition_queue *l = open_file(&b, 5, 20);

    (void)state;
    assert_int_equal(progress_reconcile(&author, buf_bytes(&ten), true, &b, NULL), 0);
    assert_int_equal(append(&b, l, 5, "y"), LEAT_EFORK);
    assert_int_equal(append(&b, l, 6, "x"), LEAT_EFORK);
    assert_int_equal(append(&b, l, 5, "x"), 0);
    assert_false(send_queue_take(&b, 0));
    send_queue_deinit(&b);
    buf_deinit(&ten);
}

static void an_error_without_a_topic_is_traced_to_its_topic(void **state)
{
    struct send_queue b;
    struct partition_queue *bad = open_file(&b, 0, 0), *good = second_topic(&b);

    (void)state;
    assert_int_equal(append(&b, bad, 1, "x") + append(&b, good, 1, "x"), 0);
    for (int tries = 0; send_queue_take(&b, 0); tries++) {
        assert_true(tries < 3);
        if (bad->taken.rows > 0)
            assert_true(send_queue_failed(&b, REFUSAL, false, 0));
        else
            send_queue_shipped(&b);
    }
    assert_true(good->published.rows == 1 && good->rejection == 0 && bad->rejection == REFUSAL);
    assert_int_equal(append(&b, good, 1, "x"), 0);
    for (int i = 0; i < 2; i++) {
        assert_true(send_queue_take(&b, 1000));
        assert_int_equal(b.n_shipment, 1);
        send_queue_shipped(&b);
    }
    assert_true(bad->published.rows == 1 && bad->rejection == 0 && send_queue_due(&b) == INT64_MAX);
    send_queue_deinit(&b);
}

static void a_full_partition_queue_does_not_starve_others(void **state)
{
    struct send_queue b;
    struct partition_queue *busy = open_file(&b, INT32_MAX, INT32_MAX), *quiet = second_topic(&b);

    (void)state;
    while (append(&b, busy, 1000, "a value that is long enough to fill the memory soon") == 0)
        assert_true(b.bytes < (size_t)2 * SHIPMENT_BYTES_GOAL);
    assert_int_equal(append(&b, quiet, 1, "x"), 0);
    assert_true(send_queue_take(&b, 0) && b.full);
    assert_true(busy->taken.rows - INT32_MAX == SHIPMENT_ROWS_GOAL && quiet->taken.rows == 1);
    busy->delivered = 1500;
    assert_false(send_queue_failed(&b, 0, true, 0));
    assert_int_equal(busy->published.rows - INT32_MAX, 1500);
    send_queue_deinit(&b);
}

// Fills the queues and sends one transaction's batches at `bytes_per_ms`. Returns whether sending
// finished within the timeout.
static bool ship_at(struct send_queue *b, size_t bytes_per_ms)
{
    enum { TIMEOUT_MS = 1000 };
    size_t bytes = 0;

    for (size_t k = 0; k < b->n_queues; k++)
        if (b->targets[0]->queues[k]->bytes == 0)
            assert_int_equal(append(b, b->targets[0]->queues[k], 1000, "a value of some length"),
                             0);
    assert_true(send_queue_take(b, 0));
    for (size_t i = 0; i < b->n_shipment; i++)
        bytes += b->shipment[i]->n;
    int64_t ms = (int64_t)(bytes / bytes_per_ms);
    send_queue_pace(b, ms < TIMEOUT_MS ? ms : TIMEOUT_MS, TIMEOUT_MS);
    if (ms < TIMEOUT_MS)
        send_queue_shipped(b);
    else
        assert_false(send_queue_failed(b, 0, false, 0));
    return ms < TIMEOUT_MS;
}

static void shipment_size_adapts_to_the_link_speed(void **state)
{
    enum { LANES = 60, SLOW = 300, FAST = 100000 };
    struct send_queue b;

    (void)state;
    send_queue_init(&b, NULL, 0);
    struct target *t = send_queue_bind(&b, "a", (struct publisher_topic){first_id, LANES}, false);
    for (int i = 0; i < LANES; i++)
        assert_int_equal(ship_at(&b, SLOW), i >= 2);
    for (int k = 0; k < LANES; k++)
        assert_true(t->queues[k]->published.rows > 0);
    for (int i = 0; i < 6; i++)
        assert_true(ship_at(&b, FAST));
    assert_int_equal(b.bytes, 0);
    send_queue_deinit(&b);
}

static void a_topic_keeps_its_target_with_or_without_an_id(void **state)
{
    struct publisher_topic untold = {.n_partitions = 2}, second = {second_id, 2};
    struct send_queue b;
    struct target *t = open_file(&b, 0, 1)->target;

    (void)state;
    assert_ptr_equal(send_queue_bind(&b, "a", untold, false), t);
    assert_true(uuid_eq(send_queue_bind(&b, "a", second, false)->id, second_id));
    assert_int_equal(t->state, TARGET_REPLACED);
    assert_false(uuid_eq(send_queue_bind(&b, "a", second, true)->id, second_id));
    t = send_queue_bind(&b, "c", untold, false);
    assert_ptr_equal(send_queue_bind(&b, "c", (struct publisher_topic){{{3}}, 2}, false), t);
    target_compare(t, &(struct publisher_topic){{{4}}, 2});
    assert_int_equal(t->state, TARGET_OTHER);
    target_compare(t, &untold);
    assert_int_equal(t->state, TARGET_PRESENT);
    target_compare(t, &(struct publisher_topic){.n_partitions = 1});
    assert_int_equal(t->state, TARGET_OTHER);
    send_queue_deinit(&b);
}

static void a_job_without_outputs_needs_no_cluster_to_claim_them(void **state)
{
    struct publisher *p = external_publisher_new(NULL, &(struct external_job){.name = "j"});

    (void)state;
    assert_int_equal(p->ops->claim(p, &(struct publisher_claim){0}, NULL), 0);
    p->ops->release(p);
    external_publisher_free(p);
}

int suite_connect_send_queue(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_progress_record_is_checked_against_the_database),
        cmocka_unit_test(a_job_has_one_database_and_one_owner),
        cmocka_unit_test(of_two_owners_of_a_shard_the_later_term_publishes),
        cmocka_unit_test(only_the_same_batch_counts_as_published),
        cmocka_unit_test(an_error_without_a_topic_is_traced_to_its_topic),
        cmocka_unit_test(a_full_partition_queue_does_not_starve_others),
        cmocka_unit_test(shipment_size_adapts_to_the_link_speed),
        cmocka_unit_test(a_topic_keeps_its_target_with_or_without_an_id),
        cmocka_unit_test(a_job_without_outputs_needs_no_cluster_to_claim_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
