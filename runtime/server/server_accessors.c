// SPDX-License-Identifier: Apache-2.0
//
// The functions of server.h through which routes and parts read a running server.
#include "runtime/cluster/cluster.h"
#include "runtime/server/registry/embedded_schema_registry.h"
#include "runtime/server/server.h"
#include "runtime/server/server_internal.h"

int server_failure(struct server *s, struct err *e)
{
    return s->backend->cluster != NULL ? cluster_failure(s->backend->cluster, e) : 0;
}

int server_http_port(const struct server *s)
{
    return http_port(s->http);
}

struct backend *server_home(struct server *s)
{
    return s->backend;
}

size_t server_jobs(const struct server *s, struct hosted_job ***jobs)
{
    *jobs = s->jobs;
    return s->n_jobs - s->n_hidden;
}

const struct server_config *server_settings(const struct server *s)
{
    return &s->config;
}

struct jwt_verifier *server_jwt_verifier(struct server *s)
{
    return s->jwt_keys.verifier;
}

struct http_server *server_http(struct server *s)
{
    return s->http;
}

int64_t server_uptime_ms(const struct server *s)
{
    return clock_mono_ms(clock_system()) - s->started_ms;
}

struct catalog *server_catalog(struct server *s)
{
    return s->config.script.catalog;
}

struct registry *server_registry(struct server *s)
{
    return s->registry->registry;
}

struct remote *server_remote(struct server *s)
{
    return s->remote_registry.for_routes;
}

const char *server_registry_address(struct server *s)
{
    return s->registry->listening;
}

size_t server_jobs_lock(struct server *s, struct hosted_job ***jobs)
{
    pthread_rwlock_rdlock(&s->lock);
    return server_jobs(s, jobs);
}

void server_jobs_unlock(struct server *s)
{
    pthread_rwlock_unlock(&s->lock);
}
