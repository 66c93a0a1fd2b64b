// SPDX-License-Identifier: Apache-2.0
//
// The format of a command in JOB.commands, and its result. No I/O. A record's value is JSON:
//
//   {"command": "resolve", "id": "i7", "params": {}, "version": 3, "key": "9f2c", "user": "ann"}
//
// Only `command` is required. Without `id`, the entity's id is `params.id` or else the record's
// key; a command that creates its entity gets a generated id if it has none of them. `version` is
// the expected version, or "*" for any existing entity. `key` is the idempotency key.
#ifndef LEAT_PLAN_COMMAND_RECORD_H
#define LEAT_PLAN_COMMAND_RECORD_H

#include "runtime/plan/entities/plan_entities.h"

enum {
    // Limit COMMAND_BYTES_MAX (Entities, bytes): A command, and also its events together with their
    // header `leat.types`. A larger request gets status 413.
    COMMAND_BYTES_MAX = 1024 * 1024,
    // Limit COMMAND_EVENTS_MAX (Entities, count): Events of one command.
    COMMAND_EVENTS_MAX = 100,
    // Limit COMMAND_KEY_BYTES_MAX (Entities, bytes): The idempotency key of a command.
    COMMAND_KEY_BYTES_MAX = 255,
    // Limit COMMAND_ID_BYTES_MAX (Entities, bytes): The id of an entity.
    COMMAND_ID_BYTES_MAX = 1024,
};

// The header of a request: a command whose caller is given its result. The value is the name of the
// topic, so that a job which forwards the record to another topic does not pass the mark on.
#define COMMAND_HEADER_REQUEST "leat.request"

enum { COMMAND_VERSION_NONE = -1, COMMAND_VERSION_ANY = -2 };

struct entity_command {
    const struct plan_command *declared;
    struct bytes id;     // BYTES_NULL: the job generates one
    struct value params; // an object, or MISSING
    int64_t version;     // the expected version, or one of COMMAND_VERSION_*
    struct bytes key;    // the idempotency key; BYTES_NULL: every record is a new command
    struct bytes user;   // the caller, to whom the key belongs; may be BYTES_NULL
};

// Validates the id, the key and the parameters, and normalizes the parameters. It moves `params.id`
// to `id`, and leaves it in `params` only if the command declares it. Fails with LEAT_ESCHEMA or
// LEAT_ENUMBER and a message for the caller.
int command_validate(struct entity_command *c, struct arena *a, struct err *e) LEAT_CHECKED;
// Hashes the name, id, parameters and expected version of a checked command. The order of fields
// does not matter. A command has the same fingerprint after command_write and command_read.
int64_t command_fingerprint(const struct entity_command *c, struct arena *a);
// Tests whether a result is that of another command. An erasure leaves the stored fingerprint -1,
// which matches any command.
static inline bool command_differs(int64_t stored, int64_t fingerprint)
{
    return stored >= 0 && stored != fingerprint;
}
// Appends the record's value for a checked command; the record's key should be c->id. Fails with
// LEAT_ETOOBIG above COMMAND_BYTES_MAX.
int command_write(const struct entity_command *c, struct buf *out, struct err *e) LEAT_CHECKED;
// Reads and checks the decoded value and the key of a record. Fails like command_validate.
int command_read(const struct plan_commands *all, const struct value *value, struct bytes key,
                 struct arena *a, struct entity_command *out, struct err *e) LEAT_CHECKED;

// Tests whether the value of a command's record has this user and this idempotency key.
bool command_has_key(struct bytes value, struct bytes user, struct bytes key, struct arena *a);

// The statuses of results are those of HTTP.
enum command_status {
    COMMAND_PENDING = 202, // there is no result yet, or no longer
    COMMAND_ACCEPTED = 200,
    COMMAND_NO_ENTITY = 404,     // the code is "not_found"
    COMMAND_REJECTED = 409,      // the code is the job's, "exists" or "not_unique"
    COMMAND_WRONG_VERSION = 412, // the code is "wrong_version"
    COMMAND_KEY_REUSED = 422,    // the code is "key_reused"
    COMMAND_FAILED = 500,        // the command is parked; the code is the class of its error
};

struct command_result {
    enum command_status status;
    struct bytes code, detail; // BYTES_NULL if there is none
    struct bytes id;
    int64_t version;     // the entity's version after the command
    struct bytes events; // a JSON array of {entity, id, version, type, data}
    int64_t sequence;    // the sequence number after the job's last event so far
    int64_t fingerprint;
    int64_t parked; // with COMMAND_FAILED, the id of the parked record
};

// What identifies a command's result.
struct command_lookup {
    struct bytes user, key;
    bool finds_waiting;   // whether COMMAND_PENDING gets `parked` for a command that waits there
    bool only_own;        // whether the command at `offset` must have this user and key too
    bool has_fingerprint; // whether a result with another fingerprint is COMMAND_KEY_REUSED
    int64_t fingerprint;
    int64_t offset; // the command's offset, by which a parked command is found; -1: not known
    int64_t now;    // the wall clock, since an expired result does not count
};

// How far a job's events are durable in their topic. All zero until the job has looked.
struct event_progress {
    bool known;
    int64_t sequence; // the sequence number after the last durable event
    int64_t end;      // the topic's offset after that event
};

// Tests whether the result's events, and all earlier ones, are durable. *offset is then that of its
// last event or a later one, or -1 if the topic is empty.
static inline bool command_result_is_durable(const struct command_result *r,
                                             const struct event_progress *p, int64_t *offset)
{
    *offset = p->end - (p->sequence - r->sequence) - 1;
    return p->known && p->sequence >= r->sequence;
}

#endif
