# SPDX-License-Identifier: Apache-2.0
# Browser tests of the web console and of the manual's site. Each script starts its own browser.
set(slots 2) # a server and a browser
leat_outside_tests(console sql_data_page.py assets.py layout_and_overview.py empty_error_states.py
                   job_pages.py topic_group_pages.py dlq_outbox_pages.py schemas_page.py
                   login_and_origins.py replicated_shards.py topology_and_entities.py
                   counts_and_commands.py large_results.py automatic_versions_page.py)
leat_outside_test(console_blog_site blog_site.py)
leat_outside_test(manual_site manual_site.py TIER optimised)
leat_outside_test(console_sql_data_page@long sql_data_page.py -k no_gap ENV LEAT_COMMITS=10000
                  TIER soak)
leat_outside_test(console_dlq_outbox_pages@long dlq_outbox_pages.py -k many ENV LEAT_PARKED=10000
                  TIER faults)
