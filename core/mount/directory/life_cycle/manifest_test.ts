import { deepStrictEqual, strictEqual } from "node:assert/strict";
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
