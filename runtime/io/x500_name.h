// SPDX-License-Identifier: Apache-2.0
//
// Distinguished names in the form of RFC 2253 that Java 17's X500Principal.getName returns, which
// is the name of a certificate's principal in Kafka. No I/O.
#ifndef LEAT_IO_X500_NAME_H
#define LEAT_IO_X500_NAME_H

#include "runtime/base/buf.h"

// Writes the text of a DER-encoded name into the empty `out`. Returns false if the name is
// malformed, or if its text would be that of an unrelated name.
bool x500_name_format(struct bytes der, struct buf *out);

#endif
