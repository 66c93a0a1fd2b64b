// SPDX-License-Identifier: Apache-2.0
//
// The thread that fetches the keys of `auth.jwt`, from a URL or a file, whenever the verifier of
// end users asks for them (auth/jwt_verifier.h).
#ifndef LEAT_SERVER_ACCESS_KEY_FETCHER_H
#define LEAT_SERVER_ACCESS_KEY_FETCHER_H

#include "runtime/base/err.h"
#include "runtime/base/listener_config.h"
#include "runtime/base/thread.h"

struct key_fetcher {
    const struct jwt_settings *settings;
    struct jwt_verifier *verifier; // NULL without `auth.jwt`
    struct thread thread;
};

// Creates the verifier if the settings have an issuer. The settings must outlive the fetcher.
void key_fetcher_init(struct key_fetcher *f, const struct jwt_settings *settings);
// Starts fetching. Fails if a key file is unusable, but does not wait for a URL.
int key_fetcher_start(struct key_fetcher *f, struct err *e) LEAT_CHECKED;
// Ends the thread, and frees the verifier.
void key_fetcher_deinit(struct key_fetcher *f);

#endif
