// SPDX-License-Identifier: Apache-2.0
//
// Certificate reload by read-copy-update. A reload reads all files of an identity and compares a
// digest of their contents, so it notices a renamed file, a swapped symbolic link and a copy that
// keeps its modification time alike:
//
//   the files                    credentials        reload_error
//   equal those in use           stay               cleared
//   differ, and are valid        replaced           cleared
//   are unreadable or invalid    stay               set; logged if it is new
#include "runtime/io/tls.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/array.h"
#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/io/crypto.h"
#include "runtime/io/file.h"
#include "runtime/io/tls_credentials.h"

enum { PEM_FILE_BYTES_MAX = 8 * 1024 * 1024 };

struct fingerprint {
    uint8_t cert[CRYPTO_SHA256_BYTES], key[CRYPTO_SHA256_BYTES];
    uint8_t clients[CRYPTO_SHA256_BYTES], revoked[CRYPTO_SHA256_BYTES];
};

struct tls_identity {
    const struct tls_files *files;
    struct fingerprint in_use; // the files of `current`; guarded by the set's lock
    pthread_mutex_t lock;      // guards the fields below, and is never held during I/O
    struct tls_credentials *current;
    bool key_is_public;
    struct err reload_error;
    char **hosts; // the advertised hosts
    size_t n_hosts, hosts_cap;
};

struct tls_identities {
    pthread_mutex_t lock; // guards the list, and serializes reloads
    struct tls_identity **list;
    size_t n, cap;
};

// --- files ---

// Reads the file of one setting, unless `path` is NULL. `mode` may be NULL.
static int read_pem(const char *setting, const char *path, struct buf *out, mode_t *mode,
                    struct err *e)
{
    struct stat is;
    int rc;

    if (path == NULL)
        return 0;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &is) != 0) {
        rc = err_set(e, LEAT_ELOAD, "%s", strerror(errno));
    } else if (!S_ISREG(is.st_mode) || is.st_size > PEM_FILE_BYTES_MAX) {
        rc = err_set(e, LEAT_ELOAD, "it must be a regular file of at most %d MiB",
                     PEM_FILE_BYTES_MAX >> 20);
    } else {
        rc = io_file_read_all(fd, PEM_FILE_BYTES_MAX, out, e);
        if (mode != NULL)
            *mode = is.st_mode;
    }
    if (fd >= 0)
        close(fd);
    if (rc == 0 && out->n == 0)
        rc = err_set(e, LEAT_ELOAD, "the file is empty");
    return rc == 0 ? 0 : err_wrap(e, LEAT_ELOAD, "cannot read %s (tls.%s)", path, setting);
}

static int read_contents(const struct tls_files *files, struct tls_contents *out, mode_t *key_mode,
                         struct err *e)
{
    int rc = read_pem("cert", files->cert, &out->cert, NULL, e);

    if (rc == 0)
        rc = read_pem("key", files->key, &out->key, key_mode, e);
    if (rc == 0 && (*key_mode & S_IWOTH) != 0)
        rc = err_set(e, LEAT_ELOAD, "every user may write the key %s (mode %04o): run chmod 600 %s",
                     files->key, (unsigned)*key_mode & 07777, files->key);
    if (rc == 0)
        rc = read_pem("clients", files->clients, &out->clients, NULL, e);
    if (rc == 0)
        rc = read_pem("revoked", files->revoked, &out->revoked, NULL, e);
    return rc;
}

static void contents_deinit(struct tls_contents *c)
{
    crypto_wipe(c->cert.p, c->cert.n); // one file may hold both the certificate and the key
    crypto_wipe(c->key.p, c->key.n);
    buf_deinit(&c->cert);
    buf_deinit(&c->key);
    buf_deinit(&c->clients);
    buf_deinit(&c->revoked);
}

static struct fingerprint fingerprint_of(const struct tls_contents *c)
{
    struct fingerprint f;

    crypto_digest(CRYPTO_SHA256, buf_bytes(&c->cert), f.cert);
    crypto_digest(CRYPTO_SHA256, buf_bytes(&c->key), f.key);
    crypto_digest(CRYPTO_SHA256, buf_bytes(&c->clients), f.clients);
    crypto_digest(CRYPTO_SHA256, buf_bytes(&c->revoked), f.revoked);
    return f;
}

// --- one identity ---

// Reads the files and uses them. Returns 1 if they had changed, and 0 if not.
static int identity_load(struct tls_identity *id, struct err *e)
{
    struct tls_contents contents = {0};
    struct tls_credentials *fresh = NULL, *old = NULL;
    mode_t key_mode = 0;
    int rc = read_contents(id->files, &contents, &key_mode, e);
    struct fingerprint found = fingerprint_of(&contents);

    if (rc == 0 && memcmp(&found, &id->in_use, sizeof found) != 0)
        rc = tls_credentials_new(&fresh, id->files, &contents, e);
    contents_deinit(&contents);
    if (rc < 0)
        return rc;
    id->in_use = found;
    pthread_mutex_lock(&id->lock);
    id->key_is_public = (key_mode & S_IROTH) != 0;
    if (fresh != NULL) {
        old = id->current;
        id->current = fresh;
    }
    pthread_mutex_unlock(&id->lock);
    tls_credentials_release(old);
    return fresh != NULL;
}

static void identity_reload(struct tls_identity *id)
{
    char until[DATETIME_TEXT_SIZE];
    struct err e = {0};
    int rc = identity_load(id, &e);

    pthread_mutex_lock(&id->lock);
    bool is_new_error = rc < 0 && strcmp(e.text, id->reload_error.text) != 0;
    id->reload_error = e;
    datetime_format(id->current->expires_ms, until);
    pthread_mutex_unlock(&id->lock);
    if (rc > 0)
        trace(TRACE_INFO, "tls", "reloaded %s, which is valid until %.19sZ", id->files->cert,
              until);
    else if (is_new_error)
        warn_server(CODE("certificate-rejected"), "tls",
                    "the previous certificate stays in use: %s", e.text);
}

