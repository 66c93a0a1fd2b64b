// SPDX-License-Identifier: Apache-2.0
//
// Channels between two peer ports on loopback. Both endpoints live on one loop, which the test
// turns.
#include <poll.h>
#include <stdio.h>

#include "runtime/base/clock.h"
#include "runtime/base/endian.h"
#include "runtime/base/tmpdir.h"
#include "runtime/peer/peer_channel.h"
#include "runtime/peer/peer_secret.h"
#include "tests/support/unit.h"

enum { FRAME_BYTES = 256 * 1024, FRAMES = 64, PATIENCE_MS = 60 * 1000 };

struct side {
    struct peer_port *port;
    struct peer_channels *channels;
    struct peer_channel *open;
    uint32_t n_frames;
    int n_rooms;
    struct err closed;
};

static struct side dialer, listener;
static struct loop *loop;
static struct arena arena;
static const char *dir;

#define TURN_UNTIL(condition)                                                                      \
    for (int64_t end = clock_mono_ms(clock_system()) + PATIENCE_MS; !(condition);) {               \
        assert_true(clock_mono_ms(clock_system()) < end);                                          \
        loop_turn(loop);                                                                           \
        (void)poll(NULL, 0, 1);                                                                    \
    }

static void on_opened(void *arg, struct peer_channel *c)
{
    ((struct side *)arg)->open = c;
}

static int on_frame(void *arg, struct peer_channel *c, struct frame *f)
{
    (void)c;
    assert_int_equal(load_be32(f->bytes), ((struct side *)arg)->n_frames++);
    frame_free(f);
    return 0;
}

static void on_room(void *arg, struct peer_channel *c)
{
    (void)c;
    ((struct side *)arg)->n_rooms++;
}

static void on_closed(void *arg, struct peer_channel *c, const struct err *why)
{
    struct side *s = arg;

    (void)c;
    s->open = NULL;
    s->closed = *why;
}

static void open_side(struct side *s, const char *secret)
{
    static const struct peer_channel_hooks hooks = {on_opened, on_frame, on_room, on_closed};
    struct peer_config port = {.host = "127.0.0.1", .port_given = true};

    if (secret != NULL) {
        port.secret_file = arena_printf(&arena, "%s/%s", dir, secret);

        int rc = peer_secret_create(port.secret_file, NULL);
        assert_true(rc == 0 || rc == LEAT_EEXISTS);
    }
    assert_int_equal(peer_port_open(&s->port, &port, NULL, NULL, NULL), 0);
    s->channels = peer_channels_open(s->port, loop,
                                     &(struct peer_channel_config){.service = PEER_SERVICE_RECORDS,
                                                                   .frame_max = FRAME_BYTES,
                                                                   .received_max = 8 << 20,
                                                                   .unsent_max = FRAME_BYTES,
                                                                   .open_ms = PATIENCE_MS,
                                                                   .hooks = &hooks,
                                                                   .arg = s});
}

static void close_side(struct side *s)
{
    peer_channels_close(s->channels);
    peer_port_close(s->port);
    *s = (struct side){0};
}

// Dials, and returns 0 once both sides are open, or the reason for the failure.
static int dial(const char *address)
{
    err_clear(&dialer.closed);
    (void)peer_channel_dial(dialer.channels, address, NULL);
    TURN_UNTIL((dialer.open != NULL && listener.open != NULL) || dialer.closed.code != 0)
    return dialer.closed.code;
}

static void send_frame(const struct side *s, uint32_t number, uint32_t size)
{
    struct buf b = BUF_EMPTY;

    buf_append_be32(&b, size);
    buf_reserve(&b, size);
    memset(b.p + b.n, 0, size);
    store_be32(b.p + b.n, number);
    b.n += size;
    peer_channel_send(s->open, &b);
}

static void exchange(const char *secret)
{
    open_side(&dialer, secret);
    open_side(&listener, secret);
    assert_int_equal(dial(peer_port_address(listener.port)), 0);

    // The dialer's queue is full, and it still reads.
    peer_channel_pause(listener.open);
    for (uint32_t i = 0; i < FRAMES; i++)
        send_frame(&dialer, i, FRAME_BYTES);
    send_frame(&listener, 0, 4);
    TURN_UNTIL(dialer.n_frames == 1)
    assert_false(peer_channel_has_room(dialer.open));
    assert_int_equal(listener.n_frames, 0);
    peer_channel_resume(listener.open);
    TURN_UNTIL(listener.n_frames == FRAMES && dialer.n_rooms == 1)
    assert_true(peer_channel_has_room(dialer.open));

    send_frame(&dialer, FRAMES, FRAME_BYTES + 1);
    TURN_UNTIL(dialer.closed.code == LEAT_ECLOSED && listener.closed.code == LEAT_ECLOSED)
    assert_int_equal(listener.n_frames, FRAMES);
}

static void frames_arrive_in_order_with_backpressure(void **state)
{
    (void)state;
    exchange(NULL);
}

static void the_tls_session_moves_to_the_services_loop(void **state)
{
    (void)state;
    exchange("secret");
}

static void a_failure_names_its_reason(void **state)
{
    (void)state;
    open_side(&dialer, "one");
    open_side(&listener, "another");
    assert_true(dial(peer_port_address(listener.port)) < 0);
    assert_null(listener.open);
    close_side(&listener);

    open_side(&listener, "one");
    peer_channels_close(listener.channels);
    listener.channels = NULL;

    const char *address = arena_printf(&arena, "%s", peer_port_address(listener.port));
    assert_int_equal(dial(address), LEAT_EFENCED);
    assert_non_null(strstr(dialer.closed.text, "not in a cluster"));
    close_side(&listener);
    assert_int_equal(dial(address), LEAT_ENOTFOUND);
    assert_int_equal(dial("no port"), LEAT_ECONNECT);
}

static void a_host_name_is_resolved(void **state)
{
    (void)state;
    open_side(&dialer, NULL);
    open_side(&listener, NULL);

    const char *address =
        arena_printf(&arena, "localhost%s", strchr(peer_port_address(listener.port), ':'));
    assert_int_equal(dial(address), 0);
    peer_channel_close(dialer.open);
    TURN_UNTIL(listener.closed.code == LEAT_ECLOSED)
    assert_int_equal(dialer.closed.code, 0);
    (void)peer_channel_dial(dialer.channels, address, NULL); // it is still resolving at the end
    loop_turn(loop);
}

static int setup(void **state)
{
    (void)state;
    arena_init(&arena);
    loop = loop_new(NULL);
    return tmpdir_create(&arena, &dir, NULL);
}

static int teardown(void **state)
{
    (void)state;
    close_side(&dialer);
    close_side(&listener);
    loop_free(loop);
    tmpdir_remove(dir);
    arena_deinit(&arena);
    return 0;
}

int suite_peer_channel(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(frames_arrive_in_order_with_backpressure),
        TEST(the_tls_session_moves_to_the_services_loop),
        TEST(a_failure_names_its_reason),
        TEST(a_host_name_is_resolved),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
