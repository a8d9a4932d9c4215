import { deepStrictEqual, doesNotMatch, match, ok, rejects, strictEqual } from "node:assert/strict";
import type { ClientCluster } from "../../../../tests/support/client_cluster.ts";
import {
  type DirectoryMachine,
  FILES_RECORD,
  withMachines,
} from "../../../../tests/support/directory_machine.ts";

async function store(machine: DirectoryMachine) {
  const files = await machine.mount();
  for (const path of ["same", "changed", "dir/old"]) await files.put(path, "old");
  await machine.stop();
  return machine.disk.describe();
}

async function unpack({ unmounted, disk }: DirectoryMachine) {
  await unmounted.put("same", "old");
  for (const path of ["changed", "dir", "new/file"]) await unmounted.put(path, "new");
  await unmounted.link("changed", "link");
  await unmounted.symlink("outside", "/etc");
  return disk.describe();
}

async function undo({ client }: ClientCluster, text: string) {
  const [, to] = /walraft rollback files --to (\S+)/.exec(text)!;
  await client.database("files").rollback({ to: to! });
}

async function mounted(machine: DirectoryMachine) {
  await machine.mount();
  await machine.stop();
  return machine.disk.describe();
}

async function databaseCount({ client }: ClientCluster) {
  return (await client.databases()).filter(({ name }) => name.startsWith("files")).length;
}

Deno.test("a replacement stores exactly the directory, and each one can be undone", () =>
  withMachines(async (a, b, fixture) => {
    const former = await store(a);
    const backup = await unpack(b);
    const first = await b.replace();
    deepStrictEqual([await mounted(b), await mounted(a), a.kept, b.kept], [backup, backup, {}, {}]);

    await (await a.mount()).put("late", "late");
    await a.crash();
    await a.unmounted.remove("new/file");
    const edited = a.disk.describe();
    const second = await a.replace();
    deepStrictEqual([await mounted(a), await mounted(b)], [edited, edited]);

    await undo(fixture, second);
    deepStrictEqual(await mounted(a), backup);
    await undo(fixture, first);
    deepStrictEqual([await mounted(a), await mounted(b)], [former, former]);
  }));

for (const ending of ["repeated", "undone"]) {
  Deno.test(`nothing accepts an interrupted replacement until it is ${ending}`, () =>
    withMachines(async (a, b, fixture) => {
      const former = await store(a);
      const backup = await unpack(b);
      await a.prepare();
      const interrupt = () => Promise.reject(new Error("interrupted"));
      b.beforeQuery = (sql) => sql.includes("FROM garbage") && interrupt();
      await rejects(b.replace(), /interrupted/);
      const printed = /walraft rollback files --to \S+/.exec(b.log)![0];
      match(b.log, /failed halfway/);
      await rejects(a.own(), /no complete copy/);
      await a.sleep(2_000);
      [b.beforeQuery, b.importNamed] = [() => {}, interrupt];
      await rejects(b.replace(), /interrupted/);
      for (const machine of [a, b]) {
        for (const work of ["mount", "upload", "setAside"] as const) {
          await rejects(machine[work](), new RegExp(`has not finished.*${printed}$`));
        }
      }
      b.importNamed = () => Promise.resolve();
      if (ending === "repeated") {
        ok((await b.replace()).includes(printed));
        deepStrictEqual([await mounted(a), await databaseCount(fixture)], [backup, 2]);
      }
      await undo(fixture, printed);
      deepStrictEqual(await mounted(a), former);
    }));
}

Deno.test("a replacement that cannot work fails before its first change", () =>
  withMachines(async (a, b, fixture) => {
    await b.unmounted.makeDirectories("dir");
    await rejects(b.replace(), /files has no files to replace/);
    const former = await store(a);
    await rejects(b.replace(), /it has no files, so --replace would only delete/);
    await b.unmounted.put("x".repeat(5_000), "");
    await rejects(b.replace(), { reason: "path too long" });
    await b.unmounted.remove("x".repeat(5_000));
    await b.unmounted.put("file", "new");
    const { open } = b.disk;
    b.disk.open = () => {
      throw new Error("Permission denied");
    };
    await rejects(b.replace(), /Permission denied/);
    b.disk.open = open;
    doesNotMatch(b.log, /Replacing/);
    strictEqual(await databaseCount(fixture), 1);
    deepStrictEqual(await mounted(a), former);

    await fixture.client.database("files").branch("copy");
    b.record = { ...FILES_RECORD, database: "copy", excludes: [] };
    await rejects(b.replace(), /cannot change the mount's options; pass --files copy --exclude/);
    match(await a.upload(), /no local changes/);
  }));
