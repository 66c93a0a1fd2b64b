// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/registry/leader_catalog.h"

#include <pthread.h>

#include "runtime/base/heap.h"
#include "runtime/http/forwarding.h"
#include "runtime/registry/remote_catalog.h"
#include "runtime/server/failover/partition_state_log.h"

enum { REQUEST_MS = 2000 };

struct leader_catalog {
    struct catalog base;
    struct catalog *own, *leaders;
    struct remote *remote;
    struct partition_logs *leadership;
    pthread_mutex_t lock;   // guards `port`, and is held during a request
    struct peer_port *port; // NULL once it is stopped
};

static struct leader_catalog *own_of(struct catalog *c)
{
    return container_of(c, struct leader_catalog, base);
}

static int send_to_leader(void *arg, const struct remote_request *q, int *status, struct buf *body,
                          struct err *e)
{
    struct leader_catalog *c = arg;
    struct leadership is = partition_logs_leadership(c->leadership);
    struct buf headers = BUF_EMPTY;
    struct err why = {.code = LEAT_ECONNECT, .text = "no other node leads"};

    peer_header_add(&headers, FORWARD_REGISTRY_HEADER, "true");
    struct peer_request request = {.address = is.other,
                                   .verb = q->method,
                                   .target = q->path,
                                   .headers = buf_bytes(&headers),
                                   .body = q->body,
                                   .timeout_ms = REQUEST_MS};
    pthread_mutex_lock(&c->lock);
    if (c->port != NULL && is.other[0] != 0) {
        why.code = peer_call_wait(c->port, &request, status, body, &why);
    }
    pthread_mutex_unlock(&c->lock);
    buf_deinit(&headers);
    return why.code == 0
               ? 0
               : err_set(e, LEAT_ECONNECT, "cannot reach the leader's registry: %s", why.text);
}

static int by_subject(struct catalog *base, const char *subject, int32_t version, struct arena *a,
                      struct catalog_entry *out, struct err *e)
{
    struct leader_catalog *c = own_of(base);
    struct leadership is = partition_logs_leadership(c->leadership);
    struct catalog *from = is.other[0] != 0 ? c->leaders : c->own;

    remote_catalog_set_server(c->leaders, bytes_hash(bytes_str(is.other), 0));
    return from->ops->by_subject(from, subject, version, a, out, e);
}

static int by_id(struct catalog *base, struct bytes context, int32_t id, struct arena *a,
                 struct catalog_entry *out, struct err *e)
{
    return own_of(base)->own->ops->by_id(own_of(base)->own, context, id, a, out, e);
}

static int id_of(struct catalog *base, struct bytes context, struct uuid guid, int32_t *id,
                 struct err *e)
{
    return own_of(base)->own->ops->id_of(own_of(base)->own, context, guid, id, e);
}

static int register_schema(struct catalog *base, const char *subject, const struct schema_text *t,
                           int32_t *id, struct err *e)
{
    return own_of(base)->own->ops->register_schema(own_of(base)->own, subject, t, id, e);
}

struct catalog *leader_catalog_new(struct catalog *own, struct partition_logs *leadership,
                                   struct peer_port *port)
{
    static const struct catalog_ops ops = {.by_id = by_id,
                                           .id_of = id_of,
                                           .by_subject = by_subject,
                                           .register_schema = register_schema};
    struct leader_catalog *c = heap_alloc(sizeof *c);

    *c = (struct leader_catalog){
        .base.ops = &ops, .own = own, .leadership = leadership, .port = port};
    pthread_mutex_init(&c->lock, NULL);
    c->remote = remote_open_with("the leader", send_to_leader, c);
    c->leaders = remote_catalog_new(c->remote, REMOTE_IN_BACKGROUND, clock_system());
    return &c->base;
}

void leader_catalog_stop(struct catalog *c)
{
    if (c != NULL) {
        pthread_mutex_lock(&own_of(c)->lock);
        own_of(c)->port = NULL;
        pthread_mutex_unlock(&own_of(c)->lock);
    }
}

void leader_catalog_free(struct catalog *c)
{
    if (c != NULL) {
        remote_catalog_free(own_of(c)->leaders);
        remote_close(own_of(c)->remote);
        pthread_mutex_destroy(&own_of(c)->lock);
        heap_free(own_of(c));
    }
}
