leat_embed(completion_bash completion.bash)
leat_embed(completion_zsh completion.zsh)
leat_embed(completion_fish completion.fish)

# `leat docs` embeds every page, so the pages are found by a glob.
file(GLOB_RECURSE pages CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/docs/*.md)
set(manual ${CMAKE_CURRENT_BINARY_DIR}/manual.gz)
add_custom_command(OUTPUT ${manual}
    COMMAND ${Python3_EXECUTABLE} manual/typeset.py ${CMAKE_SOURCE_DIR}/docs manual/aliases.txt
        manual/search_terms.txt ${manual}
    DEPENDS manual/typeset.py manual/aliases.txt manual/search_terms.txt ${pages}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
    VERBATIM)
leat_embed(manual_gzipped ${manual})

leat_layer(cli GENERATED ${embedded_c} USES api editor_words)
target_include_directories(leat_cli SYSTEM PRIVATE ${EDIT_INCLUDE_DIRS})
