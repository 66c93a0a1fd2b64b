# SPDX-License-Identifier: Apache-2.0
leat_outside_test(checker_analysis anomalies_test.py TIER optimised)

set(profiles --profiles safe,subscribe,uncommitted,plain,defaults PIP clients.txt)
leat_outside_test(checker run_on_fresh_broker.py leat --histories 1 --each 1 PIP clients.txt
                  TIER optimised)
leat_outside_test(checker@long run_on_fresh_broker.py leat --histories 5 ${profiles} TIER faults soak)
leat_outside_test(checker@kafka run_on_fresh_broker.py kafka --histories 5 --each 1
                  --operations 3000 ${profiles} TIER kafka)
# tests/controls.txt adds each of these bugs to `make check-long`.
leat_outside_test(checker_injected_bugs injected_bugs.py PIP clients.txt TIER soak)
