// SPDX-License-Identifier: Apache-2.0
//
// The format of the state log: physical redo records, as byte ranges of SQLite pages. A shipment
// is the difference between two committed states of a directory. It consists of any number of
// records with changes, and then one record with the trailer. Each record can be decoded alone.
// shipment.c describes the bytes.
//
// A reader applies a shipment only after it has seen the trailer. It writes the changes in order,
// and then gives each file the trailer's length. Every page beyond a file's previous length is
// sent as an image. A record with index 0 starts a shipment, and discards an unfinished one, which
// may have the same owner and number.
//
// A reader that starts at a trailer's `snapshot_offset`, with no files, meets ranges for pages
// that it does not have yet. Images overwrite those pages later, so its checksums match from the
// first trailer on whose `snapshot_offset` is at least the offset at which it started.
#ifndef LEAT_REPLICATION_SHIPMENT_H
#define LEAT_REPLICATION_SHIPMENT_H

#include "runtime/base/buf.h"
#include "runtime/base/formats.h"
#include "runtime/db/change_source.h"
#include "runtime/replication/state_log.h"

#define SHIPMENT_FORMAT VERSION_OF(SHIPMENT)
enum {
    SHIPMENT_PAGE_BYTES = CHANGE_PAGE_BYTES, // a small page is padded to this size
    SHIPMENT_NAME_SIZE = CHANGE_NAME_SIZE,
    SHIPMENT_RECORD_BYTES = 512 * 1024, // the limit of a record, compressed or not
    SHIPMENT_FILES_MAX = 4096,
    SHIPMENT_VERSIONS_BYTES = 64 * 1024,
};

struct shipment_header {
    struct uuid owner; // the random id of one term of ownership
    int64_t number;    // the shipment's number within that term, from 1
    uint32_t index;    // the record's position within the shipment, from 0
    bool is_trailer;
};

struct shipment_file {
    char name[SHIPMENT_NAME_SIZE]; // a name that shipment_is_file_name accepts
    uint32_t pages;                // the length
    // Whether the log holds all of the file. An incomplete file has no checksum. It may have
    // replaced a complete file of the same name.
    bool complete;
    uint64_t checksum; // the sum of shipment_page_checksum over all pages, modulo 2^64
    bool has_small_pages;
};

struct shipment_trailer {
    struct uuid origin;          // the id of the directory that seeded the log
    struct shipment_file *files; // all files of the directory, with distinct names
    size_t n_files;
    struct buf versions; // the text of the file `versions`; empty if there is none
    // The offset at which the last complete snapshot began; -1 until the first is complete.
    int64_t snapshot_offset;
    int64_t snapshot_bytes;       // the bytes of the records with that snapshot's images
    int64_t bytes_since_snapshot; // the bytes appended since it ended
    int64_t log_bytes;            // the bytes appended since it began
    int64_t time_ms;              // the owner's wall clock
    char peer[STATE_LOG_PEER_SIZE];
};

// Tests whether a file of this name is replicated: lower-case letters and digits, and then ".db".
bool shipment_is_file_name(const char *name);
// Returns the CRC-32C of a page, seeded with its number.
uint32_t shipment_page_checksum(uint32_t page, const uint8_t bytes[SHIPMENT_PAGE_BYTES]);

// Frees what the trailer holds, and zeroes it.
void shipment_trailer_deinit(struct shipment_trailer *t);
// Returns the entry of a file, or NULL.
const struct shipment_file *shipment_trailer_find(const struct shipment_trailer *t,
                                                  const char *name);

// --- decoding ---
// These functions accept any bytes. They fail with LEAT_ECORRUPT, or with LEAT_EUNSUPPORTED for a
// newer format; that message names the format and the release that wrote the record.

// Decodes the header. It reads nothing else, and does not verify the record's CRC.
int shipment_decode_header(struct bytes record, struct shipment_header *out,
                           struct err *e) LEAT_CHECKED;
// Decodes a trailer's record into `out`, which is zeroed or holds a trailer. A failure leaves it.
int shipment_decode_trailer(struct bytes record, struct shipment_trailer *out,
                            struct err *e) LEAT_CHECKED;

struct shipment_change {
    const char *file;
    uint32_t page; // the page's number, from 1
    bool is_image; // whether the change replaces the whole page, so that it need not be read
    struct bytes encoded;
};

struct shipment_decoder;

struct shipment_decoder *shipment_decoder_new(void);
void shipment_decoder_free(struct shipment_decoder *d);
// Verifies and decompresses a record that is not a trailer. `record` must outlive its changes.
int shipment_decoder_open(struct shipment_decoder *d, struct bytes record,
                          struct err *e) LEAT_CHECKED;
// Returns 1 with the record's next change, which is valid until the next call, or 0 at its end.
int shipment_decoder_next(struct shipment_decoder *d, struct shipment_change *out,
                          struct err *e) LEAT_CHECKED;
// Overwrites the changed bytes of a page.
void shipment_change_apply(const struct shipment_change *c, uint8_t page[SHIPMENT_PAGE_BYTES]);

// --- encoding ---

struct shipment_sink {
    int (*append)(void *arg, struct bytes record, struct err *e);
    void *arg;
};

struct shipment_encoder;

// Creates an encoder, which holds one record at a time and passes each full one to the sink.
// `record_bytes` lowers the limit of records with changes, for tests; 0 keeps it.
struct shipment_encoder *shipment_encoder_new(struct shipment_sink sink, size_t record_bytes);
void shipment_encoder_free(struct shipment_encoder *c);
// Starts a shipment, and forgets an unfinished one.
void shipment_encoder_begin(struct shipment_encoder *c, struct uuid owner, int64_t number);
// Names the file that the following pages belong to.
void shipment_encoder_file(struct shipment_encoder *c, const char *name);
// Adds the difference between two versions of a page, or an image if `before` is NULL.
int shipment_encoder_page(struct shipment_encoder *c, uint32_t page, const uint8_t *before,
                          const uint8_t *after, struct err *e) LEAT_CHECKED;
// Ends the current record, if it has any changes.
int shipment_encoder_flush(struct shipment_encoder *c, struct err *e) LEAT_CHECKED;
// Ends the shipment with its trailer.
int shipment_encoder_finish(struct shipment_encoder *c, const struct shipment_trailer *t,
                            struct err *e) LEAT_CHECKED;
// Returns the bytes that the sink has received of this shipment.
int64_t shipment_encoder_bytes(const struct shipment_encoder *c);

#endif
