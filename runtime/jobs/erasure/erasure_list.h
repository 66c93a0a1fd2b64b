// SPDX-License-Identifier: Apache-2.0
//
// A job's erasures in a form that can be applied to any of its backups. It has each erasure's id,
// entity and fields, and the redacted events of its command. It selects nothing by offset or
// version, since a restore reuses those.
//
//   {"format":1,"job":"people","cluster":"...","erasures":[
//   {"uid":"...","entity":"person","id":"ann","at":1767225600000,"version":3,"purged":true,
//    "fields":["email"],"events":[{"type":"Forgotten","data":{},"types":{}}]}],"checksum":123}
//
// The checksum is the CRC-32C of all bytes before its comma. An erasure's "applied" and the list's
// "lost" are written only if they are set.
#ifndef LEAT_JOBS_ERASURE_ERASURE_LIST_H
#define LEAT_JOBS_ERASURE_ERASURE_LIST_H

#include "runtime/base/hashmap.h"
#include "runtime/record/value.h"

// The entry of _leat_meta with the list of restored erasures that had nothing to erase. It is
// replicated, and new versions inherit it. If the job's files are lost, the count in
// `applied-erasures.JOB` makes the export warn.
#define APPLIED_ERASURES "applied_erasures"

struct plan;

struct listed_erasure {
    struct bytes uid, entity, id;
    int64_t at;
    int64_t version; // the entity's before the command; only for a warning
    bool is_purged;
    bool is_applied; // a restore found nothing to erase; true only of that directory's history
    struct bytes fields, events; // JSON arrays; the events are redacted when they are written
};

// A zeroed list is empty. The arena owns its strings.
struct erasure_list {
    const char *job, *cluster;
    struct listed_erasure **items;
    size_t n, cap;
    int64_t n_lost; // how many applied erasures were lost with the job's files
    struct hashmap by_uid;
    struct arena arena;
};

void erasure_list_deinit(struct erasure_list *l);
// Adds the strings of `more` to the JSON array *fields, and returns whether it lacked any.
bool erasure_fields_merge(struct bytes *fields, struct bytes more, struct arena *a);
// Adds a copy. Of an erasure that the list has, it adds only the fields, which make it pending.
struct listed_erasure *erasure_list_add(struct erasure_list *l, const struct listed_erasure *x);
// Adds the `personal` fields to each erasure, and returns whether any lacked one.
bool erasure_list_add_declared(struct erasure_list *l, const struct plan *p);
// Both add the erasures of a written list, as pending ones.
int erasure_list_read(struct erasure_list *l, struct bytes text, struct err *e) LEAT_CHECKED;
int erasure_list_load(struct erasure_list *l, const char *path, struct err *e) LEAT_CHECKED;
int erasure_list_write_item(const struct listed_erasure *x, struct buf *out,
                            struct err *e) LEAT_CHECKED;
// Writes into an empty buffer.
int erasure_list_write(const struct erasure_list *l, struct buf *out, struct err *e) LEAT_CHECKED;
// Replaces the file PATH_JOB_ERASURES atomically and durably.
int erasure_list_store(const struct erasure_list *l, const char *data_dir,
                       struct err *e) LEAT_CHECKED;

#endif