static void identity_free(struct tls_identity *id)
{
    tls_credentials_release(id->current);
    for (size_t i = 0; i < id->n_hosts; i++)
        heap_free(id->hosts[i]);
    heap_free(id->hosts);
    pthread_mutex_destroy(&id->lock);
    heap_free(id);
}

struct tls_credentials *tls_identity_credentials(struct tls_identity *identity)
{
    pthread_mutex_lock(&identity->lock);
    struct tls_credentials *c = identity->current;
    atomic_fetch_add(&c->n_references, 1);
    pthread_mutex_unlock(&identity->lock);
    return c;
}

void tls_identity_advertise(struct tls_identity *identity, const char *host)
{
    pthread_mutex_lock(&identity->lock);
    ARRAY_PUSH(identity->hosts, identity->n_hosts, identity->hosts_cap, heap_strdup(host));
    pthread_mutex_unlock(&identity->lock);
}

bool tls_identity_covers(struct tls_identity *identity, const char *host)
{
    pthread_mutex_lock(&identity->lock);
    bool covers = gnu.x509_crt_check_hostname(identity->current->chain[0], host) != 0;
    pthread_mutex_unlock(&identity->lock);
    return covers;
}

bool tls_client_is_revoked(const struct tls_client_certificate *certificate)
{
    struct tls_identity *identity = certificate->identity;

    if (identity == NULL || fail_switch("tls_revocation_spares_logins"))
        return false;
    pthread_mutex_lock(&identity->lock);
    bool revoked = tls_credentials_revoke(identity->current, certificate);
    pthread_mutex_unlock(&identity->lock);
    return revoked;
}

static void identity_status(struct tls_identity *id, struct tls_status *out)
{
    pthread_mutex_lock(&id->lock);
    const struct tls_credentials *c = id->current;

    *out = (struct tls_status){.cert = id->files->cert,
                               .key = id->files->key,
                               .expires_ms = c->expires_ms,
                               .loaded_ms = c->loaded_ms,
                               .key_is_public = id->key_is_public,
                               .clients = id->files->clients,
                               .authority_expires_ms = c->authority_expires_ms};
    memcpy(out->authority, c->authority, sizeof out->authority);
    memcpy(out->subject, c->subject, sizeof out->subject);
    memcpy(out->reload_error, id->reload_error.text, sizeof out->reload_error);
    for (size_t i = 0; i < id->n_hosts && out->uncovered_host[0] == 0; i++)
        if (!gnu.x509_crt_check_hostname(c->chain[0], id->hosts[i]))
            snprintf(out->uncovered_host, sizeof out->uncovered_host, "%s", id->hosts[i]);
    pthread_mutex_unlock(&id->lock);
}

// --- the set ---

struct tls_identities *tls_identities_new(void)
{
    struct tls_identities *all = heap_zalloc(sizeof *all);

    pthread_mutex_init(&all->lock, NULL);
    return all;
}

void tls_identities_free(struct tls_identities *all)
{
    if (all == NULL)
        return;
    for (size_t i = 0; i < all->n; i++)
        identity_free(all->list[i]);
    heap_free(all->list);
    pthread_mutex_destroy(&all->lock);
    heap_free(all);
}

static bool same_path(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static bool same_files(const struct tls_files *a, const struct tls_files *b)
{
    return same_path(a->cert, b->cert) && same_path(a->key, b->key) &&
           same_path(a->clients, b->clients) && same_path(a->revoked, b->revoked) &&
           a->common_name == b->common_name;
}

static int find_or_load(struct tls_identities *all, const struct tls_files *files,
                        struct tls_identity **out, struct err *e)
{
    for (size_t i = 0; i < all->n; i++) {
        if (same_files(all->list[i]->files, files)) {
            *out = all->list[i];
            return 0;
        }
    }

    struct tls_identity *id = heap_zalloc(sizeof *id);
    id->files = files;
    pthread_mutex_init(&id->lock, NULL);
    int rc = identity_load(id, e);
    if (rc < 0) {
        identity_free(id);
        return rc;
    }
    ARRAY_PUSH(all->list, all->n, all->cap, id);
    *out = id;
    return 0;
}

int tls_identity_open(struct tls_identities *all, const struct tls_files *files,
                      struct tls_identity **out, struct err *e)
{
    int rc = gnu_load(e);

    ASSERT(files->cert != NULL && files->key != NULL);
    if (rc < 0)
        return rc;
    pthread_mutex_lock(&all->lock);
    rc = find_or_load(all, files, out, e);
    pthread_mutex_unlock(&all->lock);
    return rc;
}

void tls_identities_reload(struct tls_identities *all)
{
    if (all == NULL)
        return;
    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < all->n; i++)
        identity_reload(all->list[i]);
    pthread_mutex_unlock(&all->lock);
}

bool tls_identities_status(struct tls_identities *all, size_t index, struct tls_status *out)
{
    if (all == NULL)
        return false;
    pthread_mutex_lock(&all->lock);
    bool found = index < all->n;
    if (found)
        identity_status(all->list[index], out);
    for (size_t i = 0; found && i < all->n; i++) // each file is reported once
        if (same_path(out->clients, all->list[i]->files->cert) ||
            (i < index && same_path(out->clients, all->list[i]->files->clients)))
            out->clients = NULL;
    pthread_mutex_unlock(&all->lock);
    return found;
}
