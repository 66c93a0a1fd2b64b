// SPDX-License-Identifier: Apache-2.0
#include "runtime/client/kafka_wire_client.h"

#include "runtime/base/endian.h"

#define WAIT_MS 30000
#define RESPONSE_BYTES_MAX (256 * 1024 * 1024)

int wire_client_open(struct wire_client *c, const char *address, struct err *e)
{
    *c = (struct wire_client){.stream.fd = -1};
    arena_init(&c->arena);
    c->address = arena_printf(&c->arena, "%.*s", (int)strcspn(address, ","), address);
    return tcp_connect(c->address, "--brokers", "", WAIT_MS, &c->stream.fd, e);
}

void wire_client_close(struct wire_client *c)
{
    tcp_stream_close(&c->stream);
    arena_deinit(&c->arena);
}

static bool receive_exactly(struct wire_client *c, uint8_t *p, size_t n)
{
    for (size_t got = 0; got < n;) {
        ssize_t more = tcp_stream_receive(&c->stream, p + got, n - got);

        if (more <= 0)
            return false;
        got += (size_t)more;
    }
    return true;
}

// Receives the next frame, without its length prefix. Returns BYTES_NULL on failure.
static struct bytes receive(struct wire_client *c)
{
    uint8_t length[4], *p;

    if (!receive_exactly(c, length, sizeof length))
        return BYTES_NULL;
    size_t n = load_be32(length);
    if (n == 0 || n > RESPONSE_BYTES_MAX)
        return BYTES_NULL;
    p = arena_alloc(&c->arena, n);
    return receive_exactly(c, p, n) ? bytes_of(p, n) : BYTES_NULL;
}

int wire_client_call(struct wire_client *c, int key, int version, const void *request,
                     void *response, struct err *e)
{
    struct wire_request q = {.api = wire_api(key),
                             .key = (int16_t)key,
                             .version = (int16_t)version,
                             .correlation_id = ++c->correlation_id,
                             .client_id = BYTES_LIT("leat")};
    struct bytes frame = BYTES_NULL, body;
    struct buf out = BUF_EMPTY;
    int rc = wire_request_encode(&q, request, &out, e);

    wire_defaults(q.api->response, response);
    if (rc == 0 && tcp_stream_send(&c->stream, buf_bytes(&out)) == 0)
        frame = receive(c);
    buf_deinit(&out);
    if (rc < 0)
        return rc;
    if (bytes_is_null(frame))
        return err_set(e, LEAT_ECONNECT,
                       "%s does not respond to %s; is that a server's Kafka port? If it needs TLS "
                       "or a login, pass --client-file",
                       c->address, q.api->name);
    rc = wire_response_decode(&q, frame, &body, e);
    return rc < 0 ? rc : wire_decode(q.api->response, version, body, &c->arena, response, e);
}
