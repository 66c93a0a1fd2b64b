# SPDX-License-Identifier: Apache-2.0
# Generated lives of services. They preload a library, which a build with sanitizers does not allow.

# The tests compile it themselves, so that they need nothing but a binary. This target checks it.
add_library(lifecycle_faults OBJECT machine_faults.c)
target_link_libraries(lifecycle_faults PRIVATE leat_flags)

leat_outside_test(lifecycle lives.py --events 2 --seeds 16226 62138 5135 4335 28268 6529
                  --no-shrink TIER optimised release)
# A lost partition, a hanging disk, a fast clock and a flipped record, each on the leader of three nodes.
leat_outside_test(lifecycle_bad_machines lives.py --events 1 --seeds 7110 32 739 114 --no-shrink
                  TIER optimised release)
# A longer timeout with a rollback and passing weeks, and a shorter one with a restore.
leat_outside_test(lifecycle_timeouts lives.py --events 2 --seeds 3542 55533 --no-shrink
                  TIER optimised release)
# A filter above a changelog topic, by a switch and by a reload.
leat_outside_test(lifecycle_keyed_outputs lives.py --events 1 --seeds 2462 443 --no-shrink
                  TIER optimised release)
leat_outside_test(lifecycle_upgrade lives.py --events 1 --seeds 78 --no-shrink TIER platforms
                  LAUNCHER ${CMAKE_SOURCE_DIR}/tests/install/with-previous-release)
leat_outside_test(lifecycle@long lives.py --seed {seed} --minutes 10 TIER faults soak)
leat_outside_test(lifecycle_controls controls.py --seed 1 TIER faults)
foreach(part RANGE 1 4)
    leat_outside_test(lifecycle_damaged_files@${part} damaged_files.py --seed {seed} --part ${part}/4
                      TIER faults)
endforeach()
