// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/metadata/cluster_rows.h"

#include <string.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/broker/metadata/rows_checksum.h"
#include "runtime/db/db_query.h"

#define SELECT_ROW "select value from meta where key = ?"

int cluster_rows_load(struct metadata *m, struct err *e)
{
    struct buf state = BUF_EMPTY;
    int64_t index = 0;
    int64_t version = 0;
    int rc = db_query_number(m->db, SELECT_ROW, DB_ARGS(db_str("log_index")), &index, e);

    if (rc != 1)
        return rc;
    m->cluster = heap_zalloc(sizeof *m->cluster);
    rc = db_query_number(m->db, SELECT_ROW, DB_ARGS(db_str("access_version")), &version, e);
    if (rc >= 0)
        rc = db_query_append(m->db, SELECT_ROW, DB_ARGS(db_str("cluster")), &state, e);
    if (rc >= 0 && cluster_state_decode(buf_bytes(&state), m->cluster, NULL) != 0)
        rc = err_set(e, LEAT_ECORRUPT,
                     "the list of nodes is damaged: empty the data directory, and the other nodes "
                     "fill it again");
    buf_deinit(&state);
    m->log_index = index;
    m->cluster_level = cluster_state_level(m->cluster);
    m->access_version = (int32_t)version;
    return rc < 0 ? rc : cluster_state_check_level(m->cluster, e);
}

static int check_cluster_command(struct metadata *m, struct metadata_commit *commit, struct err *e)
{
    struct cluster_command c;
    int rc = cluster_command_decode(commit->command.name, &c, e);

    if (rc != 0)
        return rc;
    *commit->cluster = m->cluster != NULL ? *m->cluster : (struct cluster_state){0};
    rc = cluster_state_apply(commit->cluster, &c, e);
    commit->rejected = rc != 0;
    return rc;
}

static int check_restored(struct metadata_commit *commit, struct err *e)
{
    const struct metadata_command *c = &commit->command;

    if (commit->origin != ORIGIN_SNAPSHOT || c->n_settings != 1 || c->settings[0].value.n == 0 ||
        c->settings[0].value.n >= UUID_BASE64_SIZE ||
        memchr(c->settings[0].value.p, 0, c->settings[0].value.n) != NULL)
        return err_set(e, LEAT_EPROTO, "malformed end of a metadata snapshot");
    return cluster_state_decode(c->name, commit->cluster, e);
}

int cluster_rows_check(struct metadata *m, struct metadata_commit *commit, struct err *e)
{
    const struct metadata_command *c = &commit->command;

    if (commit->origin == ORIGIN_LOCAL && m->log_index > 0 && c->kind != METADATA_TOPIC_GONE)
        return err_set(e, LEAT_EINVAL,
                       "%s belongs to a cluster, whose nodes change it together: start the node, "
                       "and repeat the command",
                       m->path);
    if (commit->origin != ORIGIN_LOCAL &&
        (c->kind == METADATA_TOPIC_GONE || (c->kind == METADATA_PRODUCER_IDS &&
                                            m->next_producer_id > INT64_MAX - PRODUCER_ID_BLOCK))) {
        commit->rejected = true;
        return err_set(e, LEAT_EINVAL, "the metadata command is invalid in a cluster's log");
    }
    if (commit->origin == ORIGIN_LOG && c->kind == METADATA_ACCESS &&
        c->partition != m->access_version && !fail_switch("stale_access_plans")) {
        commit->rejected = true;
        return err_set(e, LEAT_EAGAIN,
                       "users, ACLs or tokens were changed on another node meanwhile: try again");
    }
    if (c->kind != METADATA_CLUSTER && c->kind != METADATA_RESTORED)
        return 0;
    commit->cluster = arena_alloc(&commit->arena, sizeof *commit->cluster);
    int rc = c->kind == METADATA_CLUSTER ? check_cluster_command(m, commit, e)
                                         : check_restored(commit, e);

    return rc != 0 ? rc : cluster_state_check_level(commit->cluster, e);
}

static int32_t next_epoch(const struct metadata *m, const struct metadata_commit *commit)
{
    int32_t epoch = m->leader_epoch;

    if (commit->cluster != NULL && commit->cluster->in_sync.epoch > epoch)
        epoch = commit->cluster->in_sync.epoch;
    if (commit->command.kind == METADATA_RESTORED && commit->command.epoch > epoch)
        epoch = commit->command.epoch;
    return epoch;
}

