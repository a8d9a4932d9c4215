/** A test that starts walraft with all permissions cannot notice that the shipped program lacks one. */
import type { Check } from "./checks.ts";

/** The files that start a tool with all permissions, each with a pattern for the line that does so. */
const TOOLS: Readonly<Record<string, RegExp>> = {
  "bench/support/job_process.ts": /execPath/,
  "bench/smoke_soak.ts": /URL\(script/,
  "tests/build/containers/containers_soak.ts": /UNSHARE/,
  "tests/build/npm_install_test.ts": /const build/,
  "tests/build/npm_package_test.ts": /orders\.test/,
  "tests/clients/apps/offline.ts": /--cached-only/,
  "tests/clients/tls_test.ts": /PROGRAM, url/,
  "tests/guards/trial_process.ts": /allow-all/,
  "tests/sim/plant_canary.ts": /tests\/sim/,
  "tests/tiers/run_job.ts": /allow-all/,
};

const TEST_CODE = /^(bench|tests)\/.*\.ts$|_(test|soak)\.ts$/;
/** Matches the flag as an argument, or in a shell command. */
const ALL_PERMISSIONS = /(["'`]|\brun (-\S+ )*)(-A|--allow-all)\b/;
const COMMENT_OR_USAGE = /^\s*(\/\/|\/?\*)|deno run -A (bench|tests)\//;

export const shippedPermissions: Check = (files) =>
  [...files].filter(([path]) => TEST_CODE.test(path) && !path.startsWith("tests/tidy/")).flatMap((
    [path, text],
  ) =>
    text.split("\n").flatMap((line, at) =>
      ALL_PERMISSIONS.test(line) && !COMMENT_OR_USAGE.test(line) && !TOOLS[path]?.test(line)
        ? [`${path}:${at + 1} grants all permissions; use PERMISSIONS from net/cli/self_command.ts`]
        : []
    )
  );
