import assert from "node:assert/strict";
import { LIMITS } from "../../core/base/limits.ts";
import project from "../../deno.json" with { type: "json" };
import manifest from "../../package.json" with { type: "json" };
import { PLANTED_BUGS } from "../explore/planted_bugs.ts";
import { CANARIES } from "../sim/canaries.ts";
import { RECORDING_CANARIES } from "../sim/recording_canaries.ts";
import { WITNESS_CANARIES } from "../sim/witness_canaries.ts";
import { canaryRuns } from "../sim/canary_runs.ts";
import { editedSource } from "../support/source_edit.ts";
import * as checks from "./checks.ts";
import { noImportCycles } from "./import_cycles.ts";
import { noCommitHashes } from "./manual_checks.ts";
import { repositoryFiles } from "./repository_files.ts";
import pure from "./pure.json" with { type: "json" };
import { shippedPermissions } from "./shipped_permissions.ts";

const NPX_DENO = "npx -y deno@2.9.11";

interface TidyRule {
  readonly name: string;
  readonly check: checks.Check;
  /** A sample repository that breaks the rule. The rule's error message must match `complaint`. */
  readonly broken: Readonly<Record<string, string>>;
  readonly complaint: RegExp;
}

const RULES: readonly TidyRule[] = [
  {
    name: "relative links in pages resolve",
    check: checks.linksAlive,
    broken: { "core/README.md": "[log](log/README.md) [gone](raft/README.md)", "core/log/README.md": "" },
    complaint: /^core\/README\.md: link to raft\/README\.md is dead; there is no core\/raft\/README\.md$/,
  },
  {
    name: "links to headings resolve",
    check: checks.linksAlive,
    broken: {
      "core/README.md": "# The `log` here\n[log](#the-log-here) [gone](../README.md#gone)",
      "README.md": "",
    },
    complaint: /^core\/README\.md: link to \.\.\/README\.md#gone is dead; README\.md has no such heading$/,
  },
  {
    name: "files listed in the tables of pages exist",
    check: checks.listedFilesExist,
    broken: { "core/README.md": "| `a.ts`, `b.ts` | idea |\n| idea | `c.ts` |", "core/a.ts": "" },
    complaint: /^core\/README\.md lists b\.ts, but there is no core\/b\.ts$/,
  },
  {
    name: "files that pages and comments name exist",
    check: checks.namedFilesExist,
    broken: {
      "core/README.md":
        "```\ncore/log ── core/sql/pool\n```\n`x_test.ts` is beside `x.ts`, as in `log/log.ts`",
      "core/log/log.ts": "// core/log/log.ts and `log.ts`\nconst path = `gone.ts`;",
    },
    complaint: /^core\/README\.md mentions core\/sql\/pool, which does not exist$/,
  },
  {
    name: "tests start the program with the shipped permissions",
    check: shippedPermissions,
    broken: { "net/a_test.ts": `// deno run -A\nconst args = ["run", "-A", MAIN];` },
    complaint: /^net\/a_test\.ts:2 grants all permissions/,
  },
  {
    name: "every limit is used",
    check: checks.limitsUsed(Object.keys(LIMITS)),
    broken: {
      "core/a.ts": Object.keys(LIMITS).filter((name) => name !== "segmentBytesMax").join(" "),
      "core/base/limits/cluster.ts": "segmentBytesMax",
      "core/a_test.ts": "segmentBytesMax",
    },
    complaint: /segmentBytesMax/,
  },
  {
    name: "every source file is reachable from an entry point",
    check: checks.noOrphans,
    broken: {
      "main.ts": `import { a } from "./core/a.ts"; new Executor(new URL("./core/w.ts", import.meta.url));`,
      "core/a.ts": "",
      "core/w.ts": "",
      "core/b.ts": "",
      "core/b_test.ts": `import { b } from "./b.ts";`,
    },
    complaint: /^core\/b\.ts: no entry point imports it/,
  },
  {
    name: "imports of values form no cycles",
    check: noImportCycles,
    broken: {
      "core/a.ts": `import {\n  b,\n  type B,\n} from "./b.ts";\nimport { d } from "./d.ts";`,
      "core/b.ts": `export * from "./c.ts";`,
      "core/c.ts": `import "./a.ts";`,
      "core/d.ts": `import type { A } from "./a.ts";\nconst a = await import("./a.ts");`,
    },
    complaint: /^core\/a\.ts, core\/b\.ts, core\/c\.ts import each other/,
  },
  {
    name: "every promise of core/README.md is cited by a test",
    check: checks.promisesCited,
    broken: {
      "core/README.md": "promises 1, 2, 3, 4, 5, 6 and 7",
      "core/a_test.ts": "promises 1, 2 and 3; promise 4; promises 5, 7",
      "core/a.ts": "promise 6",
    },
    complaint: /^no test cites promise 6/,
  },
  {
    name: "every test is in a file that a tier runs",
    check: checks.testsRun,
    broken: {
      "core/a_test.ts": `import "../tests/contracts/a.ts"; Deno.test("a", () => {});`,
      "tests/contracts/a.ts": `Deno.test("contract", () => {});`,
      "tests/upgrade/rounds_soak.ts": `Deno.test("rounds", () => {});`,
      "tests/upgrade/upgrade.ts": `Deno.test("never run", () => {});`,
    },
    complaint: /^tests\/upgrade\/upgrade\.ts: name it /,
  },
  {
    name: "the manual names releases, not commits",
    check: noCommitHashes,
    broken: { "docs/a.md": "Since `365f2a9a`: ed25519, 86400000, defaced", "CHANGELOG.md": "e607fefe" },
    complaint: /^docs\/a\.md: 365f2a9a /,
  },
  {
    name: "file names are descriptive and in snake_case",
    check: checks.namesKept,
    broken: { "core/pageStore.ts": "", "core/page_store_test.ts": "" },
    complaint: /^core\/pageStore\.ts/,
  },
  {
    name: "tasks named in pages exist",
    check: checks.tasksExist(Object.keys(project.tasks)),
    broken: { "README.md": "`deno task test`, `npx -y deno@2.9.11 task gone`" },
    complaint: /^README\.md: "deno@2\.9\.11 task gone" is not a task/,
  },
  {
    name: "README.md gives the commands for a machine with Node only",
    check: checks.readmeCommands(["npm install --global .", "walraft demo", `${NPX_DENO} task test`]),
    broken: { "README.md": "npm install --global . && walraft demo" },
    complaint: /task test/,
  },
];

