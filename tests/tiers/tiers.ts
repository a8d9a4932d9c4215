/** Assigns every test file to a tier. `tests/README.md` describes the tiers. */
import { SLOW_FILES } from "./recorded_times.ts";

export const TIERS = ["first", "ci", "extended"] as const;
export type Tier = typeof TIERS[number];

export const OTHER_TIERS: string = "The first tier omits the slower tests. To run them:\n" +
  "  deno task test tests/node  # every test in one directory or file\n" +
  "  .ci/run --since main       # the tests for your change\n" +
  "  .ci/run                    # everything that a change must pass";

export interface Placement {
  readonly tier: Tier;
  /**
   * - `together`: loaded in one isolate with other files, which saves loading the source and SQLite again.
   * - `alone`: a process of its own, because the file is long, or starts nodes or other programs.
   * - `sharing`: one process for the files that use `cluster/shared_cluster.ts`.
   * - `background`: the same at a low priority. The file must not depend on real time.
   */
  readonly runs: "together" | "alone" | "sharing" | "background";
}

/** These files are in the first tier unless they were measured as slow. */
const BY_COST: Placement = { tier: "first", runs: "together" };
const FIRST: Placement = { tier: "first", runs: "together" };
const CI: Placement = { tier: "ci", runs: "alone" };
const CI_SHARING: Placement = { tier: "ci", runs: "sharing" };
const CI_TOGETHER: Placement = { tier: "ci", runs: "together" };

/** The first pattern that matches a file's path applies. */
const PLACEMENTS: readonly (readonly [RegExp, Placement])[] = [
  [/^(core|tests\/(explore|node|sim))\/.*_soak\.ts$/, { tier: "ci", runs: "background" }],
  [/^(bench|tests\/(build|cluster|grpsqlite))\/.*_soak\.ts$/, CI],
  [/^tests\/cluster\/main_job_test\.ts$/, { tier: "first", runs: "alone" }],
  // Almost any change can break the repository's rules or outdate the generated reference.
  [/^tests\/(tidy\/.*|tiers\/.*|docs\/reference)_test\.ts$/, FIRST],
  // The main tests of access, recovery and undo are worth their cost.
  [/^net\/server\/access\/(access|granted_methods|granted_node|revocation|tokens)_test\.ts$/, FIRST],
  [/^core\/(log\/(log_crash|recovery|recovery_rules)|node\/start\/recover_data)_test\.ts$/, FIRST],
  [/^net\/(client\/undo\/.*|cli\/backup\/undo)_test\.ts$/, FIRST],
  [/^tests\/build\/(drizzle_1|typed_queries)_test\.ts$/, CI_SHARING],
  [/^tests\/cluster\/(export_load|jobs_command|tables)_test\.ts$/, CI_SHARING],
  [/^tests\/clients\/(migrations|rebuilds|wordpress)_test\.ts$/, CI_SHARING],
  [/^tests\/(clients\/apps|build\/recipes)\/.*_test\.ts$/, { tier: "extended", runs: "alone" }],
  [/^tests\/mount\/readers_test\.ts$/, { tier: "extended", runs: "alone" }],
  [
    /^tests\/(archive|build|clients|cluster|embedded|grpsqlite|isolation|libsql|mount|mysql\/differential)\/.*_test\.ts$/,
    CI,
  ],
  [/^tests\/dqlite\/(differential|go_dqlite)_test\.ts$/, CI],
  [/^tests\/releases\/(behavior|fleet_user)_test\.ts$/, CI],
  [/^tests\/scripts\/rebuild_outcomes_test\.ts$/, CI_TOGETHER],
  // These tests are quick, but they need Git, MinIO or other programs.
  [/^bench\/.*_test\.ts$/, CI_TOGETHER],
  [
    /\/(dump_database|program_version|released_formats|stored_forms|object_store_contract)_test\.ts$/,
    CI_TOGETHER,
  ],
  [/^(core|net)\/.*_test\.ts$/, BY_COST],
  [/^tests\/(contracts|docs|dqlite|explore|formats|mysql|node|paper|scenarios)\/.*_test\.ts$/, BY_COST],
  [/^tests\/(guards|pins|releases|scripts|sim|support)\/.*_test\.ts$/, BY_COST],
];

/** These files run a second time, with two serving processes per node. A rotating run selects two of them. */
export const SERVING_FILES: readonly string[] = [
  "tests/cluster/access_test.ts",
  "tests/cluster/activity_test.ts",
  "tests/cluster/calls_test.ts",
  "tests/cluster/limits_test.ts",
  "tests/cluster/write_options_test.ts",
  "tests/cluster/write_read_test.ts",
];

/**
 * `--since` runs these for every change: failover, crashes, the last release's upgrade and behavior, the executable,
 * a restore, a mount's takeover, and a MySQL client.
 */
export const CORE_FILES: readonly string[] = [
  "tests/build/executable_test.ts",
  "tests/clients/temporary_test.ts",
  "tests/cluster/backup_test.ts",
  "tests/cluster/crash_rounds_soak.ts",
  "tests/cluster/failures_test.ts",
  "tests/cluster/upgrade_rolling_test.ts",
  "tests/mount/takeover_test.ts",
  "tests/releases/behavior_test.ts",
];

/**
 * To stay within 45 minutes, the process tests with at least this much recorded CPU time take turns, except for
 * `CORE_FILES`. A rotating run of the whole CI tier includes one of their groups. `--since` and the release check
 * ignore the groups.
 */
export const TAKING_TURNS = { cpuSecondsMin: 10, groups: 3 } as const;

/** The release check runs this file for every release. */
export const STORED_RELEASES = "tests/cluster/upgrade_simultaneous_test.ts";

/**
 * The number of jobs among which the soak divides a file's matrices. A file with one matrix inside another must not
 * be listed, because each job would get a part of both, and most combinations would never run.
 */
export const SOAK_PARTS: Readonly<Record<string, number>> = {
  "bench/smoke_soak.ts": 4,
  "core/sql/recording/soundness_soak.ts": 2,
  "tests/cluster/mysql_upgrade_test.ts": 3,
  [STORED_RELEASES]: 3,
  "tests/explore/explore_soak.ts": 4,
  "tests/mount/files_kill_test.ts": 3,
  "tests/mount/files_operations_test.ts": 2,
  "tests/mount/system_calls_test.ts": 24,
  "tests/sim/canaries_soak.ts": 10,
  "tests/sim/sim_soak.ts": 20,
};

/** Whether the file's name marks it as a test. This includes the names that Deno itself would run. */
export function isTestFile(path: string): boolean {
  return /(^|[/_.])(test|soak)\.m?[jt]sx?$/.test(path);
}

/** Returns undefined if the file belongs to no tier. */
export function placementOf(path: string): Placement | undefined {
  const placement = ruleFor(path);
  return placement === BY_COST && SLOW_FILES.has(path) ? CI_TOGETHER : placement;
}

/** Whether the file's CPU time decides its tier. */
export function isPlacedByCost(path: string): boolean {
  return ruleFor(path) === BY_COST;
}

function ruleFor(path: string): Placement | undefined {
  return PLACEMENTS.find(([pattern]) => pattern.test(path))?.[1];
}
