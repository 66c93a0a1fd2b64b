// SPDX-License-Identifier: Apache-2.0
//
// Every bound of the program, in one place, each with its policy when full. Test builds shrink some
// of them ("give some bugs a chance"); sizes are bytes unless a name says otherwise.
#ifndef LEAT_BASE_LIMITS_H
#define LEAT_BASE_LIMITS_H

// --- Kafka port ---
// Limit REQUEST_BYTES_MAX (Broker, bytes): Size of one Kafka request. A larger one closes its
// connection, as in Kafka. The server allocates memory as the bytes arrive, not according to the
// length that the request declares.
#define REQUEST_BYTES_MAX (100 * 1024 * 1024)
// Limit REQUEST_BYTES_INFLIGHT_MAX (Broker, bytes): Unanswered Kafka requests of all connections,
// including their decoded form. At the limit, the server pauses reading from all connections.
#define REQUEST_BYTES_INFLIGHT_MAX (256 * 1024 * 1024)
// Limit CONN_MAX (Broker, count): Kafka connections, by default (`max.connections`), and at most
// half of the open file limit. The newest connection beyond this, or beyond
// `max.connections.per.ip`, is closed, which is logged once a minute.
#define CONN_MAX 4096
// Limit CONN_OUT_BYTES_MAX (Broker, bytes): Responses that one Kafka connection has not read. At
// the limit, its requests wait.
#define CONN_OUT_BYTES_MAX (64 * 1024 * 1024)
// Limit CONN_IDLE_MS_MAX (Broker, ms): Time after which an idle Kafka connection is closed, by
// default (`connections.max.idle.ms`). TCP keepalive finds a client that has disappeared after 2
// minutes.
#define CONN_IDLE_MS_MAX (10 * 60 * 1000)
// Limit CONN_STALL_MS_MAX (Broker, ms): Time after which a Kafka connection is closed if its client
// does not read its responses, or sends less than 4 KiB of an unfinished request. While other
// clients wait for memory, it must send 256 KiB in 5 seconds.
#define CONN_STALL_MS_MAX (60 * 1000)
// Limit CONN_REQUESTS_MAX (Broker, count): Unanswered requests of one Kafka connection. At the
// limit, the server pauses reading from that connection.
#define CONN_REQUESTS_MAX 100
// Limit REQUEST_ARENA_BYTES_MAX (Broker, bytes): Memory for the decoded form of one Kafka request.
// A request that needs more closes its connection. If DescribeGroups, OffsetFetch or
// DescribeTransactions repeats an id until the request and its response take this much, further
// repeats get 42 INVALID_REQUEST.
#define REQUEST_ARENA_BYTES_MAX (64 * 1024 * 1024)
#define RECV_SCRATCH_BYTES (256 * 1024) // the receive buffer of a network loop
#if !LEAT_TESTING
// Limit REPLY_BYTES_MAX (Broker, bytes): Unread responses of all Kafka connections. At the limit, a
// fetch returns only one batch, and a connection's next request waits until its responses are sent.
#define REPLY_BYTES_MAX (256 * 1024 * 1024)
#else
#define REPLY_BYTES_MAX (8 * 1024 * 1024)
#endif
// Limit FETCH_BYTES_MAX (Broker, bytes): Size of one fetch response, even if the client requests
// more. The next fetch returns the rest. Only the first partition that has records may exceed the
// size, and only by returning one larger batch.
#define FETCH_BYTES_MAX (55 * 1024 * 1024)
// Limit FETCH_WAIT_MS_MAX (Broker, ms): Time for which a fetch waits for records. The server then
// returns those that are available.
#define FETCH_WAIT_MS_MAX 500000
// Limit TOPICS_MAX (Broker, count): Topics of a server, and topics in one CreateTopics request.
// Further ones get 44 POLICY_VIOLATION.
#define TOPICS_MAX 10000
// Limit TOPICS_AUTO_MAX (Broker, count): Topics that `--auto-create` creates between two starts of
// the server. Further ones get 44 POLICY_VIOLATION.
#define TOPICS_AUTO_MAX 1000
// Limit PARTITIONS_PER_TOPIC_MAX (Broker, count): Partitions of one topic. More get 37
// INVALID_PARTITIONS.
#define PARTITIONS_PER_TOPIC_MAX 10000
#define TOPIC_NAME_MAX 249
// Limit GROUPS_MAX (Broker, count): Consumer groups, by default (`max.groups`). A further group
// gets 15 COORDINATOR_NOT_AVAILABLE, which is logged once an hour.
#define GROUPS_MAX 1000000 // further groups are refused; stored ones are always read back
// Limit GROUP_MEMBERS_MAX (Broker, count): Members of one consumer group. Further ones get 81
// GROUP_MAX_SIZE_REACHED.
#define GROUP_MEMBERS_MAX 1000
// Limit GROUP_METADATA_MAX (Broker, bytes): Metadata of one committed offset. More gets 12
// OFFSET_METADATA_TOO_LARGE.
#define GROUP_METADATA_MAX 4096
// Limit PRODUCERS_PER_PARTITION_MAX (Broker, count): Idempotent producers of one partition, each of
// which expires after `producer.id.expiration.ms`. A further one gets 44 POLICY_VIOLATION. Jobs are
// never rejected and never expire.
#define PRODUCERS_PER_PARTITION_MAX 100000

