// SPDX-License-Identifier: Apache-2.0
#include "runtime/cluster/raft_messages.h"

#include "runtime/base/endian.h"
#include "runtime/base/formats.h"

#define MEMBERS_FORMAT VERSION_OF(RAFT_MEMBERS)
enum {
    MEMBER_BYTES = 7, // without the address
    HEADER_BYTES = 34,
    ENTRY_HEADER_BYTES = 9,
};

enum { HAS_ENTRY = 1, PRE_VOTE = 2, GRANTED = 4, DISRUPTS = 8, FLAGS_KNOWN = 15 };

#define TERM_MAX INT32_MAX // a term is a leader epoch of Kafka's protocol
#define INDEX_MAX (INT64_MAX / 2)

// Takes `n` bytes from the front of `rest`. Returns NULL if it has fewer.
static const uint8_t *take(struct bytes *rest, size_t n)
{
    const uint8_t *front = rest->p;

    if (n > rest->n || front == NULL)
        return NULL;
    *rest = bytes_of(front + n, rest->n - n);
    return front;
}

// --- configurations ---

int raft_members_find(const struct raft_members *m, int32_t node)
{
    for (int i = 0; i < m->n; i++)
        if (m->at[i].node == node)
            return i;
    return -1;
}

int raft_members_count_voters(const struct raft_members *m)
{
    int n = 0;

    for (int i = 0; i < m->n; i++)
        n += m->at[i].is_voter;
    return n;
}

void raft_members_encode(const struct raft_members *m, struct buf *out)
{
    buf_append_byte(out, MEMBERS_FORMAT);
    buf_append_byte(out, (uint8_t)m->n);
    for (int i = 0; i < m->n; i++) {
        buf_append_be32(out, (uint32_t)m->at[i].node);
        buf_append_byte(out, m->at[i].is_voter);
        buf_append_be16(out, (uint16_t)strlen(m->at[i].address));
        buf_append_str(out, m->at[i].address);
    }
}

static bool take_member(struct bytes *rest, struct raft_member *out)
{
    const uint8_t *fixed = take(rest, MEMBER_BYTES);

    if (fixed == NULL || fixed[4] > 1)
        return false;

    size_t length = load_be16(fixed + 5);
    const uint8_t *address = take(rest, length);
    if (address == NULL || length >= sizeof out->address || memchr(address, 0, length) != NULL)
        return false;
    *out = (struct raft_member){.node = (int32_t)load_be32(fixed), .is_voter = fixed[4] == 1};
    memcpy(out->address, address, length);
    return out->node > 0;
}

int raft_members_decode(struct bytes in, struct raft_members *out)
{
    const uint8_t *head = take(&in, 2);

    if (head == NULL || head[0] != MEMBERS_FORMAT || head[1] > RAFT_MEMBERS_MAX)
        return LEAT_EPROTO;
    for (out->n = 0; out->n < head[1]; out->n++)
        if (!take_member(&in, &out->at[out->n]) ||
            raft_members_find(out, out->at[out->n].node) >= 0)
            return LEAT_EPROTO;
    return in.n == 0 && raft_members_count_voters(out) > 0 ? 0 : LEAT_EPROTO;
}

// --- messages ---

void raft_packet_encode(const struct raft_packet *p, struct buf *out)
{
    buf_append_byte(out, (uint8_t)p->type);
    buf_append_byte(out,
                    (uint8_t)((p->has_entry ? HAS_ENTRY : 0) | (p->is_pre_vote ? PRE_VOTE : 0) |
                              (p->is_granted ? GRANTED : 0) | (p->disrupts ? DISRUPTS : 0)));
    buf_append_be64(out, (uint64_t)p->term);
    buf_append_be64(out, (uint64_t)p->index);
    buf_append_be64(out, (uint64_t)p->log_term);
    buf_append_be64(out, (uint64_t)p->extra);
    if (p->has_entry) {
        buf_append_be64(out, (uint64_t)p->entry.term);
        buf_append_byte(out, (uint8_t)p->entry.type);
        buf_append_bytes(out, p->entry.data);
    } else if (p->type == RAFT_PACKET_SNAPSHOT) {
        size_t start = out->n + sizeof(uint32_t);

        buf_append_be32(out, 0);
        raft_members_encode(&p->members, out);
        store_be32(out->p + start - sizeof(uint32_t), (uint32_t)(out->n - start));
        buf_append_bytes(out, p->snapshot);
    }
}

static bool decode_entry(struct bytes rest, struct raft_packet *p)
{
    const uint8_t *head = take(&rest, ENTRY_HEADER_BYTES);

    if (head == NULL || head[8] < RAFT_LOG_COMMAND || head[8] > RAFT_LOG_MEMBERS)
        return false;
    p->entry = (struct raft_log_entry){.index = p->index + 1,
                                       .term = (int64_t)load_be64(head),
                                       .type = (enum raft_log_type)head[8],
                                       .data = rest};
    if (p->entry.term < 1 || p->entry.term < p->log_term || p->entry.term > p->term)
        return false;
    if (p->entry.type == RAFT_LOG_MEMBERS)
        return raft_members_decode(rest, &p->members) == 0;
    return rest.n <= RAFT_COMMAND_BYTES_MAX && (rest.n == 0) == (p->entry.type == RAFT_LOG_BARRIER);
}

static bool decode_snapshot(struct bytes rest, struct raft_packet *p)
{
    const uint8_t *length = take(&rest, sizeof(uint32_t));
    const uint8_t *members = length != NULL ? take(&rest, load_be32(length)) : NULL;

    p->snapshot = rest;
    return members != NULL && p->index >= RAFT_FIRST_INDEX && p->extra >= 1 &&
           p->extra <= p->index &&
           raft_members_decode(bytes_of(members, load_be32(length)), &p->members) == 0;
}

static bool has_valid_numbers(const struct raft_packet *p)
{
    bool names_entry = p->type != RAFT_PACKET_APPENDED && p->type != RAFT_PACKET_VOTED;

    return p->term >= 1 && p->term <= TERM_MAX && p->index >= 0 && p->index <= INDEX_MAX &&
           p->extra >= 0 && p->extra <= INDEX_MAX && p->log_term >= 0 && p->log_term <= p->term &&
           (!names_entry || (p->index == 0) == (p->log_term == 0));
}

int raft_packet_decode(struct bytes in, struct raft_packet *out)
{
    const uint8_t *head = take(&in, HEADER_BYTES);

    if (head == NULL || head[0] < RAFT_PACKET_APPEND || head[0] > RAFT_PACKET_TIMEOUT_NOW ||
        head[1] > FLAGS_KNOWN)
        return LEAT_EPROTO;
    out->type = (enum raft_packet_type)head[0];
    out->has_entry = (head[1] & HAS_ENTRY) != 0;
    out->is_pre_vote = (head[1] & PRE_VOTE) != 0;
    out->is_granted = (head[1] & GRANTED) != 0;
    out->disrupts = (head[1] & DISRUPTS) != 0;
    out->term = (int64_t)load_be64(head + 2);
    out->index = (int64_t)load_be64(head + 10);
    out->log_term = (int64_t)load_be64(head + 18);
    out->extra = (int64_t)load_be64(head + 26);
    if (!has_valid_numbers(out))
        return LEAT_EPROTO;
    if (out->has_entry)
        return out->type == RAFT_PACKET_APPEND && decode_entry(in, out) ? 0 : LEAT_EPROTO;
    if (out->type == RAFT_PACKET_SNAPSHOT)
        return decode_snapshot(in, out) ? 0 : LEAT_EPROTO;
    return in.n == 0 ? 0 : LEAT_EPROTO;
}
