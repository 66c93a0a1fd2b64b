# SPDX-License-Identifier: Apache-2.0
#
# Defines the target PkgConfig::SQLITE, and stops the configuration if SQLite lacks a function that
# only a build option provides. runtime/db/db_library_probe.c tests the library that is loaded later.
include(CheckFunctionExists)
pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3>=3.40)

function(require_sqlite_option option symbol)
    set(CMAKE_REQUIRED_LIBRARIES PkgConfig::SQLITE)
    set(CMAKE_REQUIRED_QUIET ON)
    check_function_exists(${symbol} HAS_${option})
    if(NOT HAS_${option})
        unset(HAS_${option} CACHE)
        message(FATAL_ERROR "This SQLite has no ${symbol}(). Build SQLite with -D${option}.")
    endif()
endfunction()

require_sqlite_option(SQLITE_ENABLE_PREUPDATE_HOOK sqlite3_preupdate_hook)
require_sqlite_option(SQLITE_ENABLE_COLUMN_METADATA sqlite3_column_origin_name)
