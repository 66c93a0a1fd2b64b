// SPDX-License-Identifier: Apache-2.0
//
// Deterministic simulation of the transaction coordinator. Several producers compete for one
// transactional id. Messages are lost, duplicated and delayed, transactions time out, and the
// coordinator crashes and recovers from its records. The partitions check nothing, so the
// coordinator alone must ensure that:
//
//   - the records of a transaction are all committed or all aborted, as its producer was told;
//   - nothing is committed unless the producer asked for it;
//   - no two producers are given the same id and epoch;
//   - in the end no record is undecided.
#include "tests/unit/broker/broker_tests.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/broker/txn/txn_record.h"
#include "runtime/wire/errors.h"
#include "tests/support/unit.h"

enum { SCHEDULES = 10000, STEPS = 300, PARTITIONS = 3, CLIENTS = 2, MESSAGES = 8 };

enum fate { UNWRITTEN, UNDECIDED, COMMITTED, ABORTED };

// One attempt of a producer at a transaction, with at most one record in each partition.
struct attempt {
    enum fate fates[PARTITIONS];
    int64_t producer_id;
    bool asked_commit, told_commit;
};

struct message {
    struct txn_event event;
    int client, life; // the sending client, and which of its restarts sent the message
    int serial;       // distinguishes a client's requests; 0: no message
    int attempt, partition;
    bool has_record;
};

struct sim {
    struct random random;
    bool bumps;     // the producers use KIP-890 epoch bumps
    bool very_late; // messages may arrive during their producer's next transaction
    struct message pending[CLIENTS], network[MESSAGES];
    struct attempt attempts[STEPS + 1];
    int n_attempts, serial;
    int64_t next_id;
    struct txn_producer granted; // the newest id and epoch that a producer has received
    int granted_to;
    struct txn txn;
    struct buf disk, unsynced; // the last synced state record, and a newer unsynced record
    bool storing;
    struct txn_outcome outcome; // the outcome that is being stored
    struct message caller;      // the request that caused `outcome`
    unsigned marked;            // a bit for each partition whose marker has been written
    const char *anomaly;
    int commits, rotations;
};

static bool one_in(struct sim *s, uint64_t n)
{
    return random_below(&s->random, n) == 0;
}

// --- producers ---
static void send_request(struct sim *s, struct message *m, enum txn_kind kind, bool has_record)
{
    m->event.kind = kind;
    m->has_record = has_record;
    m->serial = ++s->serial;
}

static void restart_client(struct sim *s, int client)
{
    s->pending[client] =
        (struct message){.event = {.producer = TXN_NOBODY, .timeout_ms = 1, .bumps = s->bumps},
                         .client = client,
                         .life = s->serial};
    send_request(s, &s->pending[client], TXN_INIT, false);
}

static void begin(struct sim *s, struct message *m, struct txn_producer p)
{
    if (p.id == s->granted.id && p.epoch == s->granted.epoch && m->life != s->granted_to)
        s->anomaly = "two producers have one epoch";
    if (p.epoch < 0 || p.epoch == INT16_MAX)
        s->anomaly = "an epoch that cannot be fenced";
    s->rotations += m->event.producer.epoch == INT16_MAX - 1 && p.epoch == 0;
    s->granted = m->event.producer = p;
    s->granted_to = m->life;
    m->attempt = ++s->n_attempts;
    m->partition = (int)random_below(&s->random, PARTITIONS);
    send_request(s, m, TXN_ADD, s->bumps);
}

static void end(struct sim *s, struct message *m, bool commit)
{
    s->attempts[m->attempt].asked_commit = m->event.commit = commit;
    send_request(s, m, TXN_END, false);
}

static void on_response(struct sim *s, const struct message *sent, const struct txn_outcome *o)
{
    struct message *m = &s->pending[sent->client];
    enum txn_kind kind = m->event.kind;

    if (sent->serial != m->serial || one_in(s, 8))
        return;
    if (o->error != KAFKA_OK && kind == TXN_INIT) {
        restart_client(s, m->client);
    } else if (o->error != KAFKA_OK) {
        send_request(s, m, TXN_INIT, false);
    } else if (kind == TXN_INIT || kind == TXN_END) {
        s->attempts[m->attempt].told_commit = kind == TXN_END && m->event.commit;
        begin(s, m, o->producer);
    } else if (!m->has_record) {
        send_request(s, m, TXN_WRITE, true);
    } else if (m->partition + 1 < PARTITIONS) {
        m->partition++;
        send_request(s, m, TXN_ADD, s->bumps);
    } else {
        end(s, m, !one_in(s, 4));
    }
}

