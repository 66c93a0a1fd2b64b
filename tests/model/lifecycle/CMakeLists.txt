# SPDX-License-Identifier: Apache-2.0
# Generated lives of services. They preload a library, which a build with sanitizers does not allow.

# The tests compile it themselves, so that they need nothing but a binary. This target checks it.
add_library(lifecycle_faults OBJECT machine_faults.c)
target_link_libraries(lifecycle_faults PRIVATE leat_flags)

leat_outside_test(lifecycle lives.py --fixed hostings --no-shrink TIER campaigns release)
foreach(name bad_machines timeouts keyed_outputs deployments automatic_versions erasure
             source_partitions)
    leat_outside_test(lifecycle_${name} lives.py --fixed ${name} --no-shrink TIER campaigns release)
endforeach()
leat_outside_test(lifecycle_silence silence.py --seed 1 TIER campaigns release)
leat_outside_test(lifecycle_upgrade lives.py --fixed upgrade --no-shrink TIER platforms
                  LAUNCHER ${CMAKE_SOURCE_DIR}/tests/install/with-previous-release)
leat_outside_test(lifecycle@long lives.py --seed {seed} --minutes 10 TIER lifecycle soak)
leat_outside_test(lifecycle_controls controls.py --seed 1 TIER lifecycle)
foreach(part RANGE 1 4)
    leat_outside_test(lifecycle_damaged_files@${part} damaged_files.py --seed {seed} --part ${part}/4
                      TIER lifecycle)
endforeach()
leat_outside_test(lifecycle_year year.py --seed 1 --services shop depot transit TIER campaigns)
leat_outside_test(lifecycle_year_control year.py --seed 1 --control TIER lifecycle)
foreach(service shop grid depot transit)
    leat_outside_test(lifecycle_year_${service} year.py --costs --seed {seed} --services ${service}
                      ENV LEAT_LONG=1 TIER release)
endforeach()
