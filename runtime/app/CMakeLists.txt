# The files of `leat init` are part of the binary.
set(project_c)
foreach(file job=jobs/pageviews.lua settings=leat.lua luarc=luarc.json gitignore=gitignore
        readme=README.md)
    string(REGEX REPLACE "=.*" "" name ${file})
    string(REGEX REPLACE ".*=" "" path project/${file})
    set(out ${CMAKE_CURRENT_BINARY_DIR}/project_${name}.c)
    add_custom_command(OUTPUT ${out}
        COMMAND ${CMAKE_COMMAND} -DIN=project/${path} -DOUT=${out} -DNAME=project_${name}
                -P ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
        DEPENDS project/${path} ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
        WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
        VERBATIM)
    list(APPEND project_c ${out})
endforeach()

leat_layer(app
    SOURCES
        admin.c
        answer_print.c
        api/api.c
        api/append.c
        api/console.c
        api/decide.c
        api/groups.c
        api/records.c
        api/routes.c
        api/status.c
        api/topics.c
        cell.c
        cli/locate.c
        cli/offers.c
        cli/output.c
        cli/plot.c
        cli/table.c
        client_options.c
        cluster_settings.c
        cmd_check.c
        cmd_consume.c
        cmd_dlq.c
        cmd_explain.c
        cmd_expr.c
        cmd_init.c
        cmd_inputs.c
        cmd_outbox.c
        cmd_plan.c
        cmd_produce.c
        cmd_query.c
        cmd_serve.c
        cmd_status.c
        cmd_test.c
        cmd_topics.c
        cmd_transactions.c
        cmd_verify.c
        columns.c
        command.c
        command_help.c
        cost.c
        csv.c
        csv_layout.c
        csv_lines.c
        decisions.c
        dial.c
        dlq_decide.c
        dlq_edit.c
        dlq_outcome.c
        dlq_print.c
        dlq_rows.c
        fields_wanted.c
        flight_file.c
        home_embedded.c
        home_external.c
        hosted_job.c
        http_get.c
        inputs_left.c
        interrupt.c
        job_params.c
        job_path.c
        job_positions.c
        job_versions.c
        json_lines.c
        json_text.c
        lines.c
        live.c
        metrics.c
        place.c
        plan_cluster.c
        produce_input.c
        produce_wait.c
        readers.c
        rehearsal.c
        reloading.c
        rule.c
        server.c
        settings_merge.c
        shell/inquiry.c
        shell/prompt.c
        shell/shell.c
        shell/statement.c
        shown.c
        signals.c
        standin.c
        storage_report.c
        survey.c
        tail.c
        terminal.c
        test_files.c
        test_junit.c
        test_report.c
        text_source.c
        tool_access.c
        topics/bound.c
        topics/desk.c
        topics/record_json.c
        topics/search.c
        topics_made.c
        txn_survey.c
        watch.c
        wire_client.c
        worker.c
        ${project_c}
    USES base record expr wire db log plan engine trial broker connect kafka http operators projections scripts
         console editor_words)

add_executable(leat main.c)
target_link_libraries(leat PRIVATE leat_app)
if(LEAT_BIN_DIR)
    set_target_properties(leat PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${LEAT_BIN_DIR})
endif()
