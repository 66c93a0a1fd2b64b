include(tests)

add_subdirectory(support)
add_subdirectory(unit)
add_subdirectory(fault)
add_subdirectory(fuzz)
add_subdirectory(model)
add_subdirectory(e2e)
add_subdirectory(crash)
add_subdirectory(interop)
add_subdirectory(tools)
add_subdirectory(install)

require_registered_controls()
