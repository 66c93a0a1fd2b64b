leat_test(app SOURCES test_lines.c USES app)
leat_test(shown SOURCES test_shown.c USES app)
leat_test(text_source SOURCES test_text_source.c USES app)
leat_test(http_server SOURCES test_http_server.c USES app http)
