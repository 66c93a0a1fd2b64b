# SPDX-License-Identifier: Apache-2.0
#
# Defines the target PkgConfig::LUA. leat depends on the bytecode of Lua 5.4, so other versions stop
# the configuration. scripts/sandbox/lua_library_probe.c tests the library that is loaded later.
pkg_search_module(LUA REQUIRED IMPORTED_TARGET lua5.4 lua-5.4 lua54 lua)
if(LUA_VERSION VERSION_LESS 5.4.4 OR LUA_VERSION VERSION_GREATER_EQUAL 5.5)
    unset(LUA_FOUND CACHE) # so that the next run searches again
    unset(pkgcfg_lib_LUA_lua CACHE)
    message(FATAL_ERROR "leat needs Lua 5.4 (5.4.4 or later), but found ${LUA_VERSION} in "
                        "${LUA_PREFIX}. Install Lua 5.4, or add it to PKG_CONFIG_PATH.")
endif()
