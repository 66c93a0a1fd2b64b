// SPDX-License-Identifier: Apache-2.0
//
// The addresses below /console/, each with the module of pages/ that shows it.
export const places = [
    ["", "overview"],
    ["jobs", "jobs"],
    ["jobs/:job", "job"],
    ["jobs/:job/changes", "changes"],
    ["topics", "topics"],
    ["topics/:topic", "topic"],
    ["groups", "groups"],
    ["groups/:group", "groups"],
    ["parked", "parked"],
    ["outbox", "outbox"],
    ["schemas", "schemas"],
    ["schemas/:subject", "schemas"],
    ["help", "help"],
    ["jobs/:job/data", "data"],
];
