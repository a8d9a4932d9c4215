/** The directories whose checks protect permissions, fences, durability or results, and their nearby tests. */
import { existsSync } from "node:fs";

/** Each directory is also tested by the test files inside it. The first match counts. */
export const NEARBY_TESTS: Readonly<Record<string, readonly string[]>> = {
  "net/server/sessions": [],
  "net/server/access": [],
  "core/log": [],
  "core/sql/journal": ["core/group/concurrent", "net/server/sessions/concurrent_test.ts"],
  "core/group/concurrent": ["core/sql/journal", "net/server/sessions/concurrent_test.ts"],
  "core/group/fleet": ["tests/node/fleet_copies_test.ts"],
  "core/archive": ["net/cli/admin/erase_copies_test.ts"],
  "core/group/erasure": ["net/cli/admin/erase_test.ts", "net/cli/admin/erase_copies_test.ts"],
  "core/sql/writer": [],
  "core/executor/inline": ["tests/node/inline_handover_test.ts"],
  "core/executor/spool": [],
  "net/cli/backup": [],
  "net/cli/load": [],
  "net/client/calls": [],
  "net/client/orm": ["net/client/lost_triggers_test.ts"],
  "net/client/streams": [],
  "net/client/undo": ["net/cli/backup/undo_test.ts"],
  "core/mount": [],
  "net/mount/connection": [],
  "net/mount/directory": ["tests/mount/files_test.ts"],
  "net/mount/files": [
    "tests/mount/file_system_test.ts",
    "tests/mount/guarded_operations_test.ts",
    "tests/mount/standby_test.ts",
  ],
  "net/mount/fuse": ["tests/mount/file_system_test.ts"],
  "net/mount": [
    "tests/mount/directory_test.ts",
    "tests/mount/hazards_test.ts",
    "tests/mount/takeover_test.ts",
  ],
  "net/server/http/call_socket": [],
  "net/server/relay": [],
  "net/protocols/mysql/session": [],
  "net/protocols/mysql/locks": ["net/protocols/mysql/session"],
};

/** Returns the test files and directories that must catch a bug in this source file. */
export function nearbyTests(file: string): string[] {
  // A mount runs in its own process, so the tests of its modules are in `tests/mount`.
  const ownTest = file.replace(/^net\/mount\/(?:.*\/)?(.*)\.ts$/, "tests/mount/$1_test.ts");
  const hasOwnTest = ownTest !== file && existsSync(new URL(`../../${ownTest}`, import.meta.url));
  return [...new Set([...testsOfArea(file), ...hasOwnTest ? [ownTest] : []])];
}

function testsOfArea(file: string): string[] {
  const area = Object.keys(NEARBY_TESTS).find((directory) => file.startsWith(`${directory}/`));
  if (area !== undefined) return [area, ...NEARBY_TESTS[area] ?? []];
  const directory = file.slice(0, file.lastIndexOf("/"));
  return directory === "core/node" ? [directory, "tests/node"] : [directory];
}
