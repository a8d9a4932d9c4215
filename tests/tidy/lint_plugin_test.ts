import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { importRejection, resolvePath } from "./import_rules.ts";
import plugin from "./lint_plugin.ts";

interface RuleCase {
  readonly rule: string;
  readonly file: string;
  readonly source: string;
}

const longFunction = `export function f(): void {\n${"  f();\n".repeat(69)}}\n`;
const note = (word: string): string => `// ${word}: later\nexport const a = 1;\n`;
const doNow = ["TO", "DO"].join("");

/** Code that each rule must reject. */
const BROKEN: readonly RuleCase[] = [
  ...["../writes/a.ts", "../group_options.ts", "../unlisted/a.ts"].map((path) => ({
    rule: "import-direction",
    file: "core/group/reads/a.ts",
    source: `import type { A } from "${path}"; export type B = A;`,
  })),
  {
    rule: "import-direction",
    file: "core/group/unlisted/a.ts",
    source: `import { a } from "../driver.ts"; a();`,
  },
  { rule: "import-direction", file: "core/base/ids.ts", source: `import { a } from "../codec/a.ts"; a();` },
  {
    rule: "import-direction",
    file: "core/base/ports.ts",
    source: `import { a } from "../raft/message.ts"; a();`,
  },
  { rule: "import-direction", file: "core/raft/raft.ts", source: `import { a } from "../log/log.ts"; a();` },
  { rule: "import-direction", file: "core/raft/raft.ts", source: `await import("../log/log.ts");` },
  { rule: "import-direction", file: "core/raft/raft.ts", source: `import { a } from "node:zlib"; a();` },
  {
    rule: "import-direction",
    file: "core/log/log.ts",
    source: `import { a } from "../raft/message.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "core/executor/a.ts",
    source: `import { a } from "../../sql/disk.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "core/node/node.ts",
    source: `import { a } from "../../sql/disk.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "core/host/disk.ts",
    source: `import type { A } from "../raft/raft.ts"; export type B = A;`,
  },
  {
    rule: "import-direction",
    file: "core/raft/raft.ts",
    source: `export type B = import("../log/log.ts").Log;`,
  },
  {
    rule: "import-direction",
    file: "net/peer/a.ts",
    source: `import { a } from "../../core/raft/message.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "net/client/a.ts",
    source: `import { a } from "../server/api/routes.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "net/server/http/a.ts",
    source: `import { a } from "../../../core/group/driver.ts"; a();`,
  },
  { rule: "import-direction", file: "net/server/a.ts", source: `import { a } from "../cli/a.ts"; a();` },
  {
    rule: "import-direction",
    file: "net/server/a.ts",
    source: `import { a } from "../protocols/line/a.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "net/embedded/a.ts",
    source: `import { a } from "../cli/node/a.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "net/server/processes/a.ts",
    source: `import { a } from "../../node/a.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "net/server/http/a.ts",
    source: `import { a } from "../../client/a.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "net/protocols/line/a.ts",
    source: `import { a } from "../mysql/a.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "core/raft/raft.ts",
    source: `import { a } from "../../tests/support/a.ts"; a();`,
  },
  { rule: "import-direction", file: "core/raft/raft.ts", source: `import { a } from "./raft_test.ts"; a();` },
  { rule: "import-direction", file: "net/new/a.ts", source: `import { a } from "../wire/frame.ts"; a();` },
  { rule: "pure-core", file: "core/raft/raft.ts", source: `export const a = Math.random();` },
  { rule: "pure-core", file: "core/raft/raft.ts", source: `export const a = Math["random"]();` },
  { rule: "pure-core", file: "core/raft/raft.ts", source: `export const a = Date.now();` },
  { rule: "pure-core", file: "core/raft/raft.ts", source: `export const a = new Date();` },
  { rule: "pure-core", file: "core/node/a.ts", source: `setTimeout(() => {}, 1);` },
  { rule: "pure-core", file: "core/node/a.ts", source: `globalThis.setInterval(() => {}, 1);` },
  { rule: "pure-core", file: "core/node/a.ts", source: `export const later = { after: setTimeout };` },
  { rule: "pure-core", file: "core/sql/vfs.ts", source: `export const a = Deno.args;` },
  { rule: "pure-core", file: "core/sql/vfs.ts", source: `export type A = Deno.FsFile;` },
  { rule: "pure-core", file: "core/pages/a.ts", source: `console.log(1);` },
  {
    rule: "no-private-keyword",
    file: "net/server/api/a.ts",
    source: `export class A { private a = 1; b() { return this.a; } }`,
  },
  {
    rule: "no-private-keyword",
    file: "net/server/api/a.ts",
    source: `export class A { constructor(private readonly a: number) {} }`,
  },
  { rule: "no-private-keyword", file: "net/server/api/a.ts", source: `export class A { private m() {} }` },
  { rule: "no-default-export", file: "net/server/api/a.ts", source: `export default 1;` },
  { rule: "no-default-export", file: "net/server/api/a.ts", source: `const a = 1; export { a as default };` },
  { rule: "no-barrel", file: "net/server/api/mod.ts", source: `export * from "./a.ts";` },
  { rule: "no-barrel", file: "net/server/api/mod.ts", source: `export { a } from "./a.ts";` },
  { rule: "no-spread-arguments", file: "net/server/api/a.ts", source: `rows.push(...more);` },
  { rule: "no-spread-arguments", file: "core/log/a.ts", source: `Math.max(0, ...sizes);` },
  { rule: "no-any", file: "tests/support/a.ts", source: `export const a: any = 1;` },
  { rule: "no-unfinished-note", file: "core/raft/a.ts", source: note(doNow) },
  { rule: "no-unfinished-note", file: "tests/sim/a.ts", source: note(["FIX", "ME"].join("")) },
  { rule: "function-length", file: "core/raft/a.ts", source: longFunction },
  {
    rule: "function-length",
    file: "main.ts",
    source: longFunction.replace("function f(): void {", "const f = () => {"),
  },
];

