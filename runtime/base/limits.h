// SPDX-License-Identifier: Apache-2.0
//
// Every bound of the program, in one place, each with its policy when full. Test builds shrink some
// of them ("give some bugs a chance"); sizes are bytes unless a name says otherwise.
#ifndef LEAT_BASE_LIMITS_H
#define LEAT_BASE_LIMITS_H

// --- Kafka port ---
#define REQUEST_BYTES_MAX (100 * 1024 * 1024) // a larger request closes its connection, as in Kafka
// Bytes of requests held for all connections; at the limit no socket is read.
#define REQUEST_BYTES_INFLIGHT_MAX (256 * 1024 * 1024)
#define CONN_MAX 4096 // further connections are refused at accept
// Unsent replies of one connection; at the limit its socket is not read.
#define CONN_OUT_BYTES_MAX (64 * 1024 * 1024)
#define CONN_IDLE_MS_MAX (10 * 60 * 1000) // a connection that is silent for longer is closed
// A connection that stands still for longer in the middle of a request or reply is closed.
#define CONN_STALL_MS_MAX (60 * 1000)
#define CONN_REQUESTS_MAX 100 // unanswered requests: stop reading the socket
// A request that needs more memory to be decoded closes its connection.
#define REQUEST_ARENA_BYTES_MAX (64 * 1024 * 1024)
#define RECV_SCRATCH_BYTES (256 * 1024) // the receive buffer of a network loop
#if LEAT_TESTING
#define REPLY_BYTES_MAX (8 * 1024 * 1024)
#else
// Unsent replies of all connections; at the limit a fetch gives only one batch.
#define REPLY_BYTES_MAX (256 * 1024 * 1024)
#endif
#define FETCH_BYTES_MAX (55 * 1024 * 1024) // one fetch response, as Kafka's fetch.max.bytes
#define FETCH_WAIT_MS_MAX 500000
#define TOPICS_MAX 10000
#define TOPICS_AUTO_MAX 1000 // topics that auto-creation may make: then refused
#define PARTITIONS_PER_TOPIC_MAX 10000
#define TOPIC_NAME_MAX 249
#define GROUPS_MAX 1000000 // further groups are refused; stored ones are always read back
#define GROUP_MEMBERS_MAX 1000
#define GROUP_METADATA_MAX 4096 // OffsetCommit metadata: OFFSET_METADATA_TOO_LARGE
#define PRODUCERS_PER_PARTITION_MAX 100000

// --- batches ---
#define BATCH_BYTES_MAX 1048588                 // max.message.bytes default, as Kafka
#define BATCH_BYTES_MAX_HARD (64 * 1024 * 1024) // no setting allows a larger batch
#define BATCH_INFLATED_MAX (128 * 1024 * 1024)  // decompressor output cap of one batch
#define RECORD_HEADERS_MAX 1000

// --- partitions on disk ---
#if LEAT_TESTING
#define SEGMENT_BYTES_DEFAULT (1024 * 1024)
#define UNSYNCED_BYTES_MAX (4 * 1024 * 1024)
#define INDEX_INTERVAL_BYTES 512
#define INDEX_SAVE_BYTES 4096
#define RECOVERY_VERIFY_BYTES 2048
#else
#define SEGMENT_BYTES_DEFAULT (1024 * 1024 * 1024) // as Kafka
// Unsynced bytes of one partition, which bound a torn tail. At the limit an append waits.
#define UNSYNCED_BYTES_MAX (8 * 1024 * 1024)
#define INDEX_INTERVAL_BYTES 4096
// Bytes synced between two savings of an index, which bounds the scan after a crash.
#define INDEX_SAVE_BYTES (64 * 1024 * 1024)
// Bytes below the durable position that are verified whenever a partition is opened.
#define RECOVERY_VERIFY_BYTES (256 * 1024)
#endif
// Bytes of records written by older versions that one look-up by time reads. The next look-up goes
// on with the rest.
#define TIMES_READ_BYTES_MAX (64 * 1024 * 1024)
// Open files of partitions, which also take at most a quarter of the process's limit. The least
// recently used file is closed until it is needed again.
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
#define STATE_BYTES_MAX (1024 * 1024) // one keyed state row: class budget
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
#define LATE_SAMPLE_ROWS 100
#define COMMIT_LOG_KEEP_MS (24 * 3600 * 1000)
#define WAL_BYTES_MAX (64 * 1024 * 1024)

// --- schemas ---
#define SCHEMA_BYTES_MAX (1024 * 1024) // the text of one schema
#define SCHEMA_NAMES_MAX 10000         // fields, named types and symbols of one schema
#define SCHEMA_PARTS_MAX 100           // schemas that one refers to, directly or not
#define SCHEMA_STEPS_MAX 1000000       // the work of one comparison, check or search for a branch
#define SCHEMA_PROGRAMS_MAX 1000       // writers' schemas that one reader keeps compiled
#define AVRO_EMPTY_ELEMENTS_MAX 10000  // elements of one value that take no bytes
#define AVRO_VALUES_MAX 1500000        // fields and elements of one value, at all depths
// One match of a JSON Schema's pattern; more is an error of class budget.
#define PATTERN_STEPS_MAX 20000
#define PATTERN_DEPTH_MAX 1000
#define PATTERN_HEAP_BYTES_MAX (1024 * 1024)
#define SUBJECT_BYTES_MAX 255
#define REGISTRY_WAIT_MS_MAX 10000 // for a write of _schemas, and for another registry's answer
#define REGISTRY_ANSWER_BYTES_MAX (10 * 1024 * 1024) // one answer of another registry

// --- HTTP ---
#define HTTP_CONN_MAX 256            // connections that streams always leave for other requests
#define HTTP_WAITS_MAX 192           // connections that wait for a position
#define HTTP_CONN_BYTES (128 * 1024) // headers of a request and its answer: a position may be long
#define HTTP_REQUEST_MS_MAX 10000
#define HTTP_BODY_BYTES_MAX (32 * 1024 * 1024) // a larger request body is answered with 413
#define QUERY_ROWS_MAX 1000
#define QUERY_MS_MAX 1000
#define QUERY_BYTES_MAX (16 * 1024 * 1024)
#define POSITION_BYTES_MAX 3584 // the position of an answer, which must fit among 4 KiB of headers
#define MIN_POSITION_WAIT_MS 5000

#endif
