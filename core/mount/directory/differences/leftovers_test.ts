import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { record } from "../../../../tests/mount/operator/contents.ts";
import { type DirectoryMachine, withMachines } from "../../../../tests/support/directory_machine.ts";
import { CHUNK_BYTES } from "../stored_format.ts";

const LARGE = Buffer.concat(Array.from({ length: 40 }, (_, number) => record(number, CHUNK_BYTES)));

async function storeAndCrash(machine: DirectoryMachine, otherName?: string): Promise<void> {
  const files = await machine.mount();
  await files.put("large", LARGE);
  if (otherName !== undefined) await files.link("large", otherName);
  await files.guard.sync();
  await machine.sleep(2_500);
  await machine.crash();
}

Deno.test("a repair does not overwrite what was written to the file after its copy was set aside", () =>
  withMachines(async (a) => {
    await storeAndCrash(a);
    await a.unmounted.write("large", 0, Buffer.from("unsent"));
    const open = a.disk.open.bind(a.disk);
    a.disk.open = (...given) => {
      if (given[0] !== "large" || given[1] !== "write") return open(...given);
      a.disk.open = open;
      using file = open(...given);
      file.writeAt(Buffer.from("late edit"), LARGE.length);
      return open(...given);
    };
    await a.mount().catch(() => a.mount());
    ok(LARGE.equals(a.disk.bytes("large")));
    const copies = a.disk.paths.filter((path) => /set-aside.*large/.test(path));
    ok(copies.some((path) => a.disk.text(path).endsWith("late edit")));
  }));

Deno.test("two changed copies of one linked file are both kept, and become links again", () =>
  withMachines(async (a, b) => {
    await storeAndCrash(a, "other");
    await a.unmounted.remove("other");
    await a.unmounted.put("other", LARGE);
    for (const path of ["large", "other"]) await a.unmounted.write(path, 0, Buffer.from(path));
    await a.mount();
    await a.stop();
    await b.mount();
    deepStrictEqual([a.kept.large?.slice(0, 5), a.kept.other?.slice(0, 5)], ["large", "other"]);
    equal(a.disk.status("large")!.identity, a.disk.status("other")!.identity);
    deepStrictEqual(a.disk.describe(), b.disk.describe());
  }));

Deno.test("a repair gives a leftover the cluster's length before it records the file as equal", async () => {
  for (const length of [LARGE.length + 6, LARGE.length + CHUNK_BYTES, LARGE.length - 6]) {
    await withMachines(async (a) => {
      await storeAndCrash(a);
      {
        using file = a.disk.open("large", "write");
        file.writeAt(Buffer.from("unsent"), length - 6);
        file.truncate(length);
      }
      const { identity } = a.disk.status("large")!;
      // The download that follows would correct the length too, but it may be interrupted.
      const open = a.disk.open.bind(a.disk);
      let edits = 0;
      a.disk.open = (...given) => {
        if (given[0] === "large" && given[1] === "write") edits++;
        return open(...given);
      };
      await a.mount();
      equal(edits, 1);
      equal(a.disk.status("large")!.identity, identity, "the file was not repaired in place");
      ok(LARGE.equals(a.disk.bytes("large")), `${length} bytes`);
    });
  }
});
