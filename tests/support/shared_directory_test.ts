import assert from "node:assert/strict";
import { sharedDirectory } from "./shared_directory.ts";

Deno.test("sharedDirectory() fills a directory once for concurrent callers", async () => {
  const name = crypto.randomUUID();
  let fills = 0;
  const read = async (): Promise<string> => {
    const directory = await sharedDirectory(name, (empty) => Deno.writeTextFile(`${empty}/a`, `${++fills}`));
    return await Deno.readTextFile(`${directory}/a`);
  };
  assert.deepEqual(await Promise.all([read(), read(), read()]), ["1", "1", "1"]);
});

Deno.test("sharedDirectory() discards the files of a failed attempt", async () => {
  const name = crypto.randomUUID();
  const failed = sharedDirectory(name, async (empty) => {
    await Deno.writeTextFile(`${empty}/partial`, "");
    throw new Error("download failed");
  });
  await assert.rejects(failed, /download failed/);
  const directory = await sharedDirectory(name, (empty) => Deno.writeTextFile(`${empty}/whole`, ""));
  assert.deepEqual([...Deno.readDirSync(directory)].map((entry) => entry.name), ["whole"]);
});
