# SPDX-License-Identifier: Apache-2.0
# leat against the clients, libraries and specifications of others.
add_subdirectory(checker)
add_subdirectory(clients)
add_subdirectory(conformance)
add_subdirectory(debezium)
