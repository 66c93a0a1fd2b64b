// SPDX-License-Identifier: Apache-2.0
//
// Early returns for commands and routes, by the compiler's `cleanup` attribute:
//
//     SCOPED(api_client_close) struct api_client q = {0};
//     SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
//
//     TRY(api_client_open(&q, a, e));
//     TRY(write_body(a, &body, e));
//     return api_client_request(&q, path, buf_bytes(&body), e);
//
// A hidden return would leave a mutex locked, a goto can skip an initializer, and the longjmp of a
// Lua error skips the cleanup. So tests/tools/tidy allows the macros only in runtime/cli and
// runtime/api, and not in a function that takes a mutex or has a goto.
#ifndef LEAT_BASE_EARLY_RETURN_H
#define LEAT_BASE_EARLY_RETURN_H

// Returns the result of a call from the enclosing function, unless it is 0.
#define TRY(...)                                                                                   \
    do {                                                                                           \
        int try_result = (__VA_ARGS__);                                                            \
        if (try_result != 0)                                                                       \
            return try_result;                                                                     \
    } while (0)

// Calls `deinit` with the address of a local variable at the end of its scope, after the value of a
// return statement is computed. The variable needs an initializer that `deinit` accepts.
#define SCOPED(deinit) __attribute__((cleanup(deinit)))

#endif
