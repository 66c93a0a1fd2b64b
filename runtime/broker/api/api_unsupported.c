// SPDX-License-Identifier: Apache-2.0
//
// APIs that are advertised only to return an error; without them, clients guess or hang. Kafka
// responds the same way when the feature is disabled, and clients then exit with a clear message.
// SASL requests get here only on a listener without authentication; login.c takes the others.
#include "runtime/broker/api/api_handlers.h"

void api_sasl_handshake(struct request *r)
{
    struct sasl_handshake_response *res = WIRE_NEW(&r->arena, sasl_handshake_response, 1);

    res->error_code = KAFKA_ILLEGAL_SASL_STATE; // the response lists no SASL mechanisms
    request_reply(r, res);
}

void api_sasl_authenticate(struct request *r)
{
    struct sasl_authenticate_response *res = WIRE_NEW(&r->arena, sasl_authenticate_response, 1);

    res->error_code = KAFKA_ILLEGAL_SASL_STATE;
    res->error_message = bytes_str("this server has no authentication: connect without SASL");
    request_reply(r, res);
}