// --- the server ---
static void write_record(struct sim *s, const struct txn *t)
{
    struct journal_batch b;
    struct bytes batch;

    journal_batch_init(&b, 0);
    txn_record_add(&b, BYTES_LIT("id"), t);
    assert_int_equal(batch_builder_finish(&b.builder, CODEC_NONE, &batch, NULL), 0);
    buf_clear(&s->unsynced);
    buf_append_bytes(&s->unsynced, batch);
    journal_batch_deinit(&b);
}

static void sync_record(struct sim *s)
{
    if (s->unsynced.n > 0) {
        buf_clear(&s->disk);
        buf_append_bytes(&s->disk, buf_bytes(&s->unsynced));
    }
}

static void crash(struct sim *s)
{
    struct batch_record r;
    struct batch_iter it;
    struct arena a;
    struct bytes id;

    if (one_in(s, 2))
        sync_record(s);
    buf_clear(&s->unsynced);
    if (s->storing)
        txn_deinit(&s->outcome.next);
    s->storing = false;
    s->marked = 0;
    txn_deinit(&s->txn);
    arena_init(&a);
    assert_int_equal(batch_iter_init(&it, buf_bytes(&s->disk), 0, &a, NULL), 0);
    assert_int_equal(batch_iter_next(&it, &r, NULL), 1);
    assert_int_equal(txn_record_read(&r, &a, &id, &s->txn, NULL), 0);
    arena_deinit(&a);
}

// Returns whether to drop `m` because it belongs to an earlier transaction of the same producer
// epoch. With `very_late`, nothing is dropped. Otherwise such a message is delivered only if it is
// a record and no transaction is open.
static bool is_too_late(struct sim *s, const struct message *m)
{
    const struct message *now = &s->pending[m->client];

    return !s->very_late && m->life == now->life && m->attempt != now->attempt &&
           m->event.producer.epoch == now->event.producer.epoch &&
           (m->event.kind != TXN_WRITE || s->txn.state == TXN_ONGOING);
}

static void receive(struct sim *s, struct message m)
{
    struct txn_partition p = {BYTES_LIT("t"), m.partition};
    struct attempt *a = &s->attempts[m.attempt];
    struct txn_event ev = m.event;

    if (s->storing)
        return;
    ev.partitions = &p;
    ev.n_partitions = 1;
    while ((s->outcome = txn_step(&s->txn, &ev, 0)).verdict == TXN_NEEDS_ID) {
        ev.has_fresh_id = true;
        ev.fresh_id = ++s->next_id;
    }
    if (s->outcome.verdict == TXN_REPLY) {
        if (s->outcome.error == KAFKA_OK && m.has_record && a->fates[p.index] == UNWRITTEN) {
            a->fates[p.index] = UNDECIDED;
            a->producer_id = ev.producer.id;
        }
        on_response(s, &m, &s->outcome);
    } else if (s->outcome.verdict != TXN_LATER) {
        if (!txn_is_ending(&s->outcome.next) || !fail_switch("txn_outcome_unwritten"))
            write_record(s, &s->outcome.next);
        s->storing = true;
        s->caller = m;
    }
}

static void write_marker(struct sim *s)
{
    size_t i = random_below(&s->random, s->txn.n_partitions);
    int32_t p = s->txn.partitions[i].index;

    s->marked |= 1u << i;
    for (struct attempt *a = s->attempts; a <= s->attempts + s->n_attempts; a++)
        if (a->fates[p] == UNDECIDED && a->producer_id == s->txn.producer.id)
            a->fates[p] = s->txn.state == TXN_COMMITTING ? COMMITTED : ABORTED;
}

static void work(struct sim *s)
{
    if (s->storing) {
        sync_record(s);
        txn_deinit(&s->txn);
        s->txn = s->outcome.next;
        s->storing = false;
        if (s->caller.has_record)
            receive(s, s->caller);
        else if (s->outcome.verdict == TXN_STORE)
            on_response(s, &s->caller, &s->outcome);
    } else if (txn_is_ending(&s->txn) && s->marked + 1 != 1u << s->txn.n_partitions) {
        write_marker(s);
    } else if (txn_is_ending(&s->txn)) {
        struct txn next = txn_step(&s->txn, &(struct txn_event){.kind = TXN_MARKED}, 0).next;
        txn_deinit(&s->txn);
        s->txn = next;
        s->marked = 0;
        write_record(s, &next);
    }
}

