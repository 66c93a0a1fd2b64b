// SPDX-License-Identifier: Apache-2.0
//
// Shows a job's parked and late records with the schemas that are stored in the job's databases.
#ifndef LEAT_JOBS_DLQ_JOB_DESERIALIZER_H
#define LEAT_JOBS_DLQ_JOB_DESERIALIZER_H

#include "runtime/browse/deserializer.h"

// Lets the new deserializer `l` use the job's registry schemas and .proto files, and returns it.
// The strings must outlive the deserializer.
struct deserializer *job_deserializer(struct deserializer *l, const char *data_dir,
                                      const char *job);

#endif
