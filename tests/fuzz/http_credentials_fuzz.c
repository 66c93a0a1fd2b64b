// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the Authorization and Cookie headers, through a real HTTP server on loopback. A request
// may succeed only if it contains a whole secret.
//
// The bytes 1 to 8 of the input expand to header names and valid secrets, so that no corpus is
// needed to get near a valid request. Passwords reach only the parser, since checking one is slow.
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "runtime/auth/authorizer.h"
#include "runtime/base/heap.h"
#include "runtime/base/host_port_address.h"
#include "runtime/client/http_get.h"
#include "runtime/http/credential_header.h"
#include "runtime/http/http_internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { INPUT_BYTES_MAX = 4096, TIMEOUT_MS = 20000, PIECES = 8, SECRETS = 3 };

static struct http_server *server;
static const char *pieces[PIECES]; // the first SECRETS are secrets

static void require(bool condition)
{
    if (!condition)
        abort();
}

static void respond(struct http_call *c)
{
    require(caller_has_logged_in(c->caller));
}

static const char *add_token(struct authorizer *authorizer)
{
    static struct buf text;
    struct buf line = BUF_EMPTY;
    struct token t;

    require(token_init(&t, BYTES_LIT("t"), NULL) == 0 &&
            token_add_grant(&t, TOKEN_READ, BYTES_LIT("*"), NULL) == 0 &&
            token_generate(&t, &text, NULL) == 0);
    t.created_ms = 1000;
    token_format(&t, &line);
    require(authorizer_load_tokens(authorizer, buf_bytes(&line), NULL) == 0);
    buf_deinit(&line);
    return buf_cstr(&text);
}

static const char *add_session(void)
{
    const struct http_caller admin = {.server = server, .kind = CALLER_ADMIN};
    int64_t now = http_now_ms(server);

    server->sessions = heap_zalloc(sizeof *server->sessions);
    struct console_session offer = *sessions_offer(server->sessions, &admin, now);
    return sessions_redeem(server->sessions, offer.code, NULL, now)->cookie;
}

static void start(void)
{
    static const struct http_route route = {.verb = "GET",
                                            .path = "/",
                                            .name = "",
                                            .summary = "",
                                            .scope = SCOPE_READ,
                                            .permission = PERMIT_FILTERED,
                                            .handle = respond};
    static const struct http_route *const routes[] = {&route, NULL};
    static const struct listener_list listeners = {{{.host = "127.0.0.1", .methods = AUTH_PLAIN}},
                                                   1};
    static char admin_token[SECRET_SIZE];
    struct authorizer *authorizer = authorizer_new();

    secret_generate(admin_token);
    server = http_new(&(struct http_config){
        .listeners = &listeners, .token = admin_token, .routes = routes, .authorizer = authorizer});
    pieces[0] = admin_token;
    pieces[1] = add_token(authorizer);
    pieces[2] = add_session();
    require(http_start(server, NULL) == 0);
    pieces[3] = "\r\nAuthorization: ";
    pieces[4] = "Bearer ";
    pieces[5] = "Basic ";
    pieces[6] = "\r\nCookie: ";
    pieces[7] = heap_printf("leat_session_%d=", http_port(server));
}

static void parse(const char *header)
{
    struct credential_header h;

    credential_header_parse(header, &h);
    require(h.user.n + h.secret.n <= strlen(header));
    if (h.scheme == CREDENTIAL_BEARER || h.scheme == CREDENTIAL_BASIC)
        require(h.secret.p[h.secret.n] == 0);
    credential_header_wipe(&h);
}

// Sends the headers, and returns whether the response is 200.
static bool is_accepted(struct bytes headers)
{
    struct address at = address_text("127.0.0.1", http_port(server));
    struct buf request = BUF_EMPTY;
    char status[12] = "";
    int fd;

    buf_append_str(&request, "GET / HTTP/1.0\r\nAccept: */*");
    buf_append_bytes(&request, headers);
    buf_append_str(&request, "\r\n\r\n");
    require(tcp_connect(at.text, "", "", TIMEOUT_MS, &fd, NULL) == 0);
    bool accepted =
        tcp_send(fd, buf_bytes(&request)) == 0 &&
        TEMP_FAILURE_RETRY(recv(fd, status, sizeof status, MSG_WAITALL)) == sizeof status &&
        memcmp(status + 9, "200", 3) == 0;

    // A reset leaves no socket in TIME_WAIT, of which a campaign would run out.
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    close(fd);
    buf_deinit(&request);
    return accepted;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf headers = BUF_EMPTY;
    bool has_secret = false;

    if (server == NULL)
        start();
    // Only the pieces end lines, so that no other header makes the server wait for a body.
    for (size_t i = 0; i < size && i < INPUT_BYTES_MAX; i++)
        if (data[i] >= 1 && data[i] <= PIECES)
            buf_append_str(&headers, pieces[data[i] - 1]);
        else if (data[i] != '\r' && data[i] != '\n')
            buf_append_byte(&headers, data[i]);
    for (int i = 0; i < SECRETS; i++)
        has_secret |= headers.n > 0 && memmem(headers.p, headers.n, pieces[i], strlen(pieces[i]));
    parse(buf_cstr(&headers));
    require(!is_accepted(buf_bytes(&headers)) || has_secret);
    buf_deinit(&headers);
    return 0;
}
