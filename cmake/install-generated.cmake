# SPDX-License-Identifier: Apache-2.0
#
# Runs while installing. It writes what the binary `leat` can tell about itself, and the unit with
# the binary's path, into the folder `made`, and installs that.

function(ask)
    execute_process(COMMAND "${leat}" ${ARGN} COMMAND_ERROR_IS_FATAL ANY)
endfunction()

function(completion shell folder name)
    file(MAKE_DIRECTORY "${made}/share/${folder}")
    ask(completion ${shell} OUTPUT_FILE "${made}/share/${folder}/${name}")
endfunction()

file(REMOVE_RECURSE "${made}")
completion(bash bash-completion/completions leat)
completion(zsh zsh/site-functions _leat)
completion(fish fish/vendor_completions.d leat.fish)
ask(docs --man "${made}/share/man" OUTPUT_QUIET)
ask(init "${made}/project" OUTPUT_QUIET)
file(COPY "${made}/project/.leat/" DESTINATION "${made}/share/leat/editors")

set(systemd "${CMAKE_CURRENT_LIST_DIR}/../examples/systemd")
file(READ "${systemd}/leat.service" unit)
string(REPLACE /usr/bin/leat "\"${CMAKE_INSTALL_PREFIX}/bin/leat\"" unit "${unit}")
file(WRITE "${made}/lib/systemd/system/leat.service" "${unit}")
file(COPY "${systemd}/leat.conf" DESTINATION "${made}/lib/sysusers.d")

# Files are installed one by one, which leaves the modes of folders that are there as they are.
file(GLOB_RECURSE files RELATIVE "${made}" "${made}/share/*" "${made}/lib/*")
foreach(file IN LISTS files)
    get_filename_component(folder "${file}" DIRECTORY)
    file(INSTALL "${made}/${file}" DESTINATION "${CMAKE_INSTALL_PREFIX}/${folder}")
endforeach()
