import { deepStrictEqual } from "node:assert/strict";
import { FILES_RECORD, withMachines } from "../../../../tests/support/directory_machine.ts";

Deno.test("after a power loss, a copy of a newly named database is set aside if only its content has changed", () =>
  withMachines(async (a, b) => {
    await (await b.mount()).put("db", "old");
    await b.stop();
    await a.mount();
    await a.stop();
    // The content reached the disk, but the new times did not.
    const before = b.disk.status("db")!;
    await b.unmounted.write("db", 0, new TextEncoder().encode("new"));
    const status = b.disk.status.bind(b.disk);
    b.disk.status = (path) => status(path) && path === "db" ? before : status(path);
    await b.unmounted.put(".walraft/in-use.earlier", "");
    a.record = b.record = { ...FILES_RECORD, named: [{ path: "db", database: "named" }] };
    await a.upload();
    await b.mount();
    deepStrictEqual(b.kept, { db: "new" });
  }));

Deno.test("a copy of a newly named database stays while the cluster's files are incomplete", () =>
  withMachines(async (a, b) => {
    await (await b.mount()).put("db", "old");
    await b.stop();
    await a.mount();
    await a.stop();
    a.record = b.record = { ...FILES_RECORD, named: [{ path: "db", database: "named" }] };
    await a.upload();
    b.afterQuery = (_, rows) =>
      JSON.parse(JSON.stringify(rows).replaceAll('isComplete\\":1', 'isComplete\\":0'));
    await b.prepare().catch(() => {});
    deepStrictEqual([b.disk.text("db"), b.kept], ["old", {}]);
  }));
