import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { CapturedOutput } from "../../../tests/support/captured_context.ts";
import { failing } from "../../../tests/support/stub_client.ts";
import { writeChunks } from "./file_stream.ts";
import { saveText } from "./save_database.ts";

/** A directory with one file, which has the text `old`. */
function start(): { path: string; contents(): string[] } & DisposableStack {
  const cleanup = new DisposableStack();
  const directory = cleanup.adopt(
    Deno.makeTempDirSync(),
    (path) => Deno.removeSync(path, { recursive: true }),
  );
  const path = `${directory}/saved`;
  Deno.writeTextFileSync(path, "old");
  const contents = (): string[] =>
    [...Deno.readDirSync(directory)].map(({ name }) => name).sort().map((name) =>
      Deno.readTextFileSync(`${directory}/${name}`)
    );
  return Object.assign(cleanup, { path, contents });
}

function save(
  path: string,
  chunks: AsyncIterable<string> = ReadableStream.from(["n", "ew"]),
): Promise<number> {
  return saveText(path, chunks, true, new CapturedOutput());
}

Deno.test("a saved file is complete and synced before it replaces the old one, which a failed sync keeps", async () => {
  using scene = start();
  const { prototype } = Deno.FsFile;
  scene.adopt(prototype.sync, (sync) => prototype.sync = sync);
  let atSync: string[] = [];
  prototype.sync = () => {
    atSync = scene.contents();
    return Promise.reject(new Error("I/O error"));
  };
  await rejects(save(scene.path), /Cannot write .*saved: I\/O error/);
  deepStrictEqual([atSync, scene.contents()], [["old", "new"], ["old"]]);
});

Deno.test("a failed download or rename keeps the old file, and leaves no partial one", async () => {
  using scene = start();
  async function* cutOff(): AsyncGenerator<string> {
    yield "ne";
    await failing("disk_full")();
  }
  await rejects(save(scene.path, cutOff()), { code: "disk_full" });
  scene.adopt(Deno.rename, (rename) => Deno.rename = rename);
  Deno.rename = () => Promise.reject(new Error("read-only"));
  await rejects(save(scene.path), /read-only/);
  deepStrictEqual(scene.contents(), ["old"]);
});

Deno.test("a new file is private, and a replaced one keeps its permissions", async () => {
  using scene = start();
  const { path } = scene;
  Deno.chmodSync(path, 0o640);
  await rejects(saveText(path, ReadableStream.from([]), false, new CapturedOutput()), /already exists/);
  for (const [file, mode] of [[path, 0o640], [`${path}-2`, 0o600]] as const) {
    deepStrictEqual([await save(file), Deno.statSync(file).mode! & 0o777], [3, mode]);
  }
  deepStrictEqual(scene.contents(), ["new", "new"]);
});

Deno.test("writeChunks() continues after a partial write", async () => {
  const written: number[] = [];
  const write = (bytes: Uint8Array): Promise<number> => {
    written.push(bytes[0]!);
    return Promise.resolve(1);
  };
  const chunks = ReadableStream.from([Uint8Array.of(1, 2, 3), Uint8Array.of(4)]);
  strictEqual(await writeChunks({ write } as Deno.FsFile, chunks), 4);
  deepStrictEqual(written, [1, 2, 3, 4]);
});

Deno.test("a save fails if its directory cannot be synced, unless the file system never does that", async () => {
  using scene = start();
  const { prototype } = Deno.FsFile;
  scene.adopt(prototype.sync, (sync) => prototype.sync = sync);
  let code = "EIO";
  prototype.sync = function () {
    return this.statSync().isDirectory
      ? Promise.reject(Object.assign(new Error(code), { code }))
      : Promise.resolve();
  };
  await rejects(save(scene.path), /EIO/);
  code = "EINVAL";
  await save(scene.path);
  deepStrictEqual(scene.contents(), ["new"]);
});
