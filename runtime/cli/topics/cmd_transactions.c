// SPDX-License-Identifier: Apache-2.0
//
// leat transactions: lists open transactions and the partitions in which they block consumers, and
// aborts one.
#include "runtime/cli/kafka_client_access.h"
#include "runtime/cli/server_endpoint.h"
#include "runtime/client/kafka_wire_login.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/topics/txn_list.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/host_port_address.h"
#include "runtime/record/json_put.h"
#include "runtime/wire/errors.h"

enum { PARTITIONS_SHOWN = 3, INIT_VERSION = 4 };

static int64_t open_ms(const struct listed_txn *t)
{
    int64_t ms = clock_wall_ms(clock_system()) - t->info.transaction_start_time_ms;

    return ms > 0 ? ms : 0;
}

static void json_txn(const struct listed_txn *t, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_string(out, "id", t->info.transactional_id);
    json_put_string(out, "state", t->info.transaction_state);
    json_put_count(out, "producer_id", t->info.producer_id);
    json_put_count(out, "epoch", t->info.producer_epoch);
    json_put_count(out, "open_ms", t->open ? open_ms(t) : -1);
    json_put_count(out, "timeout_ms", t->info.transaction_timeout_ms);
    json_put_open(out, "partitions", '[');
    for (size_t i = 0; i < t->n_partitions; i++) {
        json_put_open(out, NULL, '{');
        json_put_string(out, "topic", t->partitions[i].topic);
        json_put_count(out, "partition", t->partitions[i].index);
        json_put_count(out, "first_offset", t->partitions[i].first_offset);
        json_put_bool(out, "holds_readers", t->partitions[i].blocks_readers);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}

static void print_json(const struct listed_txn *all, size_t n, bool as_list)
{
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    buf_append_str(&out, as_list ? "[" : "");
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            json_put_newline(&out, 1);
        json_txn(&all[i], &out);
    }
    buf_append_str(&out, as_list ? "]\n" : "\n");
    terminal_write(stdout, buf_bytes(&out));
}

// --- tables ---
static void duration_cell(struct table_print *table, int64_t ms)
{
    char text[32] = "";

    if (ms >= 0)
        duration_format(ms, text);
    table_print_cell(table, bytes_str(text), true);
}

static void blocked_partitions_cell(struct table_print *table, const struct listed_txn *t)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;
    int n = 0;

    for (size_t i = 0; i < t->n_partitions; i++) {
        const struct listed_partition *p = &t->partitions[i];
        if (p->blocks_readers && ++n <= PARTITIONS_SHOWN)
            buf_printf(&text, "%s%.*s:%d@%lld", n > 1 ? ", " : "", BYTES_FMT(p->topic), p->index,
                       (long long)p->first_offset);
    }
    if (n > PARTITIONS_SHOWN)
        buf_printf(&text, " and %d more", n - PARTITIONS_SHOWN);
    table_print_cell(table, bytes_str(buf_cstr(&text)), false);
}

static void print_txns(const struct args *a, const struct listed_txn *all, size_t n)
{
    static const char *const columns[] = {"id",       "state",    "producer",        "epoch",
                                          "open for", "time-out", "holds readers at"};
    struct table_print *table = table_print_new(columns, ARRAY_LEN(columns));

    for (const struct listed_txn *t = all; t < all + n; t++) {
        int64_t ms = t->open ? open_ms(t) : -1;

        table_print_cell(table, t->info.transactional_id, false);
        table_print_whole(table);
        table_print_cell(table, t->info.transaction_state, false);
        table_print_number(table, t->info.producer_id);
        table_print_number(table, t->info.producer_epoch);
        duration_cell(table, ms > 1000 ? ms - ms % 1000 : ms);
        duration_cell(table, t->info.transaction_timeout_ms);
        blocked_partitions_cell(table, t);
    }
    output_table(a, table);
}

static void print_partitions(const struct args *a, const struct listed_txn *t)
{
    static const char *const columns[] = {"topic", "partition", "first offset", "readers"};
    struct table_print *table = table_print_new(columns, ARRAY_LEN(columns));

    for (size_t i = 0; i < t->n_partitions; i++) {
        const struct listed_partition *p = &t->partitions[i];
        const char *readers = p->blocks_readers ? "wait here" : "wait at an older transaction";

        table_print_cell(table, p->topic, false);
        table_print_number(table, p->index);
        if (p->first_offset >= 0)
            table_print_number(table, p->first_offset);
        else
            table_print_cell(table, BYTES_LIT("-"), true);
        table_print_cell(table, bytes_str(p->first_offset >= 0 ? readers : ""), false);
    }
    output_table(a, table);
}

// --- subcommands ---
static int list(struct args *a, struct wire_client *c, struct err *e)
{
    struct listed_txn *all = NULL;
    size_t n;

    TRY(txn_list_all(c, args_has(a, "--all"), &all, &n, e));
    if (args_has(a, "--json"))
        print_json(all, n, true);
    else if (n == 0 && output_format(a) == TABLE_ALIGNED)
        puts(args_has(a, "--all") ? "no transactional ids" : "no open transactions");
    else
        print_txns(a, all, n);
    return 0;
}

static int describe(struct args *a, struct wire_client *c, struct err *e)
{
    struct listed_txn t;
    int rc = txn_list_one(c, bytes_str(a->positional[1]), &t, e);

    if (rc == 0 && args_has(a, "--json")) {
        print_json(&t, 1, false);
    } else if (rc == 0 && output_format(a) != TABLE_ALIGNED) {
        print_partitions(a, &t);
    } else if (rc == 0) {
        print_txns(a, &t, 1);
        if (t.n_partitions > 0) {
            printf("\n");
            print_partitions(a, &t);
        }
    }
    return rc;
}

