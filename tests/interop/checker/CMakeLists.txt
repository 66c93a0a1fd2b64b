# SPDX-License-Identifier: Apache-2.0
set(slots 3)
leat_outside_test(checker_analysis anomalies_test.py TIER optimised)

set(profiles --profiles safe,subscribe,uncommitted,plain,defaults PIP python-clients)
leat_outside_test(checker run_on_fresh_broker.py leat --histories 1 --each 1 PIP python-clients
                  TIER campaigns)
leat_outside_test(checker@long run_on_fresh_broker.py leat --histories 5 ${profiles} TIER kafka soak)
# Apache Kafka shows that the checker accepts a correct broker. Two histories take the first two
# profiles.
set(on_kafka run_on_fresh_broker.py kafka --each 1 ${profiles})
leat_outside_test(checker@kafka ${on_kafka} --histories 2 --operations 3000 TIER kafka SLOTS 4
                  NEEDS kafka)
leat_outside_test(checker@kafka_long ${on_kafka} --histories 5 TIER soak NEEDS kafka)
# tests/controls.txt adds each of these bugs to `make check-long`.
leat_outside_test(checker_injected_bugs injected_bugs.py PIP python-clients TIER soak)
