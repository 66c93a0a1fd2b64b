# SPDX-License-Identifier: Apache-2.0
#
# Runs before CPack packs the installation, and arranges it as Debian's policy wants.

set(root "${CPACK_TEMPORARY_DIRECTORY}")
set(doc "${root}/usr/share/doc/leat")
set(systemd "${doc}/examples/systemd")

file(REMOVE_RECURSE "${root}/usr/lib/systemd")
file(COPY "${systemd}/leat.service" DESTINATION "${root}/${CPACK_LEAT_UNIT_DIRECTORY}")
file(COPY "${systemd}/leat.lua" DESTINATION "${root}/etc/leat")
file(MAKE_DIRECTORY "${root}/etc/leat/jobs")
file(RENAME "${root}/usr/share/zsh/site-functions" "${root}/usr/share/zsh/vendor-completions")
file(COPY "${CMAKE_CURRENT_LIST_DIR}/copyright" DESTINATION "${doc}")
if(EXISTS /usr/share/doc/libjs-codemirror/copyright)
    file(READ /usr/share/doc/libjs-codemirror/copyright editor)
    file(WRITE "${doc}/copyright.codemirror" "${editor}")
endif()

string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
file(WRITE "${doc}/changelog" "leat (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium

  * Built from the commit that `leat --version` names.

 -- ${CPACK_PACKAGE_CONTACT}  ${date}\n")
file(GLOB_RECURSE pages "${root}/usr/share/man/*")
execute_process(COMMAND gzip -9n "${doc}/changelog" ${pages} COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND chmod -R u=rwX,go=rX "${root}" COMMAND_ERROR_IS_FATAL ANY)