/** Similar code that each rule must allow. */
const INTACT: readonly RuleCase[] = [
  {
    rule: "import-direction",
    file: "core/base/ports.ts",
    source: `import type { A } from "../raft/message.ts"; export type B = A;`,
  },
  {
    rule: "import-direction",
    file: "core/log/log.ts",
    source: `import { type A } from "../raft/message.ts"; export type B = A;`,
  },
  {
    rule: "import-direction",
    file: "core/host/executor/executor_program.ts",
    source: `import { a } from "../../sql/disk.ts"; a();`,
  },
  { rule: "import-direction", file: "core/codec/crc32.ts", source: `import { a } from "node:zlib"; a();` },
  {
    rule: "import-direction",
    file: "core/node/node.ts",
    source: `import { a } from "../raft/raft.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "core/raft/raft_test.ts",
    source: `import { a } from "../../tests/support/a.ts"; a();`,
  },
  {
    rule: "import-direction",
    file: "net/client/a.ts",
    source: `import type { A } from "../../core/base/errors.ts"; export type B = A;`,
  },
  {
    rule: "import-direction",
    file: "net/node/start_node.ts",
    source: `import { a } from "../../core/host/disk.ts"; a();`,
  },
  { rule: "pure-core", file: "core/raft/raft_test.ts", source: `export const a = Math.random();` },
  { rule: "pure-core", file: "core/host/system_clock.ts", source: `export const a = performance.now();` },
  {
    rule: "pure-core",
    file: "core/host/executor/executor_program.ts",
    source: `export const a = Deno.args;`,
  },
  {
    rule: "pure-core",
    file: "core/raft/raft.ts",
    source:
      `export const a = { Date: 1, console: 2 }; export const b = a.Date + a.console + Math.floor(1.5);`,
  },
  {
    rule: "no-private-keyword",
    file: "net/server/api/a.ts",
    source: `export class A { #a = 1; b() { return this.#a; } }`,
  },
  { rule: "no-default-export", file: "net/server/api/a.ts", source: `export const a = 1;` },
  { rule: "no-barrel", file: "net/client/mod.ts", source: `export { a } from "./a.ts";` },
  { rule: "no-barrel", file: "net/server/api/a.ts", source: `const a = 1; export { a };` },
  {
    rule: "no-spread-arguments",
    file: "net/server/api/a.ts",
    source: `rows.push([...row]); forward(...given);`,
  },
  { rule: "no-any", file: "net/server/api/a.ts", source: `export const any: unknown = "any";` },
  { rule: "no-unfinished-note", file: "core/raft/a.ts", source: `export const a = "${doNow}";` },
  { rule: "function-length", file: "core/raft/a.ts", source: longFunction.replace("  f();\n", "") },
  { rule: "function-length", file: "core/raft/a_test.ts", source: longFunction },
];

function firedRules(each: RuleCase): string[] {
  const file = fileURLToPath(new URL(`../../${each.file}`, import.meta.url));
  return Deno.lint.runPlugin(plugin, file, each.source).map((diagnostic) => diagnostic.id);
}

const describeCase = (each: RuleCase): string => `${each.file}: ${each.source.slice(0, 60).split("\n")[0]}`;

for (const each of BROKEN) {
  Deno.test(`walraft/${each.rule} rejects ${describeCase(each)}`, () => {
    assert.deepEqual(new Set(firedRules(each)), new Set([`walraft/${each.rule}`]));
  });
}

for (const each of INTACT) {
  Deno.test(`walraft/${each.rule} allows ${describeCase(each)}`, () => {
    assert.deepEqual(firedRules(each), []);
  });
}

Deno.test("every lint rule has a failing and a passing example", () => {
  const rules = new Set(Object.keys(plugin.rules));
  assert.deepEqual(new Set(BROKEN.map((each) => each.rule)), rules);
  assert.deepEqual(new Set(INTACT.map((each) => each.rule)), rules);
});

Deno.test("deno lint loads the plugin through deno.json", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-lint-" });
  try {
    await Deno.writeTextFile(`${directory}/a.ts`, "export class A { private m(): void {} }\n");
    const { code, stdout } = await new Deno.Command(Deno.execPath(), {
      args: ["lint", "--config", "deno.json", "--json", `${directory}/a.ts`],
      cwd: new URL("../../", import.meta.url),
      stderr: "null",
    }).output();
    assert.match(new TextDecoder().decode(stdout), /walraft\/no-private-keyword/);
    assert.equal(code, 1);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("importRejection() names the directory, the target and the allowed imports", () => {
  assert.equal(
    importRejection("core/host/deno_disk.ts", "../raft/raft.ts", false),
    "core/host/ may not import core/raft/raft.ts; it may import core/host/, core/base/, core/sql_text/, core/codec/, core/log/, core/pages/, core/sql/, core/executor/, deno.json",
  );
  assert.equal(
    importRejection("core/log/log.ts", "../raft/output.ts", false),
    'core/log/ may import only types from core/raft/output.ts; write "import type"',
  );
});

Deno.test("resolvePath() follows parents and siblings", () => {
  assert.equal(resolvePath("core/raft/a.ts", "../base/b.ts"), "core/base/b.ts");
  assert.equal(resolvePath("main.ts", "./core/b.ts"), "core/b.ts");
});
