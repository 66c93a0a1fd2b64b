// SPDX-License-Identifier: Apache-2.0
//
// The names of the stored watermarks (run_watermark_checkpoint.c) that an upgrade in place reads or
// writes. A node's id follows each of them.
#ifndef LEAT_ENGINE_RUN_STORED_WATERMARKS_H
#define LEAT_ENGINE_RUN_STORED_WATERMARKS_H

#define CLOCK_PREFIX "every-watermark:"
#define MEETING_PREFIX "meeting:"
#define HELD_BACK_PREFIX "held-back:"
#define FLOOR_PREFIX "floor:"

#endif
