// SPDX-License-Identifier: Apache-2.0
//
// TLS input from a stranger, through a whole connection. Random bytes hardly get past a handshake,
// so the first byte of the input also selects modes in which a real client sends the messages, and
// the input damages them or follows them. The mode's upper bits choose the version and whether the
// client has a certificate. Nobody may be admitted without a valid certificate, and a closed
// connection must leave nothing behind.
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "runtime/base/endian.h"
#include "tests/support/tls_rig.h"

enum mode { RAW_BYTES, DAMAGED_HANDSHAKE, AFTER_HANDSHAKE, CLIENT_NAME, MODES };
enum { USES_TLS_12 = 0x10, HAS_CERTIFICATE = 0x20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct tls_rig rig;
static struct tls_pair billing;

// A client whose output is damaged. Each edit is a big-endian position and a byte to XOR there.
struct damage {
    struct rig_client client;
    struct bytes edits;
    size_t position;
};

// Takes the next chunk, whose length is in the byte before it.
static struct bytes next_chunk(struct bytes *input)
{
    struct bytes chunk = bytes_of(input->p + 1, MIN((size_t)input->p[0], input->n - 1));

    *input = bytes_of(chunk.p + chunk.n, input->n - 1 - chunk.n);
    return chunk;
}

static void send_raw(struct bytes input)
{
    int fd = rig_connect(&rig), n_opened = rig.n_opened;
    size_t half = input.n / 2;

    if (write(fd, input.p, half) >= 0)
        rig_settle(&rig);
    if (write(fd, input.p + half, input.n - half) >= 0)
        rig_settle(&rig);
    ASSERT(rig.n_opened == n_opened);
    close(fd);
}

static ssize_t push_damaged(gnutls_transport_ptr_t arg, const void *p, size_t n)
{
    struct damage *d = arg;
    struct buf copy = BUF_EMPTY;

    buf_append(&copy, p, n);
    for (size_t i = 0; i + 3 <= d->edits.n; i += 3) {
        size_t at = load_be16(d->edits.p + i) % 2048;

        if (at >= d->position && at < d->position + n)
            copy.p[at - d->position] ^= d->edits.p[i + 2];
    }
    d->position += n;

    ssize_t written = write(d->client.fd, copy.p, n);
    buf_deinit(&copy);
    return written;
}

static ssize_t pull(gnutls_transport_ptr_t arg, void *p, size_t n)
{
    return read(((struct damage *)arg)->client.fd, p, n);
}

static void send_damaged(const char *version, const struct tls_pair *pair, struct bytes edits)
{
    struct damage d = {.edits = edits};
    int n_opened = rig.n_opened;

    rig_client_open(&d.client, &rig, version, pair);
    gnutls_transport_set_ptr(d.client.session, &d);
    gnutls_transport_set_push_function(d.client.session, push_damaged);
    gnutls_transport_set_pull_function(d.client.session, pull);
    if (rig_client_handshake(&d.client) == 0)
        (void)rig_client_echo(&d.client, 100);
    ASSERT(rig.n_opened == n_opened || (pair != NULL && !strcmp(rig.client_name, "CN=billing")));
    rig_client_close(&d.client);
}

// Sends each chunk as a record, or does what the byte before the chunk selects.
static void send_after_handshake(const char *version, struct bytes input)
{
    struct rig_client c;
    bool is_open = true;

    rig_client_open(&c, &rig, version, &billing);
    ASSERT(rig_client_handshake(&c) == 0);
    while (input.n >= 2 && is_open) {
        uint8_t action = input.p[0] % 8;

        input = bytes_of(input.p + 1, input.n - 1);
        struct bytes chunk = next_chunk(&input);
        if (action == 0)
            is_open = write(c.fd, chunk.p, chunk.n) >= 0;
        else if (action == 1)
            (void)gnutls_session_key_update(c.session, chunk.n % 2 == 0 ? 0 : GNUTLS_KU_PEER);
        else if (action == 2)
            (void)gnutls_alert_send(c.session, GNUTLS_AL_WARNING, (unsigned)chunk.n);
        else if (action == 3)
            rig_settle(&rig);
        else
            is_open = rig_client_send(&c, chunk);
    }
    rig_settle(&rig);
    rig_client_close(&c);
}

// Presents a valid certificate with any common name.
static void send_name(const char *version, struct bytes input)
{
    char *name = strndup((const char *)input.p, input.n);
    struct tls_request request = rig_request(&rig, TLS_CLIENT, name);
    struct tls_pair pair = {0};
    int n_opened = rig.n_opened;
    struct rig_client c;

    if (name[0] != 0 && tls_issue(&request, &pair, NULL) == 0) {
        rig_client_open(&c, &rig, version, &pair);
        (void)rig_client_handshake(&c);
        rig_settle(&rig);
        ASSERT(rig.n_opened == n_opened || strncmp(rig.client_name, "CN=", 3) == 0);
        rig_client_close(&c);
    }
    tls_pair_deinit(&pair);
    free(name);
}

static void clean_up(void)
{
    tls_pair_deinit(&billing);
    tls_rig_close(&rig);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    if (rig.net == NULL) {
        tls_rig_open(&rig);
        rig.listener.methods = AUTH_CERT;
        billing = rig_issue(rig_request(&rig, TLS_CLIENT, "billing"));
        ASSERT(atexit(clean_up) == 0);
    }

    const char *version = (data[0] & USES_TLS_12) != 0 ? RIG_TLS_12 : RIG_TLS_13;
    struct bytes input = bytes_of(data + 1, size - 1);
    switch (data[0] % MODES) {
    case RAW_BYTES:
        send_raw(input);
        break;
    case DAMAGED_HANDSHAKE:
        send_damaged(version, (data[0] & HAS_CERTIFICATE) != 0 ? &billing : NULL, input);
        break;
    case AFTER_HANDSHAKE:
        send_after_handshake(version, input);
        break;
    default:
        send_name(version, input);
    }
    rig_hang_up(&rig);
    return 0;
}
