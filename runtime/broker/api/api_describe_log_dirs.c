// SPDX-License-Identifier: Apache-2.0
//
// DescribeLogDirs: the single data directory, its volume, and each partition's size. The loop lists
// the partitions; a worker sums the segment file sizes, so no partition has to be opened.
#include "runtime/broker/api/api_handlers.h"

#include <limits.h>
#include <stdlib.h>

#include "runtime/base/heap.h"
#include "runtime/log/segment.h"

struct sizing {
    struct fs *fs;
    const char *dir;
    int64_t bytes;
};

static int add_segment(void *arg, const char *name)
{
    struct sizing *s = arg;
    struct fs_stat stat;
    int64_t offset;

    if (!segment_name_parse(name, ".log", &offset))
        return 0;
    char *path = heap_printf("%s/%s", s->dir, name);
    if (s->fs->look(s->fs, path, &stat, NULL) == 0)
        s->bytes += stat.size;
    heap_free(path);
    return 0;
}

// Fills in the partition sizes. A partition without a directory was never used, and is empty.
static int measure_topic(struct broker *b, struct describe_log_dirs_response_topic *out)
{
    struct broker_topic t;
    int rc = 0;

    if (broker_topic_info(b, out->name, &t, NULL) != 0)
        return 0; // the topic was deleted after it was listed
    for (int32_t i = 0; rc == 0 && i < out->partitions.n; i++) {
        char *dir = slot_dir(&b->slots, t.id, out->partitions.items[i].partition_index);
        struct sizing s = {b->config.fs, dir, 0};

        rc = s.fs->list(s.fs, dir, add_segment, &s, NULL);
        if (rc == LEAT_ENOTFOUND)
            rc = 0;
        out->partitions.items[i].partition_size = s.bytes;
        heap_free(dir);
    }
    return rc;
}

static void measure(struct request *r)
{
    struct describe_log_dirs_response *res = r->op;
    struct describe_log_dirs_response_result *out = res->results.items;
    const char *dir = r->broker->config.data_dir;
    struct fs *fs = r->broker->config.fs;
    char full[PATH_MAX];
    int rc =
        fs->space != NULL ? fs->space(fs, dir, &out->total_bytes, &out->usable_bytes, NULL) : 0;

    out->log_dir = arena_copy(&r->arena, bytes_str(realpath(dir, full) != NULL ? full : dir));
    for (int32_t i = 0; rc == 0 && i < out->topics.n; i++)
        rc = measure_topic(r->broker, &out->topics.items[i]);
    if (rc != 0) {
        out->error_code = KAFKA_STORAGE_ERROR;
        out->topics.n = 0;
    }
}

// Lists the requested partitions that exist in `result`. A NULL `requested` means 0 to n - 1.
static void add_topic(struct request *r, const struct topic *t, const int32_t *requested, int32_t n,
                      struct describe_log_dirs_response_result *result)
{
    struct describe_log_dirs_response_topic *out = &result->topics.items[result->topics.n];

    if (!permission_shows(r, ACL_TOPIC, bytes_str(t->name)))
        return;
    out->name = arena_copy(&r->arena, bytes_str(t->name));
    out->partitions.items = WIRE_NEW(&r->arena, describe_log_dirs_response_partition, (size_t)n);
    for (int32_t i = 0; i < n && out->partitions.n < t->n_partitions; i++) {
        int32_t index = requested != NULL ? requested[i] : i;

        if (index >= 0 && index < t->n_partitions)
            out->partitions.items[out->partitions.n++].partition_index = index;
    }
    result->topics.n += out->partitions.n > 0;
}

void api_describe_log_dirs(struct request *r)
{
    const struct describe_log_dirs_request *q = r->body;
    struct describe_log_dirs_response *res = WIRE_NEW(&r->arena, describe_log_dirs_response, 1);
    struct describe_log_dirs_response_result *out =
        WIRE_NEW(&r->arena, describe_log_dirs_response_result, 1);
    size_t n;
    struct topic **all = metadata_topics(&r->broker->metadata, &n);

    out->topics.items = WIRE_NEW(&r->arena, describe_log_dirs_response_topic,
                                 q->topics.n < 0 ? n : (size_t)q->topics.n);
    for (size_t i = 0; q->topics.n < 0 && i < n; i++)
        add_topic(r, all[i], NULL, all[i]->n_partitions, out);
    for (int32_t i = 0; i < q->topics.n; i++) {
        const struct describe_log_dirs_request_topic *in = &q->topics.items[i];
        const struct topic *t = metadata_topic(&r->broker->metadata, in->topic);

        if (t != NULL)
            add_topic(r, t, in->partitions.items, in->partitions.n, out);
    }
    heap_free(all);
    res->results.n = 1;
    res->results.items = out;
    r->op = res;
    request_offload(r, measure, request_reply_op);
}