const filesOnce = repositoryFiles();

for (const rule of RULES) {
  Deno.test(`tidy: ${rule.name}`, async () => {
    const problems = rule.check(await filesOnce);
    assert.ok(problems.length === 0, `${problems.length} problems:\n  ${problems.join("\n  ")}`);
  });

  Deno.test(`tidy detects a violation: ${rule.name}`, () => {
    const problems = rule.check(new Map(Object.entries(rule.broken)));
    assert.equal(problems.length, 1, problems.join("\n"));
    assert.match(problems[0] ?? "", rule.complaint);
  });
}

Deno.test("tidy: pure.json checks as strictly as deno.json", () => {
  const { lib, ...options } = pure.compilerOptions;
  assert.deepEqual(lib, ["es2023", "deno.web"]);
  const { jsx: _jsx, jsxImportSource: _source, ...strictness } = project.compilerOptions;
  assert.deepEqual(options, strictness);
});

Deno.test("tidy: the planted bugs still apply to the source code", async () => {
  const files = await filesOnce;
  const canaries = [...CANARIES, ...RECORDING_CANARIES, ...WITNESS_CANARIES];
  const edits = [...canaries.flatMap((canary) => canary.edits), ...PLANTED_BUGS.map(({ edit }) => edit)];
  for (const edit of edits) {
    const source = files.get(edit.file) ?? "";
    editedSource(source, edit);
    for (const [name] of edit.replace.matchAll(/(?<=\.)#\w+/g)) {
      assert.ok(
        new RegExp(`${name}\\b`).test(source),
        `A planted bug uses ${name}, which ${edit.file} lacks`,
      );
    }
  }
});

Deno.test("tidy: the canaries and their recorded runs match", () => {
  assert.deepEqual([...canaryRuns().keys()].sort(), CANARIES.map(({ name }) => name).sort());
});

Deno.test("tidy: .ci/run and the docs use the same Deno version", async () => {
  const versions = new Map<string, string>();
  for (const [path, text] of await filesOnce) {
    for (const [, version = ""] of text.matchAll(/\bdeno@(\d+\.\d+\.\d+)/g)) versions.set(version, path);
  }
  assert.ok(versions.size <= 1, `Different versions: ${JSON.stringify([...versions])}`);
});

Deno.test("tidy: package.json and deno.json have the same name, version and license", () => {
  for (const key of ["name", "version", "license"] as const) assert.equal(manifest[key], project[key], key);
});
