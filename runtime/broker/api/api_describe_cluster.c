// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/api/api_handlers.h"

#define BROKERS 1
#define CONTROLLERS 2

void api_describe_cluster(struct request *r)
{
    const struct describe_cluster_request *q = r->body;
    struct describe_cluster_response *res = WIRE_NEW(&r->arena, describe_cluster_response, 1);

    res->cluster_id = bytes_str(r->broker->metadata.cluster_id);
    if (r->q.version >= 1 && q->endpoint_type != BROKERS) {
        res->error_code = q->endpoint_type == CONTROLLERS ? KAFKA_MISMATCHED_ENDPOINT_TYPE
                                                          : KAFKA_UNSUPPORTED_ENDPOINT_TYPE;
        res->error_message = bytes_str("this server has broker endpoints only");
    } else {
        res->controller_id = r->broker->leader;
        if (q->include_cluster_authorized_operations)
            res->cluster_authorized_operations =
                permission_operations(r, ACL_CLUSTER, CLUSTER_RESOURCE);
        API_ARRAY(r, res->brokers, describe_cluster_response_broker, 1);
        res->brokers.items[0].broker_id = r->broker->config.node_id;
        res->brokers.items[0].host = api_host(r);
        res->brokers.items[0].port = api_port(r);
    }
    request_reply(r, res);
}