static void on_timeout(struct sim *s, enum txn_kind kind)
{
    receive(s, (struct message){.event = {.kind = kind, .producer = s->txn.producer}});
}

// --- schedules ---
static void step(struct sim *s, int *busy_client)
{
    struct message *late = &s->network[random_below(&s->random, MESSAGES)];
    struct message *m = &s->pending[*busy_client];
    uint64_t what = random_below(&s->random, 100);

    if (what < 45) {
        work(s);
    } else if (what < 80) {
        receive(s, *m);
    } else if (what < 86) {
        *late = *m;
    } else if (what < 92) {
        if (late->serial != 0 && !is_too_late(s, late))
            receive(s, *late);
        late->serial = 0;
    } else if (what < 94) {
        if (m->has_record) // the producer gives up while its record may be on its way
            end(s, m, false);
    } else if (what < 96) {
        *busy_client = (*busy_client + 1) % CLIENTS;
    } else if (what < 98) {
        crash(s);
    } else {
        on_timeout(s, one_in(s, 6) ? TXN_FORGET : TXN_ABORT);
    }
}

static void check_attempt(struct sim *s, const struct attempt *a)
{
    int n[ABORTED + 1] = {0};

    for (int p = 0; p < PARTITIONS; p++)
        n[a->fates[p]]++;
    if (n[UNDECIDED] > 0)
        s->anomaly = "a transaction hangs";
    else if (n[COMMITTED] > 0 && n[ABORTED] > 0)
        s->anomaly = "a transaction is torn";
    else if (n[COMMITTED] > 0 && !a->asked_commit)
        s->anomaly = "records are committed unasked";
    else if (n[ABORTED] > 0 && a->told_commit)
        s->anomaly = "a commit is lost";
    s->commits += a->told_commit;
}

static void run(struct sim *s, int seed, bool always_very_late)
{
    int busy_client = 0;

    *s = (struct sim){.bumps = seed % 2 == 0, .granted = TXN_NOBODY};
    s->very_late = s->bumps || always_very_late;
    random_seed(&s->random, (uint64_t)seed);
    txn_init(&s->txn);
    if (seed % 3 == 0) { // start close to epoch overflow
        s->txn.state = TXN_EMPTY;
        s->txn.producer = (struct txn_producer){0, (int16_t)(INT16_MAX - 2 - seed % 7)};
    }
    write_record(s, &s->txn);
    sync_record(s);
    for (int i = 0; i < CLIENTS; i++)
        restart_client(s, i);
    for (int i = 0; i < STEPS; i++)
        step(s, &busy_client);
    while (s->storing || s->txn.state == TXN_ONGOING || txn_is_ending(&s->txn)) {
        work(s);
        on_timeout(s, TXN_ABORT);
    }
    for (int i = 1; i <= s->n_attempts; i++)
        check_attempt(s, &s->attempts[i]);
    txn_deinit(&s->txn);
    buf_deinit(&s->disk);
    buf_deinit(&s->unsynced);
}

static void no_schedule_has_an_anomaly(void **state)
{
    int schedules = SCHEDULES / slice_factor(), commits = 0, rotations = 0;
    struct sim s;

    (void)state;
    for (int seed = 1; seed <= schedules; seed++) {
        run(&s, seed, false);
        if (s.anomaly != NULL)
            fail_msg("seed %d: %s", seed, s.anomaly);
        commits += s.commits;
        rotations += s.rotations;
    }
    print_message("%d schedules, %d commits, %d ids used up\n", schedules, commits, rotations);
    assert_true(commits > schedules && rotations > schedules / 10);
}

static void injected_bugs_are_detected(void **state)
{
    // The bugs to inject. The NULL entry injects none, and still expects an anomaly: without
    // KIP-890, a late message can end up in the next transaction.
    static const char *const faults[] = {"txn_no_fencing", "txn_abort_keeps_epoch",
                                         "txn_no_verification", "txn_outcome_unwritten", NULL};
    struct sim s;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(faults); i++) {
        int seed = 1;

        failpoint_arm(faults[i]);
        for (s.anomaly = NULL; s.anomaly == NULL && seed < SCHEDULES; seed += 3)
            run(&s, seed, faults[i] == NULL);
        assert_non_null(s.anomaly);
        print_message("%s: %s\n", faults[i] != NULL ? faults[i] : "late without KIP-890",
                      s.anomaly);
    }
}

int suite_txn_sim(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_schedule_has_an_anomaly),
                                       cmocka_unit_test(injected_bugs_are_detected)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
