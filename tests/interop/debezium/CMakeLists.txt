# SPDX-License-Identifier: Apache-2.0
leat_outside_test(debezium_compare compare.py --seed 7 --rounds 3 TIER kafka NEEDS debezium)