// --- batches ---
#define BATCH_BYTES_MAX 1048588                 // max.message.bytes default, as Kafka
// Limit BATCH_BYTES_MAX_HARD (Broker, bytes): Size of one record batch, even if the topic's
// `max.message.bytes` (by default 1 MiB) is larger. A batch above either gets 10 MESSAGE_TOO_LARGE.
#define BATCH_BYTES_MAX_HARD (64 * 1024 * 1024)
// Limit BATCH_INFLATED_MAX (Broker, bytes): Size of one record batch after decompression. A larger
// one gets 10 MESSAGE_TOO_LARGE.
#define BATCH_INFLATED_MAX (128 * 1024 * 1024)
#define RECORD_HEADERS_MAX 1000

// --- partitions on disk ---
#define SEGMENT_BYTES_RELEASE (1024 * 1024 * 1024) // as Kafka
#if !LEAT_TESTING
#define SEGMENT_BYTES_DEFAULT SEGMENT_BYTES_RELEASE
// This bounds a torn tail.
// Limit UNSYNCED_BYTES_MAX (Broker, bytes): Bytes of one partition that are not yet synced to disk.
// At the limit, the connections of its producers wait.
#define UNSYNCED_BYTES_MAX (8 * 1024 * 1024)
#define INDEX_INTERVAL_BYTES 4096
// Bytes synced between two savings of an index, which bounds the scan after a crash.
#define INDEX_SAVE_BYTES (64 * 1024 * 1024)
// Bytes below the durable position that are verified whenever a partition is opened.
#define RECOVERY_VERIFY_BYTES (256 * 1024)
#else
#define SEGMENT_BYTES_DEFAULT (1024 * 1024)
#define UNSYNCED_BYTES_MAX (4 * 1024 * 1024)
#define INDEX_INTERVAL_BYTES 512
#define INDEX_SAVE_BYTES 4096
#define RECOVERY_VERIFY_BYTES 2048
#endif
// Bytes of records written by older versions that one look-up by time reads. The next look-up goes
// on with the rest.
#define TIMES_READ_BYTES_MAX (64 * 1024 * 1024)
// Limit LOG_FILES_OPEN_MAX (Broker, count): Open files of partitions, and at most a quarter of the
// open file limit, which the server raises to `ulimit -Hn`. The least recently used file is closed
// until it is needed again. If the process runs out of descriptors, partitions close idle files,
// and new connections wait and are retried every 100 ms.
#define LOG_FILES_OPEN_MAX 16384
#define PRODUCER_BATCHES_KEPT 5 // ProducerStateEntry.NUM_BATCHES_TO_RETAIN
// Producer ids from here up belong to jobs: never expire, refused from the network.
#define PRODUCER_ID_RESERVED (INT64_C(1) << 62)

