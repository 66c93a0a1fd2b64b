# SPDX-License-Identifier: Apache-2.0
#
# Shortcuts for the CMake build. On Debian, missing packages are installed (as root) or listed.
#
#   make             build/leat, optimised
#   make install     the binary, its manual and its unit, below PREFIX (/usr/local); also uninstall
#   make package     build/leat_VERSION_ARCH.deb
#   make demo        the example on recorded data, from a Kafka record to a queried table
#   make demo-cluster  three nodes on this machine, whose leader is killed under load
#   make test        the fast tests, on one build with sanitizers; AREA=broker (jobs, connect, schemas,
#                    api, cli, operate, ...) adds the slow tests of that area
#   make test-all    the other tests that CI runs: linters, clients, browser, crashes, manual, TSan
#   make docs        docs/reference, from the tables in the code
#   make bench       benchmarks on this machine, beside baselines and (with Java) Kafka and Flink;
#                    with BEFORE=LEAT the jobs run beside that build too
#   make check-long  the long campaigns: all clients, power cuts, kills, models, fuzzing, Apache Kafka
.PHONY: all install uninstall package release dev crash tsan demo docs test test-all bench
.PHONY: demo-cluster check-long clean packages-build packages-test packages-test-all

PREFIX ?= /usr/local
CTEST = ctest --output-on-failure --no-tests=error
BESIDE = $(if $(BEFORE),--before $(BEFORE))

all: release

install: release
	@cmake --install build/release --prefix "$(PREFIX)" >/dev/null
	@cp build/release/install_manifest.txt build/
	@echo "installed $(DESTDIR)$(PREFIX)/bin/leat"

uninstall:
	@cmake/uninstall build

# With the commit's time for all files, the same sources give the same package.
package: release
	@cmake/install-packages package
	@SOURCE_DATE_EPOCH=$${SOURCE_DATE_EPOCH:-$$(git log -1 --format=%ct 2>/dev/null || date +%s)} \
	    cpack --config build/release/CPackConfig.cmake -B "$$PWD/build"

packages-build:
	@cmake/install-packages build

packages-test:
	@cmake/install-packages build test

packages-test-all:
	@cmake/install-packages build test test-all

release: packages-build
	@cmake/configure release
	@cmake --build --preset release

dev: packages-test
	@cmake/configure dev
	@cmake --build --preset dev

crash: packages-test-all
	@cmake/configure crash
	@cmake --build --preset crash --target leat test_model sim_groups sim_replication \
	    sim_cluster sim_state_log_replay state_log_shell test_fault_history test_broker_history

tsan: packages-test-all
	@cmake/configure tsan
	@cmake --build --preset tsan

docs: packages-test
	@cmake/configure dev
	@cmake --build --preset dev --target docs

demo: release
	@examples/demo

demo-cluster: release
	@examples/demo-cluster

# cmake/leat.cmake describes the tiers.
test: $(if $(AREA),packages-test-all) dev
ifdef AREA
	@ctest --test-dir build/dev --print-labels | grep -qxF '  area:$(AREA)' || { \
	    echo 'unknown AREA "$(AREA)"; the areas are:' \
	        $$(ctest --test-dir build/dev --print-labels | sed -n 's/^  area://p') >&2; exit 2; }
endif
	@$(CTEST) --test-dir build/dev -j $$(($$(nproc) + 1)) \
	    -L '^(tier:fast$(if $(AREA),|area:$(AREA)))$$' -LE tier:crash

# Real clients under sanitizers, the campaigns on the optimised build, the threaded parts under
# ThreadSanitizer, the demo and the manual on the release build. A test that cannot run here (power
# cuts without root) says so. The other builds use the time in which the slow tests wait.
test-all: packages-test-all dev
	@nice -n 19 $(MAKE) release crash tsan >build/other-builds.log 2>&1 & builds=$$!; \
	$(CTEST) --test-dir build/dev -L tier:slow -j 3; tests=$$?; \
	wait $$builds || { cat build/other-builds.log; exit 1; }; exit $$tests
	@$(CTEST) --test-dir build/crash -L tier:crash -j 2
	@$(CTEST) --test-dir build/tsan -L tier:tsan -j 3
	@LEAT=build/leat /usr/bin/python3 tests/e2e/operate/demo.py
	@/usr/bin/python3 tests/e2e/operate/docs.py || [ $$? = 77 ]

