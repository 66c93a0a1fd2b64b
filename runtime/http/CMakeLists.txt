leat_layer(http USES base record registry engine auth)
target_include_directories(leat_http SYSTEM PUBLIC ${MHD_INCLUDE_DIRS})
