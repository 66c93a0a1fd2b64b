// SPDX-License-Identifier: Apache-2.0
//
// Reads leat.lua, the settings of a server, into a plain struct. The table in
// scripts/config/settings.c describes each setting. A field is 0 or NULL when the file does not
// give it, until settings_complete applies options and defaults.
#ifndef LEAT_SCRIPTS_SETTINGS_H
#define LEAT_SCRIPTS_SETTINGS_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"
#include "runtime/base/listener_config.h"
#include "runtime/base/reference_entry.h"
#include "runtime/plan/job_permissions.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/sink_settings.h"
#include "runtime/registry/remote_http_client.h"
#include "runtime/registry/subject_config.h"

// Settings under Kafka's names, which only the broker can check.
struct settings_named {
    const char **names, **values;
    size_t n;
};

struct settings_topic {
    const char *name;
    int32_t partitions;      // the number of partitions
    int64_t retention_ms;    // how long records are kept; -1: forever
    int64_t retention_bytes; // the size that each partition is kept under
    bool compact;
    const char *schema; // "optional", "required" or "decoded"
    struct settings_named config;
};

// A property of the Kafka client. It has either a value, or the path of a file that holds it.
struct settings_property {
    const char *name, *value, *file;
};

// The external cluster.
struct settings_kafka {
    const char *file;    // the leat.lua that has the setting `kafka`; NULL: none has
    const char *brokers; // addresses, with commas between them
    struct settings_property *client;
    size_t n_client;
    const char *prefix;
    int64_t every_ms;
    bool at_least_once;
    bool never_create; // create = false
};

// The settings that the server uses as they are, in server_config.options.
struct server_options {
    bool no_console;  // the web page is turned off
    bool auto_create; // topics are created when a client first names them
    bool sql;         // HTTP answers any `select`, besides named queries
    bool all_metrics; // /metrics has series for each topic and group, however many there are
    int32_t default_partitions;   // the partitions of a topic that gives no number
    int64_t offsets_retention_ms; // how long an empty group keeps its offsets; -1: forever
    int64_t memory_bytes;         // the memory budget; 0: the default
    const char **http_origins;    // the origins whose pages may use queries and commands
    size_t n_http_origins;
};

// Which jobs are replicated, and how.
struct replication_options {
    bool enabled;
    const char **jobs; // the names of the replicated jobs; all are replicated if there is none
    size_t n_jobs;
    bool standby;               // whether copies are kept of the jobs that run elsewhere
    int64_t session_timeout_ms; // the silence after which an owner is replaced; 0: the default
    const char **start_empty; // the jobs that may begin empty although they have run before
    size_t n_start_empty;
};

// The nodes of a cluster, and the port on which they, or processes with replicated jobs, reach each
// other.
struct settings_nodes {
    const char *listen, *advertise, *secret_file;
    struct tls_files tls; // the authority is in `clients`
    const char **peers;
    size_t n_peers;
    const char *rack;
    bool holds_level;
    int64_t timeout_ms, lag_timeout_ms;
};

// The form of a setting that may be left out, or be false, true or a table.
enum settings_choice { SETTINGS_UNSET, SETTINGS_OFF, SETTINGS_ON, SETTINGS_TABLE };

struct settings_tls {
    enum settings_choice choice;
    struct tls_files files;
};

struct settings_auth {
    enum settings_choice choice;
    unsigned methods; // bits of enum auth_method
    int64_t session_ms;
    const char *tokens;
    struct jwt_settings jwt;
};

struct settings_listener {
    const char *address;   // "host:port"; "none" turns the registry off
    const char *advertise; // "host:port" or "host"
    struct settings_tls tls;
    struct settings_auth auth;
    bool insecure;
};

struct settings_listeners {
    struct settings_listener at[LISTENERS_MAX - 1]; // one is left for local commands
    size_t n;
};

struct settings_paths {
    const char **at;
    size_t n;
};

struct settings_landlock {
    bool on;
    struct settings_paths read, write; // the paths besides those that the server finds itself
};

struct settings {
    struct arena arena;          // holds all texts and arrays of the settings
    const char *path;            // the file that was read last, or NULL
    const char *data;            // the data folder
    struct settings_listeners kafka_listen, http_listen, registry_listen;
    const char *kafka_advertise; // the address that clients of the first listener are told
    struct settings_tls tls;
    struct settings_auth auth;
    const char **super_users;
    size_t n_super_users;
    enum settings_choice acls;
    const char *missing_credential; // a path credential:NAME that was read outside of systemd
    const char **jobs;           // the job files; the matches of each pattern are sorted
    size_t n_jobs;
    const char **patterns; // the patterns that those files match
    size_t n_patterns;
    struct settings_topic *topics; // the topics, sorted by name
    size_t n_topics;
    struct server_options server;
    bool strict_tests;
    int edition; // that of new jobs that declare none; 0: not set
    bool has_registry_rules; // whether `registry` is a table for the server's own registry
    struct registry_rules registry_rules;
    struct remote_access registry; // another registry; its `url` is NULL if there is none
    struct settings_named broker;
    struct settings_kafka kafka;
    struct replication_options replication;
    const struct shard_setting *shards; // the jobs that are split into shards
    size_t n_shards;
    struct settings_nodes nodes;
    struct job_permissions job_permissions; // the setting `rights`
    struct sink_catalog sinks;
    const char *user;
    struct settings_landlock landlock;
};

void settings_init(struct settings *s);
void settings_deinit(struct settings *s);
// Reads the file. LEAT_ELOAD names the line or the setting that is wrong. Paths in the file are
// taken relative to its folder.
int settings_load(struct settings *s, const char *file, struct err *e) LEAT_CHECKED;
// Overrides each setting with its command-line option, and gives defaults to those still unset.
// `option` returns the value of the named option: "" for a switch, NULL if it is not given.
void settings_complete(struct settings *s, const char *(*option)(const void *arg, const char *name),
                       const void *arg);
// The description of setting i, counted from 0; NULL after the last.
const struct reference_entry *settings_term(int i);

// Returns whether the job with that name is replicated.
bool replication_options_include(const struct replication_options *o, const char *job);
// Check and store values that come from leat.lua or from an option. They return 0 or LEAT_ELOAD.
int settings_set_shards(struct settings *s, struct bytes job, int64_t count,
                        struct err *e) LEAT_CHECKED;
int settings_check_origin(struct bytes origin, struct err *e) LEAT_CHECKED;
int settings_parse_session_timeout(struct bytes text, int64_t *ms, struct err *e) LEAT_CHECKED;
int settings_parse_node_timeout(struct bytes text, int64_t *ms, struct err *e) LEAT_CHECKED;

#endif
