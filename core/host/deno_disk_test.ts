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

// Only a power loss reveals a missing fsync, so this test watches the system calls.
Deno.test("syncing a file or directory waits for fsync and reports its failure (promise 1)", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft_disk_" });
  const disk = new DenoDisk(directory);
  disk.makeDirectory("log");
  const file = disk.openFile("log/1", "write");
  const { sync, syncData } = Deno.FsFile.prototype;
  const fail = () => Promise.reject(new Error("Input/output error"));
  Object.assign(Deno.FsFile.prototype, { sync: fail, syncData: fail });
  try {
    await assert.rejects(file.sync(), /Input\/output error/);
    await assert.rejects(disk.syncDirectory("log"), /Input\/output error/);
  } finally {
    Object.assign(Deno.FsFile.prototype, { sync, syncData });
    file.close();
    await Deno.remove(directory, { recursive: true });
  }
});
