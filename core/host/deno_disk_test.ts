import assert from "node:assert/strict";
import { DataDirLock } from "./data_dir_lock.ts";
import { DenoDisk } from "./deno_disk.ts";

Deno.test("a node's files are accessible only to their owner", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const parent = await Deno.makeTempDir({ prefix: "walraft_disk_" });
  const umask = Deno.umask(0);
  try {
    const directory = `${parent}/cluster/data`;
    DataDirLock.take(directory).release();
    const disk = new DenoDisk(directory);
    disk.makeDirectory("log/segments");
    disk.openFile("log/segments/1", "write").close();
    new DenoDisk(`${parent}/other`);
    const modeOf = (path: string) => (Deno.statSync(`${parent}/${path}`).mode ?? 0) & 0o777;
    for (
      const path of ["cluster", "cluster/data", "cluster/data/log", "cluster/data/log/segments", "other"]
    ) {
      assert.equal(modeOf(path), 0o700, path);
    }
    for (const path of ["lock", "log/segments/1"]) assert.equal(modeOf(`cluster/data/${path}`), 0o600, path);
  } finally {
    Deno.umask(umask);
    await Deno.remove(parent, { recursive: true });
  }
});
