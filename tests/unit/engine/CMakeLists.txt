set(rig rig.c ${CMAKE_SOURCE_DIR}/tests/support/fake_store.c
    ${CMAKE_SOURCE_DIR}/tests/support/plan_build.c)
leat_test(engine_deadline_machine SOURCES test_deadline_machine.c USES engine)
leat_test(engine_event_log SOURCES test_event_log.c USES engine)
leat_test(engine_outbox_time SOURCES test_outbox_time.c USES engine)
leat_test(engine_merge SOURCES test_merge.c USES engine)
leat_test(engine_step SOURCES test_step.c USES engine)
leat_test(engine_sink_scheduler SOURCES test_sink_scheduler.c USES engine)
leat_test(engine_watermark SOURCES test_watermark.c USES engine)
leat_test(engine_write_queue SOURCES test_write_queue.c USES engine)
leat_test(engine_job SOURCES test_job.c ${rig} USES operators testkit engine)
leat_test(engine_real SOURCES test_real.c ${CMAKE_SOURCE_DIR}/tests/support/plan_build.c
    USES operators projections testkit engine)
leat_test(engine_modes SOURCES test_job_mode_hooks.c ${rig} USES operators testkit engine)
leat_test(engine_deadline_rounds SOURCES test_deadline_rounds.c ${rig}
    USES operators testkit engine)
leat_test(engine_pacing SOURCES test_pacing.c ${rig} USES operators testkit engine)
leat_test(engine_relay SOURCES test_relay.c ${rig} USES operators testkit engine)
leat_test(engine_job_gate SOURCES test_job_gate.c ${rig} USES operators testkit engine)
leat_test(engine_plan SOURCES test_plan.c ${CMAKE_SOURCE_DIR}/tests/support/plan_build.c
    USES operators engine)
leat_test(engine_chaos_orders SOURCES test_chaos_orders.c USES testkit)
leat_test(engine_dead_letters SOURCES test_dead_letters.c ${rig} USES operators testkit engine)
leat_test(engine_decisions SOURCES test_decisions.c ${CMAKE_SOURCE_DIR}/tests/support/plan_build.c
    USES operators projections testkit engine)
leat_test(engine_suspects SOURCES test_suspects.c ${CMAKE_SOURCE_DIR}/tests/support/plan_build.c
    USES operators projections testkit engine)
