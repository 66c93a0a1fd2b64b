# SPDX-License-Identifier: Apache-2.0

# Warns that leat is built without a feature. The warning is printed after leat is linked, in every
# build, because the compiler's progress would bury one from the configuration.
function(leat_missing_feature name)
    string(CONCAT text ${ARGN})
    add_custom_target(missing_${name} ALL COMMAND ${CMAKE_COMMAND} -E echo "WARNING: ${text}"
                      COMMENT "Built without ${name}" VERBATIM)
    add_dependencies(missing_${name} leat)
endfunction()
