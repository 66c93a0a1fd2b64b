-- SPDX-License-Identifier: Apache-2.0
-- Settings for a server that is killed repeatedly: compaction must start before each kill.
return { broker = { ["log.cleaner.backoff.ms"] = 20 } }
