import { deepStrictEqual, match } from "node:assert/strict";
import { PEOPLE, PROGRAM_0_2, PROGRAM_0_3, PROGRAM_0_4, runProgram } from "./upgrade_programs.ts";
import { withClient } from "./with_server.ts";

Deno.test("a kept release runs the programs that were written for it", async () => {
  await withClient(async (client) => {
    await client.run("SET walraft_release = '0.2'", PEOPLE);
    const programs = [
      ["0.2", PROGRAM_0_2],
      ["0.3", PROGRAM_0_3],
      ["0.4", PROGRAM_0_4],
      ["unknown", PROGRAM_0_3],
      ["unknown", PROGRAM_0_4],
    ] as const;
    for (const [release, program] of programs) {
      await client.run(`SET walraft_release = '${release}', sql_mode = DEFAULT`);
      await runProgram(client, program);
    }
  });
});

Deno.test("if the release is unknown, a write with an ambiguous || fails", async () => {
  await withClient(async (client) => {
    await client.run("SET walraft_release = unknown", PEOPLE, "INSERT INTO p (id, n) VALUES (1, 4)");
    const update = await client.prepare("UPDATE p SET phone = id || ?");
    deepStrictEqual([Object(await update("x")).changes, Object(await update(2n)).error], [1, 1235]);
    await client.run("SELECT id || n FROM p");
    match(String(await client.rows("SHOW WARNINGS")), /walraft compat/);
    await runProgram(client, [
      ["DELETE FROM p WHERE id = 2 || n", 1235],
      ["DELETE FROM p WHERE id = 2 OR id || 'a' = phone", 1235],
      ["UPDATE p SET phone = phone || 'a' WHERE id = 1 || id = 2", 1235],
      ["CREATE VIEW v AS SELECT id || n AS a FROM p", 1235],
      ["SET sql_mode = CONCAT(@@sql_mode, ',NO_ZERO_DATE')"],
      ["UPDATE p SET n = id || n", 1235],
      ["SET sql_mode = CONCAT(@@sql_mode, ',PIPES_AS_CONCAT')"],
      ["UPDATE p SET n = id || n"],
      ["SET sql_mode = ''"],
      ["UPDATE p SET phone = id || n"],
      ["SELECT n, phone FROM p", "14|1"],
    ]);
  });
});
