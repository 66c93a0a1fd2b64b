leat_test(auth_audit_queue SOURCES test_audit_queue.c USES auth)
leat_test(auth_sasl SOURCES test_sasl.c USES auth)
leat_test(auth_authorizer SOURCES test_authorizer.c USES auth)
leat_test(auth_shared_session SOURCES test_shared_session.c USES auth)
