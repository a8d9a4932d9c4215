import assert from "node:assert/strict";
import { DataDirLock, rejectedBySystem } from "./data_dir_lock.ts";

Deno.test("DataDirLock excludes a second process, names the holder, and is released when the holder exits", async () => {
  const directory = `${await Deno.makeTempDir({ prefix: "walraft_lock_" })}/data`;
  try {
    const source = `import { DataDirLock } from ${
      JSON.stringify(new URL("./data_dir_lock.ts", import.meta.url).href)
    };
      DataDirLock.take(${JSON.stringify(directory)});
      console.log("taken");
      await Deno.stdin.read(new Uint8Array(1));`;
    const child = new Deno.Command(Deno.execPath(), {
      args: ["eval", "--no-lock", source],
      stdin: "piped",
      stdout: "piped",
    }).spawn();
    const output = child.stdout.getReader();
    const { value } = await output.read();
    assert.match(new TextDecoder().decode(value), /taken/);
    assert.throws(
      () => DataDirLock.take(directory),
      new RegExp(`Cannot use the data directory .*: process ${child.pid} uses it; stop that process`),
    );
    await output.cancel();
    await child.stdin.close();
    await child.status;
    const lock = DataDirLock.take(directory);
    assert.throws(() => DataDirLock.take(directory), new RegExp(`process ${Deno.pid} uses it`));
    lock.release();
    DataDirLock.take(directory).release();
  } finally {
    await Deno.remove(directory.slice(0, -"/data".length), { recursive: true });
  }
});

Deno.test("a permission error names the data directory and explains how to change its owner", () => {
  const { message } = rejectedBySystem("/srv/walraft", new Error("Permission denied (os error 13)"));
  assert.match(
    message,
    /^Cannot use the data directory \/srv\/walraft: Permission denied .* chown -R USER \/srv\/walraft$/,
  );
});
