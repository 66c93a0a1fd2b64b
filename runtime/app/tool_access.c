// SPDX-License-Identifier: Apache-2.0
#include "runtime/app/tool_access.h"

int tool_access(const struct args *a, struct arena *arena, struct kafka_access *out, struct err *e)
{
    *out = (struct kafka_access){.brokers = "127.0.0.1:9092"};
    return client_options(a, "--brokers", arena, out, e);
}