// --- values and jobs ---
#define VALUE_DEPTH_MAX 64
#define TEXT_BYTES_MAX (16 * 1024 * 1024)
#define EXPR_BYTES_MAX 8192
#define EXPR_DEPTH_MAX 100
#define JOB_SOURCE_BYTES_MAX (256 * 1024)
#define LUA_MEMORY_MAX (64 * 1024 * 1024)
#define LUA_TIME_MS_MAX 1000
// What one call may return, apart from LUA_MEMORY_MAX; more is an error of class budget.
#define CALL_RESULT_BYTES_MAX (64 * 1024 * 1024)
// Limit STATE_BYTES_MAX (Jobs, bytes): The state of one key in one operator, such as `ctx.state`.
// A record that exceeds it is parked with class `budget`.
#define STATE_BYTES_MAX (1024 * 1024)
// The state in memory of a job without a share of the budget, as in a replay or a test build.
#if LEAT_TESTING
#define JOB_CACHE_BYTES 1024             // limit between steps; the least recently used rows go
#define JOB_STEP_BYTES (4 * 1024 * 1024) // limit within a step; the step ends early
#else
#define JOB_CACHE_BYTES (48 * 1024 * 1024)
#define JOB_STEP_BYTES (112 * 1024 * 1024)
#endif
#define STEP_RECORDS_MAX 100000 // a step is committed after at most this many records
#define STEP_OUTPUT_BYTES_MAX (32 * 1024 * 1024)
#define STEP_MS_MAX 100 // a step is committed after at most this time
#if LEAT_TESTING
#define EXPIRE_ROWS_MAX 5
#else
// Expired rows that one commit deletes; the other expired rows and new records wait.
#define EXPIRE_ROWS_MAX 500
#endif
#define STEP_GAP_MS_MIN 2         // a drained input does not commit more often than this
#define RECORD_OUTPUTS_MAX 100000 // rows and records one input record may cause: class budget
#define AGG_TOP_MAX 1000          // a larger n in top(n, ...) is refused at load
// Values in one collect, which also obeys STATE_BYTES_MAX; more is an error of class budget.
#define AGG_COLLECT_MAX 10000
#define PARKED_MAX_DEFAULT 10000
#define OUTBOX_ROWS_MAX 1000000 // a job pauses while its outbox holds this many rows
// Rows of an application's outbox that are read at once, and deleted or marked in one transaction.
#if LEAT_TESTING
#define OUTBOX_SLICE_ROWS 20
#else
#define OUTBOX_SLICE_ROWS 500
#endif
#define OUTBOX_LOCKED_MS_MAX 10000 // if the application holds its lock longer, the status says so
// Limit LATE_SAMPLE_ROWS (Jobs, count): The latest late records of each operator that
// `leat job --late` and the table `_leat_late` keep.
#define LATE_SAMPLE_ROWS 100
#define COMMIT_LOG_KEEP_MS (24 * 3600 * 1000)
#define WAL_BYTES_MAX (64 * 1024 * 1024)

