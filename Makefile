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
	tests/bench/debezium_capture.py || broker=1; \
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
	@tests/long

clean:
	rm -rf build
