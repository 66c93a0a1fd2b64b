# The web console in a browser. Each file starts one.
foreach(area
        data
        assets
        shell
        states
        jobs
        topics
        parked
        schemas
    )
    leat_outside_test(console_${area} ${CMAKE_CURRENT_SOURCE_DIR}/${area}.py)
endforeach()
