/** Runs the shell in a pseudo-terminal created by `script`. */
import assert from "node:assert/strict";
import { stripVTControlCharacters } from "node:util";
import { selfCommand } from "../../net/cli/self_command.ts";
import { PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

const ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";
const STEPS: readonly (readonly [keys: string, screen: RegExp])[] = [
  ["", /main> $/],
  ['CREATE TABLE city (name, "zip code"); BEGIN;\r', /main\*> $/],
  ["INSERT INTO CI\t", /INTO city$/],
  [" VALUES\t('a\tb', 7);\r", /1 row changed[^]*lock\)> $/],
  ["SELECT hex(name), z\t", /, "zip code"$/],
  [" FROM city;\r", /610962[^]*lock\)> $/],
  [`SELECT ${"1 + ".repeat(20)}1 AS na\t`, /na\t/],
  [";\r", /21[^]*lock\)> $/],
  [".dump\r", /uncommitted[^]*COMMIT;[^]*lock\)> $/],
  ["SELEC;\rCOMMIT;\r", /Cannot COMMIT[^]*lock\)> $/],
  [`${ENDLESS};\r`, /main: \d+ s/],
  ["\x03", /cancelled[^]*ROLLBACK\)> $/],
  ["ROLLBACK; BEGIN; INSERT INTO city VALUES (1, 2);\r", /1 row changed[^]*lock\)> $/],
  ["\x04", /rolled back/],
];

Deno.test("on a terminal, the shell completes names, and rolls back on Ctrl-C and Ctrl-D", async () => {
  await using cluster = await ProcessCluster.start(3);
  const node = cluster.nodes[2]!;
  const words = [
    ...selfCommand({}, Deno.execPath(), PRESENT_PROGRAM),
    "shell",
    `--url=${node.url}`,
    `--history=${cluster.directory}/history`,
  ];
  await using terminal = new Deno.Command("script", {
    args: ["-qc", `stty cols 120; exec ${words.map((word) => `'${word}'`).join(" ")}`, "/dev/null"],
    env: { TERM: "xterm" },
    stdin: "piped",
    stdout: "piped",
    signal: AbortSignal.timeout(25_000),
  }).spawn();
  const keyboard = terminal.stdin.getWriter();
  const output = terminal.stdout.pipeThrough(new TextDecoderStream()).values();
  for (const [keys, expected] of STEPS) {
    await keyboard.write(new TextEncoder().encode(keys));
    for (let screen = ""; !expected.test(stripVTControlCharacters(screen));) {
      const { done, value } = await output.next();
      assert.ok(!done, `Expected ${expected} in ${JSON.stringify(screen)}`);
      screen += value;
    }
  }
  await Array.fromAsync(output);
  await keyboard.close();
  const { body } = await node.request("POST", "/v1/databases/main/execute", {
    sql: "DELETE FROM city",
    timeout_ms: 5_000,
  });
  assert.equal(body.changes, 0);
});