// --- schemas ---
// Limit SCHEMA_BYTES_MAX (Schemas, bytes): The text of one Avro schema, JSON Schema or `.proto`
// file. An Avro schema or JSON Schema may be nested 64 levels deep, as may a value in any of the
// three formats, and a chain of references and combinators in a JSON Schema.
#define SCHEMA_BYTES_MAX (1024 * 1024)
// Limit SCHEMA_NAMES_MAX (Schemas, count): Fields, named types, symbols and aliases of an Avro
// schema, or declarations of a `.proto` file, including those of its references. A JSON Schema may
// have as many `$id` values and anchors, ten times as many values in one `enum`, and about 1 MB of
// defaults. Beyond this many fields, its reused definitions become objects with arbitrary fields.
#define SCHEMA_NAMES_MAX 10000
// Limit SCHEMA_PARTS_MAX (Schemas, count): Schemas that one schema references, directly or
// indirectly.
#define SCHEMA_PARTS_MAX 100
// Limit SCHEMA_STEPS_MAX (Schemas, count): Steps of one compatibility check of Avro or JSON Schema,
// which may also nest 256 levels deep; beyond that, the schema is rejected. Validating one value
// against a JSON Schema has the same limit, and then parks the record with the class `budget`.
#define SCHEMA_STEPS_MAX 1000000
// Limit SCHEMA_PROGRAMS_MAX (Schemas, count): Writer schemas for which a job keeps a decoder. The
// least recently used one is evicted.
#define SCHEMA_PROGRAMS_MAX 1000
// Limit AVRO_EMPTY_ELEMENTS_MAX (Schemas, count): Elements of one Avro value that occupy no bytes,
// such as `null`.
#define AVRO_EMPTY_ELEMENTS_MAX 10000
// Limit AVRO_VALUES_MAX (Schemas, count): Fields and elements of one Avro value, or messages and
// elements of one Protobuf record, at all depths. In Avro, a map entry, a long default and an
// unreadable value each count as more than one, and defaults may add 16 MiB to a written value.
#define AVRO_VALUES_MAX 1500000
// Limit PATTERN_STEPS_MAX (Schemas, count): Steps of one match of a JSON Schema's pattern. More
// park the record with the class `budget`.
#define PATTERN_STEPS_MAX 20000
// Limit PATTERN_DEPTH_MAX (Schemas, count): The depth of one match of a JSON Schema's pattern. Each
// repetition of a group adds to it.
#define PATTERN_DEPTH_MAX 1000
// Limit PATTERN_HEAP_BYTES_MAX (Schemas, bytes): The memory of one match of a JSON Schema's
// pattern.
#define PATTERN_HEAP_BYTES_MAX (1024 * 1024)
// Limit SUBJECT_BYTES_MAX (Schemas, bytes): The name of a subject, which may have no control
// characters.
#define SUBJECT_BYTES_MAX 255
// Limit REGISTRY_WAIT_MS_MAX (Schemas, ms): The wait for a response of an external registry, and
// for a write of the built-in one.
#define REGISTRY_WAIT_MS_MAX 10000
// Limit REGISTRY_ANSWER_BYTES_MAX (Schemas, bytes): One response of an external registry.
#define REGISTRY_ANSWER_BYTES_MAX (10 * 1024 * 1024)

// --- HTTP ---
// Limit HTTP_CONN_MAX (HTTP, count): Connections in addition to the limit of open streams. Further
// connections wait.
#define HTTP_CONN_MAX 256
// Limit HTTP_WAITS_MAX (HTTP, count): Requests that wait for a position. More get status 503.
#define HTTP_WAITS_MAX 192
// Limit HTTP_CONN_BYTES (HTTP, bytes): The URL and headers of a request, together with the headers
// of its response. More give status 414 or 431.
#define HTTP_CONN_BYTES (128 * 1024)
#define HTTP_REQUEST_MS_MAX 10000
// Limit HTTP_BODY_BYTES_MAX (HTTP, bytes): The body of a request to a route with the scope
// `produce`, `command`, `deploy`, `purge`, `admin` or `login`. A larger one gets status 413.
#define HTTP_BODY_BYTES_MAX (32 * 1024 * 1024)
// Limit QUERY_ROWS_MAX (Queries, count): Rows of one page, and of ad hoc SQL that has no literal
// `limit` and is not an export.
#define QUERY_ROWS_MAX 1000
// Limit QUERY_MS_MAX (Queries, ms): How long a statement may run, unless it has a `timeout` or is
// an export.
#define QUERY_MS_MAX 1000
// Limit QUERY_BYTES_MAX (Queries, bytes): One page of a result, or a result that is not an export.
#define QUERY_BYTES_MAX (16 * 1024 * 1024)
#define POSITION_BYTES_MAX 3584 // the position of an answer, which must fit among 4 KiB of headers
// Limit MIN_POSITION_WAIT_MS (Queries, ms): How long an HTTP request waits for its minimum
// position. It then gets status 504.
#define MIN_POSITION_WAIT_MS 5000

#endif
