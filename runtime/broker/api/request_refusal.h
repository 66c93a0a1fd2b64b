// SPDX-License-Identifier: Apache-2.0
//
// Error responses that refuse a whole request, in the form that Kafka's clients expect of each API.
#ifndef LEAT_BROKER_API_REQUEST_REFUSAL_H
#define LEAT_BROKER_API_REQUEST_REFUSAL_H

#include "runtime/broker/session.h"

// Ends the request with `error`. The response carries `message` if it has a field for one, and
// the message is not NULL.
void request_refuse(struct request *r, int16_t error, const char *message);

#endif
