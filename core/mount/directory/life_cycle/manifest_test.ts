import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { withMachines } from "../../../../tests/support/directory_machine.ts";
import { ChunkHashes, hashOf } from "../chunk_hashes.ts";
import { ENTRIES_PER_WRITE } from "./manifest.ts";

Deno.test("a manifest that is written in parts has every file with its own hash", () =>
  withMachines(async (a) => {
    const names = Array.from({ length: ENTRIES_PER_WRITE + 1 }, (_, number) => `\xe9${number}`);
    const files = await a.mount();
    for (const name of names) await files.put(name, name);
    await a.stop();
    using file = a.disk.open(".walraft/manifest-1.json", "read");
    const bytes = new Uint8Array(file.status().size);
    file.readAt(bytes, 0);
    const { entries, hashes } = JSON.parse(new TextDecoder().decode(bytes));
    deepStrictEqual(entries.map((entry: unknown[]) => entry.at(-1)).sort(), names.sort());
    for (const [index, entry] of entries.entries()) {
      strictEqual(
        ChunkHashes.decode(hashes[index]).has(0, hashOf(new TextEncoder().encode(entry.at(-1)))),
        true,
      );
    }
  }));

Deno.test("a manifest vouches for no stamp that has not lasted one tick of the file system's clock", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await files.put("quiet", "1");
    const savedPaths = () =>
      a.disk.status(".walraft/manifest-1.json") &&
      JSON.parse(a.disk.text(".walraft/manifest-1.json")).entries.map((entry: unknown[]) => entry.at(-1));
    while (!savedPaths()?.includes("quiet")) {
      await files.put("busy", "1");
      await files.guard.sync();
      await a.sleep(10);
    }
    deepStrictEqual(savedPaths(), ["quiet"]);
  }));

Deno.test("a manifest is written over several turns, and stays true although the files change meanwhile", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    for (let number = 0; number <= 2 * ENTRIES_PER_WRITE; number++) await files.put(`${number}`, "old");
    await files.guard.sync();
    const open = a.disk.open.bind(a.disk);
    const sizes = new Set<number>();
    let changed: Promise<unknown> | undefined;
    a.disk.open = (path, access) => {
      if (path.endsWith("manifest-1.json.new") && access === "create") {
        changed ??= (async () => {
          for (let count = 0; count < 4; count++) {
            await a.sleep(0);
            sizes.add(a.disk.status(path)?.size ?? 0);
            await files.rename(`${count}`, `moved-${count}`);
            await files.put(`${2 * ENTRIES_PER_WRITE - count}`, "new");
          }
        })();
      }
      return open(path, access);
    };
    while (changed === undefined) await a.sleep(100);
    await changed;
    await files.guard.sync();
    await a.sleep(100);
    ok(sizes.size > 2);
    const expected = a.disk.describe();
    await a.crash();
    await a.mount();
    deepStrictEqual([a.disk.describe(), a.kept], [expected, {}]);
  }));
