# leat_describe checks the tables of the job language and writes them to tables.json. leat cannot be
# built without that file, since the editor annotations are generated from it.
add_executable(leat_describe dump_language_docs.c ../server/monitor/metric_table.c)
target_link_libraries(leat_describe PRIVATE leat_scripts leat_operators leat_projections
    leat_broker)

add_custom_command(OUTPUT tables.json
    COMMAND leat_describe tables.json
    DEPENDS leat_describe
    COMMENT "Checking that all of the job language is described")
add_custom_command(OUTPUT words.lua words.c
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/generate_lua_annotations.py tables.json words.lua
    COMMAND ${CMAKE_COMMAND} -DIN=words.lua -DOUT=words.c -DNAME=project_words
            -P ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
    DEPENDS generate_lua_annotations.py tables.json ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
    COMMENT "Generating the editor annotations")
add_library(leat_editor_words STATIC ${CMAKE_CURRENT_BINARY_DIR}/words.c)

add_custom_target(docs
    COMMAND ${Python3_EXECUTABLE} -B -m runtime.reference.generate_doc_pages $<TARGET_FILE:leat>
            ${CMAKE_CURRENT_BINARY_DIR}/tables.json docs/reference
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    COMMENT "Running the examples and writing docs/reference")
add_dependencies(docs leat)