static int32_t next_access_version(const struct metadata *m, const struct metadata_commit *commit)
{
    if (commit->command.kind == METADATA_RESTORED)
        return commit->command.partition;
    if (commit->command.kind == METADATA_ACCESS && commit->origin == ORIGIN_LOG)
        return m->access_version < INT32_MAX ? m->access_version + 1 : 0;
    return m->access_version;
}

static int put_row(struct metadata *m, const char *key, struct db_arg value, struct err *e)
{
    return db_query_run(m->db, "replace into meta values(?, ?)", DB_ARGS(db_str(key), value), e);
}

static int write_state(struct metadata *m, const struct metadata_commit *commit, struct err *e)
{
    struct buf state = BUF_EMPTY;

    cluster_state_encode(commit->cluster, &state);
    int rc = put_row(m, "cluster", db_blob(buf_bytes(&state)), e);

    buf_deinit(&state);
    return rc != 0 ? rc : put_row(m, "leader_epoch", db_int(next_epoch(m, commit)), e);
}

int cluster_rows_write(struct metadata *m, const struct metadata_commit *commit, struct err *e)
{
    const struct metadata_command *c = &commit->command;
    int32_t access_version = next_access_version(m, commit);
    int rc = commit->cluster != NULL ? write_state(m, commit, e) : 0;

    if (rc == 0 && c->kind == METADATA_RESTORED)
        rc = put_row(m, "cluster_id", db_text(c->settings[0].value), e);
    if (rc == 0 && c->kind == METADATA_RESTORED)
        rc = put_row(m, "next_producer_id", db_int(c->offset), e);
    if (rc == 0 && access_version != m->access_version)
        rc = put_row(m, "access_version", db_int(access_version), e);
    if (rc == 0 && commit->log_index > 0)
        rc = put_row(m, "log_index", db_int(commit->log_index), e);
    return rc;
}

int32_t cluster_rows_publish(struct metadata *m, const struct metadata_commit *commit)
{
    const struct metadata_command *c = &commit->command;

    if (commit->cluster != NULL) {
        if (m->cluster == NULL)
            m->cluster = heap_alloc(sizeof *m->cluster);
        *m->cluster = *commit->cluster;
        m->cluster_level = cluster_state_level(m->cluster);
    }
    if (c->kind == METADATA_RESTORED) {
        struct bytes id = c->settings[0].value;

        m->next_producer_id = c->offset;
        if (!bytes_eq_str(id, m->cluster_id)) { // only when the node joins
            memcpy(m->cluster_id, id.p, id.n);
            m->cluster_id[id.n] = 0;
        }
    }
    m->access_version = next_access_version(m, commit);
    if (commit->log_index > m->log_index)
        m->log_index = commit->log_index;
    return next_epoch(m, commit);
}

int metadata_lower_start(struct metadata *m, struct topic *t, int32_t partition, int64_t start,
                         struct err *e)
{
    struct rows_checksum checksum;
    int rc = rows_checksum_begin(&checksum, m->db, e);

    if (rc == 0)
        rc = db_query_run(
            m->db, "update partitions set start = ? where topic_id = ? and partition = ?",
            DB_ARGS(db_int(start), db_blob(bytes_of(&t->id, sizeof t->id)), db_int(partition)), e);
    rc = rows_checksum_end(&checksum, m->db, m->applied, rc, e);
    if (rc != 0)
        return rc;
    m->applied++;
    t->partitions[partition].start = start;
    return 0;
}

int metadata_leave_cluster(struct metadata *m, struct err *e)
{
    struct resource_change declared = {.kind = RESOURCE_DECLARED, .name = BYTES_LIT("")};
    int rc = resources_write(m->db, &declared, e);

    if (rc == 0)
        rc = db_exec(m->db,
                     "delete from meta where key in "
                     "('log_index', 'cluster', 'access_version', 'checksum')",
                     e);
    if (rc != 0)
        return rc;
    resources_apply(&m->resources, &declared);
    heap_free(m->cluster);
    m->cluster = NULL;
    m->cluster_level = 0;
    m->log_index = 0;
    m->access_version = 0;
    return 0;
}
