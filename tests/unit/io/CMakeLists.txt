leat_test(io SOURCES main.c test_conn.c test_loop.c USES io)
leat_test(io_fs SOURCES test_fs.c USES io)
leat_test(io_fs_pool SOURCES test_fs_pool.c USES io fake_log)
leat_test(io_fs_gate SOURCES test_fs_gate.c USES io)
