/** Each kind of change reaches a successor on its own, also if a batch fails. */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { DirectoryMachine, withMachines } from "../../../../tests/support/directory_machine.ts";
import type { GuardedFiles } from "../../../../tests/support/guarded_files.ts";
import { CHUNK_BYTES } from "../stored_format.ts";

type Change = (files: GuardedFiles, path: string) => Promise<unknown>;

const BYTE = Uint8Array.of(1);
const SIZE = 3 * CHUNK_BYTES;

/** The bytes beyond the cut must come back as zeros. */
function cutTo(size: number): Change {
  return (files, path) => Promise.all([files.truncate(path, size), files.truncate(path, SIZE)]);
}

const ATTRIBUTES: Record<string, Change> = {
  owner: (files, path) => files.change(path, { uid: 7 }),
  group: (files, path) => files.change(path, { gid: 8 }),
  mode: (files, path) => files.change(path, { mode: files.disk.status(path)!.mode ^ 0o010 }),
  time: (files, path) => files.change(path, { modifiedNs: 9n }),
};

/** Each one changes the disk before it first waits. */
const CHANGES: Record<string, Change> = {
  ...ATTRIBUTES,
  write: (files, path) => files.write(path, 0, BYTE),
  cut: cutTo(CHUNK_BYTES + 5),
  "short cut": cutTo(5),
  emptied: cutTo(0),
  shortened: (files, path) => files.truncate(path, CHUNK_BYTES),
  linked: (files, path) => files.link(path, `${path} link`),
  renamed: (files, path) => files.rename(path, `${path} moved`),
  removed: (files, path) => files.remove(path),
};

Deno.test("a change survives a failed batch, whether it was part of that batch or made during it", () =>
  withMachines(async (a, standby, fixture) => {
    const files = await a.mount();
    const each = (phase: string, change?: Change) =>
      Promise.all(Object.entries(CHANGES).map(([name, own]) => (change ?? own)(files, `${phase} ${name}`)));
    for (const phase of ["in", "during", "both"]) {
      for (const name of Object.keys(CHANGES)) await files.put(`${phase} ${name}`, "x".repeat(SIZE));
    }
    await files.guard.sync();
    await standby.prepare();
    await fixture.client.setQuota("files", { sizeBytes: 100_000 });

    const changed = [each("in"), each("both", cutTo(2 * CHUNK_BYTES + 5)), files.create("large")];
    await Promise.all(changed);
    const grown = files.write("large", 0, new Uint8Array(2_000_000).fill(1));
    const failed = rejects(async () => await files.guard.sync(), { reason: "no space" });
    await Promise.all([grown, each("during"), each("both"), failed]);
    await fixture.client.setQuota("files", { sizeBytes: 100_000_000 });
    await a.stop();

    const expected = a.disk.describe();
    await standby.own();
    deepStrictEqual(standby.disk.describe(), expected);
    await standby.stop();
    const fresh = new DirectoryMachine(fixture, 3);
    await fresh.mount();
    await fresh.stop();
    deepStrictEqual(fresh.disk.describe(), expected);
    const orphans =
      "SELECT key FROM chunks WHERE key >> 28 NOT IN (SELECT inode FROM files UNION SELECT * FROM garbage)";
    deepStrictEqual((await fixture.client.database("files").query(orphans)).rows, []);
  }));

for (const way of ["through the mount", "while unmounted"]) {
  Deno.test(`a change of one attribute ${way} reaches a successor`, () =>
    withMachines(async (a, b) => {
      let files = await a.mount();
      const names = Object.keys(ATTRIBUTES);
      for (const name of names) {
        await files.put(`file ${name}`, name);
        await files.makeDirectories(`directory ${name}`);
        await files.symlink(`link ${name}`, "target");
      }
      await a.stop();
      await b.mount();
      await b.stop();
      files = way === "through the mount" ? await a.mount() : a.unmounted;
      for (const [name, change] of Object.entries(ATTRIBUTES)) {
        for (const kind of ["file", "directory", "link"]) await change(files, `${kind} ${name}`);
      }
      const changed = a.disk.describe();
      await (files === a.unmounted ? a.upload() : a.stop());
      await b.mount();
      // An upload does not count a new modification time alone as an edit.
      const isCompared = (line: string) => files !== a.unmounted || !/^\w+ time /.test(line);
      deepStrictEqual(b.disk.describe().filter(isCompared), changed.filter(isCompared));
    }));
}

Deno.test("a machine without a manifest notices a file that differs in only one attribute", () =>
  withMachines(async (a, b) => {
    for (const [name, change] of Object.entries(ATTRIBUTES)) {
      for (const { unmounted } of [a, b]) await unmounted.put(name, name);
      await change(b.unmounted, name);
    }
    await a.upload();
    await rejects(b.mount(), /\(added: group, mode, owner\)/);
  }));