bench: release
	@tests/bench/run; broker=$$?; \
	LEAT=build/leat tests/bench/topic_record_search.py --records 10000000 --check || broker=1; \
	tests/bench/tls_and_acls.py || broker=1; \
	tests/bench/avro_vs_json.py || broker=1; \
	tests/bench/sinks.py || broker=1; \
	tests/bench/postgres_sink.py || broker=1; \
	tests/bench/commands.py || broker=1; \
	tests/bench/views/costs.py || broker=1; \
	tests/bench/views/foreign_key_join.py || broker=1; \
	tests/bench/http_produce.py $(BESIDE) || broker=1; \
	tests/bench/publish_partition_fanout.py $(BESIDE) || broker=1; \
	tests/bench/large_table.py $(BESIDE) || broker=1; \
	LEAT=build/leat tests/bench/scaling.py || broker=1; \
	tests/bench/nexmark/run $(BESIDE) || broker=1; \
	LEAT=build/leat /usr/bin/python3 tests/bench/schema_validation_cost.py || broker=1; \
	tests/bench/flink/run $(BESIDE) || broker=1; \
	tests/bench/peers $(BESIDE) && exit $$broker

check-long: crash
	@tests/tools/lint analyze
	@LEAT=build/crash/runtime/app/leat tests/clients/run
	@LEAT=build/crash/runtime/app/leat tests/clients/secure_client_matrix.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/schemas/registry_external.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/commands/command_routes.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/commands/entities.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/commands/deadlines.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/commands/nested_json_and_etags.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/commands/positions_across_jobs.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/commands/owned_topics.py --cluster kafka
	@LEAT=build/crash/runtime/app/leat tests/clients/kafka_admin_tools_security.py
	@LEAT=build/crash/runtime/app/leat tests/clients/kafka_permissions.py --live
	@LEAT=build/crash/runtime/app/leat tests/clients/schema_registry_serializers.py
	@LEAT=build/crash/runtime/app/leat tests/e2e/api/live_many_subscribers.py --subscribers 1000 --waves 20
	@LEAT=build/crash/runtime/app/leat tests/clients/read_your_writes.py --rounds 10000
	@LEAT=build/crash/runtime/app/leat tests/bench/monitoring_cost.py streams
	@LEAT=build/crash/runtime/app/leat tests/crash/fault_inject_example_jobs.py --seeds 2000
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/security/tls.py -k HalfOpen
	@tests/tools/promtool --version >/dev/null
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 PROMTOOL=tests/tools/promtool tests/e2e/operate/monitoring.py
	@LEAT=build/crash/runtime/app/leat LEAT_COMMITS=10000 tests/console/sql_data_page.py -k no_gap
	@LEAT=build/crash/runtime/app/leat tests/e2e/jobs/time_travel_model.py --seeds 10 --acts 60
	@LEAT=build/crash/runtime/app/leat tests/crash/time_travel_examples.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 /usr/bin/python3 tests/clients/with_newest_clients.py --from serializers.txt tests/clients/shop_example.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 /usr/bin/python3 tests/clients/with_newest_clients.py --from webhooks.txt tests/e2e/sinks/http_requests.py
	@cmake --build --preset crash --target avro_compare && tests/conformance/avro/run
	@/usr/bin/python3 -B tests/laws/main.py --leat build/crash/runtime/app/leat --jobs 20000 --complete
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/sinks/delivery_queue.py -k Memory
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/sinks/postgres_faults.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/sinks/postgres_writes.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/sinks/routed_topics.py
	@LEAT=build/crash/runtime/app/leat LEAT_LONG=1 tests/e2e/sinks/outbox_layouts.py
	@tests/views/long
	@tests/crash/long
	@tests/external/long
	@tests/cluster/long

clean:
	rm -rf build
