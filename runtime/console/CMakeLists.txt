set(files
    api.js
    app.js
    console.css
    index.html
    leat.svg
    pages/changes.js
    pages/data.js
    pages/entities.js
    pages/groups.js
    pages/help.js
    pages/job.js
    pages/outbox.js
    pages/overview.js
    pages/topic.js
    pages/topology.js
    pages/parked.js
    pages/schemas.js
    parts/box.js
    parts/command_form.js
    parts/common.js
    parts/deployment.js
    parts/dlq.js
    parts/editor.js
    parts/format.js
    parts/graph.js
    parts/html.js
    parts/json.js
    parts/page.js
    parts/plot.js
    parts/sinks.js
    parts/sql.js
    parts/records.js
    parts/relations.js
    parts/results.js
    parts/table.js
    parts/ui.js
    parts/value.js
    parts/wrapped_graph.js
    routes.js
)

# The documentation pages that the console shows as its help.
set(help operate/console-help reference/declarations reference/words reference/aggregates
    reference/expressions reference/tables reference/lua reference/errors reference/tests)
list(TRANSFORM help REPLACE "(.+)" "${CMAKE_SOURCE_DIR}/docs/\\1.md")
file(GLOB explanations CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/docs/problems/*.md
     ${CMAKE_SOURCE_DIR}/docs/diagnostics/*-*.md)
list(APPEND help ${explanations})

find_path(LEAT_CODEMIRROR lib/codemirror.js PATHS /usr/share/javascript/codemirror NO_DEFAULT_PATH
          DOC "The CodeMirror 5 directory, or an empty string to build without it")
set(editor)
if(LEAT_CODEMIRROR)
    set(editor lib/codemirror.js mode/sql/sql.js addon/hint/show-hint.js
        lib/codemirror.css addon/hint/show-hint.css)
    list(TRANSFORM editor PREPEND "${LEAT_CODEMIRROR}/")
else()
    message(STATUS "No CodeMirror 5 (-DLEAT_CODEMIRROR=DIR): the console uses plain text fields")
endif()

set(assets ${CMAKE_CURRENT_BINARY_DIR}/assets.c)
add_custom_command(OUTPUT ${assets}
    COMMAND ${Python3_EXECUTABLE} embed.py ${assets} --own ${files} --docs ${help} --editor ${editor}
    DEPENDS embed.py ${files} ${help} ${editor}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
    COMMENT "Compressing the console's files"
    VERBATIM)
leat_layer(console GENERATED ${assets})
