# SPDX-License-Identifier: Apache-2.0
#
# Shortcuts for the CMake build, which needs GCC 16, CMake 4.4 and Python 3.15. On Debian, missing
# libraries are installed (as root) or listed.
#
#   make             build/leat, optimised
#   make install     the binary, its manual and its unit, below PREFIX (/usr/local); also uninstall
#   make package     build/leat_VERSION_ARCH.deb
#   make demo        the example on recorded data, from a Kafka record to a queried table
#   make demo-cluster  three nodes on this machine, whose leader is killed under load
#   make test        the fast tests, on one build with sanitizers; AREA=broker (jobs, connect, schemas,
#                    api, cli, operate, ...) adds the slow tests of that area
#   make t T=REGEX   the matching tests, after building only their programs; PRESET=crash for the
#                    optimised test build
#   make test-all    the rest of CI: the linters, the functional tests, a slice of ThreadSanitizer
#   make campaigns   crashes, takeovers and generated lives, and more of the sanitizers
#   make docs        docs/reference, from the tables in the code
#   make site        the manual as a static site with search, in build/site
#   make bench       benchmarks on this machine, beside baselines and (with Java) Kafka and Flink;
#                    PART=broker (streams, flink, state, nexmark, jobs, services, cluster) runs one
#                    part, of 10 to 35 minutes; with BEFORE=LEAT the jobs run beside that build too
#   make check-long  the checks before a release; PART=NAME runs one of its tiers in tests/tiers.txt
#   make soak        generators, simulators, campaigns and fuzzers with new seeds, for MINUTES (30)
.PHONY: all install uninstall package release dev crash tsan fuzz demo docs test test-all bench
.PHONY: t campaigns site demo-cluster check-long soak clean
.PHONY: tools packages-build packages-test packages-test-all packages-fresh

PRESET ?= dev
PREFIX ?= /usr/local
MINUTES ?= 30
# Most tests of a server wait for longer than they compute. cmake/tests.cmake gives out these slots.
JOBS ?= $(shell echo $$((5 * $$(nproc) + 1)))
# $(call tiers,TARGET) lists the tiers that a target runs, and $(call tier,TIER) runs one.
tiers = $(shell awk '$$3 == "$(1)" && !/^\043/ { print $$1 }' tests/tiers.txt)
tier = tests/tools/run-tests $(shell awk '$$1 == "$(1)" { print $$2 }' tests/tiers.txt) \
    -L '^tier:$(1)$$'
# $(call each,TIERS) runs the tiers in turn, and continues after a failure.
each = $(MAKE) --no-print-directory -k -j 1 $(addprefix tier-,$(1))
PARTS = $(call tiers,check-long)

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

tools:
	@cmake/check-tools

packages-build: tools
	@cmake/install-packages build

packages-test: tools
	@cmake/install-packages build test

packages-test-all: tools
	@cmake/install-packages build test test-all

packages-fresh:
	@cmake/install-packages fresh

release: packages-build
	@cmake/configure release
	@cmake --build --preset release

dev: packages-test
	@cmake/configure dev
	@cmake --build --preset dev

crash: packages-test-all
	@cmake/configure crash
	@cmake --build --preset crash

tsan: packages-test-all
	@cmake/configure tsan
	@cmake --build --preset tsan

fuzz: packages-test
	@cmake/install-packages fuzz
	@cmake/configure fuzz
	@cmake --build --preset fuzz

docs: packages-test
	@cmake/configure dev
	@cmake --build --preset dev --target docs

site: packages-build
	@tests/install/fetch libraries
	@tests/install/use python python3 cmake/site/build.py build/site
	@echo "to read it: python3 -m http.server --bind 127.0.0.1 --directory build/site"

demo: release
	@examples/demo

demo-cluster: release
	@examples/demo-cluster

test: packages-test $(if $(AREA),packages-test-all)
ifdef AREA
	@cmake/configure dev
	@ctest --test-dir build/dev --print-labels | grep -qxF '  area:$(AREA)' || { \
	    echo 'unknown AREA "$(AREA)"; the areas are:' \
	        $$(ctest --test-dir build/dev --print-labels | sed -n 's/^  area://p') >&2; exit 2; }
endif
	@tests/tools/run-tests dev -j $$(($$(nproc) + 1)) \
	    -L '^(tier:fast$(if $(AREA),|area:$(AREA)))$$' -L '^tier:(fast|slow|sanitizers)$$'

t: packages-test
	$(if $(T),,$(error name the tests, as in: make t T=engine_job))
	@tests/tools/run-tests $(PRESET) -j $$(nproc) -R '$(value T)' $(if $(findstring @,$(value T)),,-E @)

test-all: release
	@$(call each,$(call tiers,test-all))

# The file shows how long ago these tests have last passed.
campaigns:
	@commit=$$(git describe --always --dirty --exclude '*' 2>/dev/null); \
	$(call each,$(call tiers,campaigns)) && { [ -z "$$commit" ] || echo $$commit >tests/campaigns.passed; }

tier-%: packages-test-all
	@$(call tier,$*) -j $(JOBS)

tier-release tier-install: release
tier-install: packages-fresh

bench: release
	@tests/install/fetch libraries
	@tests/install/use python python3 tests/bench/parts.py $(PART) $(if $(BEFORE),--before $(BEFORE))

# A skipped test fails.
check-long:
	$(if $(filter-out $(PARTS),$(PART)),$(error unknown PART "$(PART)"; the parts are: $(PARTS)))
	@LEAT_STRICT=1 $(call each,$(or $(PART),$(PARTS)))

# Repeats both tiers in random order, side by side. A test that has started runs to its end.
soak: crash fuzz
	@export LEAT_SOAK_UNTIL=$$(($$(date +%s) + $(MINUTES) * 60)); \
	repeat() { while [ $$(date +%s) -lt $$LEAT_SOAK_UNTIL ]; do "$$@" --schedule-random || return; done; }; \
	repeat $(call tier,fuzz) -j 1 & fuzzers=$$!; \
	repeat $(call tier,soak) -j $(JOBS); others=$$?; wait $$fuzzers && exit $$others

clean:
	rm -rf build
