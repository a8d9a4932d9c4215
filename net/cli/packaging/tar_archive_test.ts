import assert from "node:assert/strict";
import { type ParsedTarEntryWithData, unpackTar } from "modern-tar";
import { tarArchive } from "./tar_archive.ts";

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

Deno.test("tarArchive() is unpacked by tar with contents and modes intact", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-tar-" });
  try {
    const block = new Uint8Array(512).fill(7);
    const files = [
      { name: "run", bytes: bytesOf("#!/bin/sh\n"), executable: true },
      { name: "empty", bytes: new Uint8Array(), executable: false },
      { name: "long".repeat(30), bytes: block, executable: false },
    ];
    await Deno.writeFile(`${directory}/archive.tar`, await tarArchive(files));
    const { success, stderr } = await new Deno.Command("tar", {
      args: ["-xof", "archive.tar"],
      cwd: directory,
    })
      .output();
    assert.equal(new TextDecoder().decode(stderr), "");
    assert.ok(success);
    for (const file of files) {
      assert.deepEqual(await Deno.readFile(`${directory}/${file.name}`), file.bytes);
      const { mode } = await Deno.stat(`${directory}/${file.name}`);
      assert.equal(((mode ?? 0) & 0o100) !== 0, file.executable, file.name);
    }
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("tarArchive() stores no time, so that builds are reproducible", async () => {
  const files = [{ name: "a", bytes: bytesOf("b"), executable: false }];
  const [{ header }] = await unpackTar(await tarArchive(files)) as [ParsedTarEntryWithData];
  assert.deepEqual([header.mtime, header.uid, header.gid], [new Date(0), 0, 0]);
});
