# The .proto parser is a C++ module that is embedded in leat and loaded on first use, so that leat
# links neither libstdc++ nor libprotobuf. It is not optimised, because the library does the work.
pkg_check_modules(PROTOBUF protobuf>=3.21)
find_program(LEAT_CXX NAMES $ENV{CXX} g++ c++ clang++)
find_file(PROTOBUF_PARSER_HEADER google/protobuf/compiler/parser.h HINTS ${PROTOBUF_INCLUDE_DIRS})
if(PROTOBUF_FOUND AND PROTOBUF_PARSER_HEADER AND LEAT_CXX)
    set(module ${CMAKE_CURRENT_BINARY_DIR}/pb_parser_module.so)
    # A library outside the system's directories must also be found at run time. With the new tags,
    # which are not every linker's default, LD_LIBRARY_PATH comes first.
    set(run_paths ${PROTOBUF_LDFLAGS})
    list(FILTER run_paths INCLUDE REGEX "^-L")
    foreach(directory IN LISTS CMAKE_C_IMPLICIT_LINK_DIRECTORIES)
        list(REMOVE_ITEM run_paths -L${directory})
    endforeach()
    list(TRANSFORM run_paths REPLACE "^-L" -Wl,--enable-new-dtags,-rpath,)
    # <iostream> refers to a marker that only a new libstdc++ has. The module uses no streams, and
    # must load with the library of the oldest supported system.
    set(no_streams -Wl,--defsym=_ZSt21ios_base_library_initv=0)
    add_custom_command(OUTPUT ${module}
        COMMAND ${CMAKE_C_COMPILER_LAUNCHER} ${LEAT_CXX} -std=c++23 -O0 -Wall -Wextra -fPIC
                -fvisibility=hidden -fstack-protector-strong -I${CMAKE_SOURCE_DIR}
                ${PROTOBUF_CFLAGS} -c protobuf/pb_parser_module.cc -o ${module}.o
        COMMAND ${LEAT_CXX} -shared -s -Wl,-z,relro,-z,now,-z,defs ${module}.o ${PROTOBUF_LDFLAGS}
                ${run_paths} ${no_streams} -o ${module}
        DEPENDS protobuf/pb_parser_module.cc protobuf/pb_parser_module.h
        WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
        VERBATIM)
    leat_embed(pb_parser_image ${module})
    # Debian names the package after the library's ABI version, as in libprotobuf32.
    file(REAL_PATH ${pkgcfg_lib_PROTOBUF_protobuf} library)
    string(REGEX REPLACE ".*\\.so\\.([0-9]+).*" "libprotobuf\\1" package ${library})
    if(LEAT_DISTRIBUTION STREQUAL trixie)
        string(APPEND package t64)
    endif()
    set(LEAT_PROTOBUF_PACKAGE ${package} CACHE INTERNAL "")
else()
    unset(LEAT_PROTOBUF_PACKAGE CACHE)
    leat_missing_feature(protobuf "this leat refuses Protobuf schemas. Install g++, and protobuf "
                                  "3.21 or later (libprotobuf-dev and libprotoc-dev).")
endif()

leat_layer(schema USES base record
    GENERATED ${embedded_c}
    LIBS PkgConfig::PCRE2 PkgConfig::MD)
if(LEAT_PROTOBUF_PACKAGE)
    target_compile_definitions(leat_schema PRIVATE LEAT_PROTOBUF_PACKAGE="${LEAT_PROTOBUF_PACKAGE}")
endif()
