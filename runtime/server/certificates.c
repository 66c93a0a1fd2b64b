// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/certificates.h"

#include "runtime/base/host_port_address.h"
#include "runtime/io/tls.h"
#include "runtime/peer/peer_port.h"
#include "runtime/server/peers.h"

// Loads the certificates of one protocol. Only Kafka tells its clients the address that it is bound
// to; an HTTP listener may be reached by any name.
static int open_list(struct server_config *c, struct listener_list *list, const char *protocol,
                     struct err *e)
{
    for (struct listener_config *l = list->at; l < list->at + list->n; l++) {
        if (l->tls_files == NULL)
            continue;
        if (c->certificates == NULL)
            c->certificates = tls_identities_new();

        int rc = tls_identity_open(c->certificates, l->tls_files, &l->tls, e);
        if (rc < 0)
            return err_wrap(e, rc, "the %s listener %s", protocol,
                            address_text(l->host, l->port).text);
        if (l->advertised_host != NULL)
            tls_identity_advertise(l->tls, l->advertised_host);
        else if (list == &c->kafka && !address_is_wildcard(l->host))
            tls_identity_advertise(l->tls, l->host);
    }
    return 0;
}

int certificates_open(struct server_config *c, struct err *e)
{
    c->certificates = NULL;
    int rc = open_list(c, &c->kafka, "Kafka", e);

    if (rc == 0)
        rc = open_list(c, &c->http, "HTTP", e);
    return rc < 0 ? rc : open_list(c, &c->registry.listeners, "registry", e);
}

void certificates_reload(struct server *s)
{
    tls_identities_reload(server_settings(s)->certificates);
    peer_port_reload(server_peer_port(s));
}
