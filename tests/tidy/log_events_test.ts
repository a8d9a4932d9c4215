import { deepEqual } from "node:assert/strict";
import { LOG_EVENTS } from "../../core/base/monitoring/log_events.ts";
import { isTestRun } from "./import_rules.ts";
import { repositoryFiles } from "./repository_files.ts";

// The release test reads the table of events, so it cannot notice that the last use of an event was removed.
Deno.test("the source uses every event in the table", async () => {
  const used = new Set<string>();
  for (const [path, text] of await repositoryFiles()) {
    if (!/^(core|net)\/.*\.ts$/.test(path) || isTestRun(path)) continue;
    for (const [, name] of text.matchAll(/"([a-z_]+)"/g)) used.add(name!);
  }
  deepEqual(Object.keys(LOG_EVENTS).filter((name) => !used.has(name)), []);
});