// Fences the producer by requesting a new epoch for its id, which aborts its open transaction.
static int fence(struct wire_client *c, const struct listed_txn *t, struct err *e)
{
    struct init_producer_id_request q = {t->info.transactional_id, t->info.transaction_timeout_ms,
                                         t->info.producer_id, t->info.producer_epoch};
    struct init_producer_id_response res;
    int rc = wire_client_call(c, WIRE_INIT_PRODUCER_ID, INIT_VERSION, &q, &res, e);

    if (rc < 0 || res.error_code == KAFKA_OK)
        return rc;
    if (res.error_code == KAFKA_PRODUCER_FENCED)
        return err_set(e, LEAT_EFENCED, "the transaction has already ended; nothing was aborted");
    return err_set(e, LEAT_EBUSY,
                   "the transaction has not ended yet (Kafka error %d); see the server's log",
                   res.error_code);
}

static int abort_one(struct args *a, struct wire_client *c, struct err *e)
{
    const char *id = a->positional[1];
    struct listed_txn t;

    TRY(txn_list_one(c, bytes_str(id), &t, e));
    if (!bytes_eq_str(t.info.transaction_state, "Ongoing"))
        return err_set(e, LEAT_EINVAL, "%s has nothing to abort: its state is %.*s", id,
                       BYTES_FMT(t.info.transaction_state));
    TRY(fence(c, &t, e));
    if (args_has(a, "--json"))
        return describe(a, c, e);
    terminal_printf(
        stdout,
        "aborted the open transaction of %s; its producer gets an error at its next request\n", id);
    return 0;
}

// Returns the broker that leads every partition, as in a cluster of leat nodes, or NULL.
static const struct metadata_response_broker *find_sole_leader(struct wire_client *c)
{
    struct metadata_request all = {.topics.n = -1};
    struct metadata_response res;

    if (wire_client_call(c, WIRE_METADATA, 4, &all, &res, NULL) != 0)
        return NULL;
    for (int32_t i = 0; i < res.topics.n; i++)
        for (int32_t k = 0; k < res.topics.items[i].partitions.n; k++)
            if (res.topics.items[i].partitions.items[k].leader_id != res.controller_id)
                return NULL;
    for (int32_t i = 0; i < res.brokers.n; i++)
        if (res.brokers.items[i].node_id == res.controller_id)
            return &res.brokers.items[i];
    return NULL;
}

// Requests are not routed. So among several brokers, this connects to the one that knows all
// transactions, or else warns that each knows only some.
static int connect_to_leader(struct wire_client *c, struct kafka_access *access,
                             struct arena *arena, struct err *e)
{
    struct metadata_request q = {.topics = {0, WIRE_NEW(&c->arena, metadata_request_topic, 1)}};
    struct metadata_response res;

    if (wire_client_call(c, WIRE_METADATA, 4, &q, &res, NULL) != 0 || res.brokers.n <= 1)
        return 0;
    const struct metadata_response_broker *leader = find_sole_leader(c);
    if (leader == NULL) {
        terminal_warning(CODE("result-incomplete"),
                         "%s is one of %d brokers, and knows only its own transactions and "
                         "partitions; Kafka's kafka-transactions.sh queries them all",
                         c->address, res.brokers.n);
        return 0;
    }
    const char *host = (const char *)arena_copy(arena, leader->host).p;
    access->brokers = arena_strdup(arena, address_text(host, leader->port).text);
    wire_client_close(c);
    return wire_client_connect(c, access, e);
}

struct action {
    int (*run)(struct args *a, struct wire_client *c, struct err *e);
};

static const struct verb verbs[] = {
    {"list", VERB_ACTION(list), .options = "--all --format"},
    {"describe", VERB_ACTION(describe), 1, 1, "needs one transactional id", .options = "--format"},
    {"abort", VERB_ACTION(abort_one), 1, 1, .missing = "needs one transactional id"},
    {0},
};

static int transactions_run(struct args *a)
{
    const struct action *v = a->verb != NULL ? a->verb->action : NULL;
    struct wire_client c = {.stream.fd = -1};
    struct kafka_access access;
    SCOPED(arena_deinit) struct arena arena = {0};
    struct err e = {0};

    if (v == NULL)
        return unknown_verb(a, "one of list, describe and abort");
    int rc = client_access(a, &arena, &access, &e);
    if (rc == 0)
        rc = wire_client_connect(&c, &access, &e);
    if (rc == 0)
        rc = connect_to_leader(&c, &access, &arena, &e);
    if (rc == 0)
        rc = v->run(a, &c, &e);
    wire_client_close(&c);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_transactions = {
    .name = "transactions",
    .arguments = "[list | describe ID | abort ID]",
    .summary = "show open transactions and the readers they block; abort one",
    .details =
        "Jobs and read_committed consumers wait at the first record of an open transaction until "
        "it ends or times out. ID is the producer's transactional.id. abort discards the "
        "transaction's records in all its partitions.\n\n"
        "With --json, each transaction has id, state, producer_id, epoch, open_ms, timeout_ms and "
        "partitions. Each partition has topic, partition, first_offset and holds_readers.",
    .examples = "  leat transactions\n"
                "  leat transactions describe billing-1\n"
                "  leat transactions abort billing-1",
    .max_positional = 2,
    .options = {{"--brokers", 'b', "HOST:PORT", "the server (127.0.0.1:9092)"},
                DATA_OPTION,
                WAIT_OPTION,
                FORMAT_OPTIONS,
                {"--all", 0, NULL, "list: also the ids that have no open transaction"},
                CLIENT_OPTIONS},
    .verbs = verbs,
    .lenient = "--format",
    .run = transactions_run,
};
