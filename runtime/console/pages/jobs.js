// SPDX-License-Identifier: Apache-2.0
//
// The list of jobs.
import { command, head, problems } from "../parts/ui.js";
import { jobsTable } from "./overview.js";

export default (page) => () => [head("Jobs"),
    problems(page.status.problems.filter((p) => p.place === "jobs")),
    jobsTable(page), command("status")];
