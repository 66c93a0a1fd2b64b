leat_test(projections
    SOURCES main.c fixture.c test_ddl.c test_history.c test_jobfile.c test_outbox.c test_query.c test_table_ttl.c test_rows.c test_sql_types.c test_state.c
    USES operators projections testkit engine db record base)
leat_test(write_back
    SOURCES test_write_back.c
    USES operators projections testkit engine db record base)
leat_test(query_merge
    SOURCES test_query_merge.c
    USES operators projections testkit engine db record base)
leat_test(sql_tree
    SOURCES test_sql_tree.c
    USES operators projections testkit engine db record base)
leat_test(write_cost
    SOURCES test_write_cost.c
    USES operators projections testkit engine db record base)
