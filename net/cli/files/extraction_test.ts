import { deepStrictEqual, equal, ok, throws } from "node:assert/strict";
import { existsSync } from "node:fs";
import { crc32 } from "../../../core/codec/crc32.ts";
import { CHUNK_BYTES, FileType } from "../../../core/mount/directory/stored_format.ts";
import { temporaryDirectory } from "../../../tests/archive/restore_command.ts";
import { Extraction } from "./extraction.ts";
import type { StoredChunk, StoredFile } from "./stored_files.ts";

let lastInode = 0;

function row(type: keyof typeof FileType, path: string, more: Partial<StoredFile> = {}): StoredFile {
  return {
    path,
    inode: ++lastInode,
    mode: FileType[type] | 0o755,
    size: 0,
    modifiedNs: 1_500_000_000n,
    target: "",
    ...more,
  };
}

function chunk(number: number, text: string): StoredChunk {
  const data = new TextEncoder().encode(text);
  return { number, data, checksum: crc32(data) };
}

/** @returns the reasons for the skipped paths */
function extract(top: string, ...rows: (StoredFile | StoredChunk)[]): Record<string, string> {
  const skipped: Record<string, string> = {};
  using extraction = new Extraction(top, (path, reason) => skipped[path] = reason);
  for (const each of rows) "path" in each ? extraction.onFile(each) : extraction.onChunk(each);
  extraction.finish();
  return skipped;
}

const namesIn = (path: string): string[] => [...Deno.readDirSync(path)].map(({ name }) => name).sort();

Deno.test("Extraction keeps content, holes, modes, times and links, but no set-ID bits", () => {
  using directory = temporaryDirectory();
  const top = `${directory.path}/new`;
  const file = row("file", "a/f", { mode: FileType.file | 0o6711, size: CHUNK_BYTES + 3 });
  const skipped = extract(
    top,
    row("directory", "a", { mode: FileType.directory | 0o2750 }),
    ...[file, { ...file, path: "a/g" }].flatMap((each) => [each, chunk(1, "four"), chunk(9, "stale")]),
    row("symlink", "l", { target: "a/f" }),
    row("file", "old\xff", { modifiedNs: -5_000_000_000n }),
  );
  deepStrictEqual([skipped, namesIn(top)], [{}, ["a", "l", "old%FF"]]);
  equal(Deno.readTextFileSync(`${top}/l`), `${"\0".repeat(CHUNK_BYTES)}fou`);
  const facts = (path: string) => {
    const { mode, mtime } = Deno.statSync(`${top}/${path}`);
    return [mode! & 0o7777, mtime!.getTime()];
  };
  deepStrictEqual([facts("a"), facts("a/g"), facts("")[0]], [[0o750, 1_500], [0o711, 1_500], 0o700]);
  equal(Deno.statSync(`${top}/a/f`).nlink, 2);
});

Deno.test("Extraction writes nothing outside its directory, and replaces nothing", () => {
  using directory = temporaryDirectory();
  const [top, outside] = [`${directory.path}/top`, `${directory.path}/outside`];
  Deno.mkdirSync(outside, { mode: 0o700 });
  Deno.writeTextFileSync(`${outside}/kept`, "kept", { mode: 0o600 });
  const link = row("symlink", "link", { target: `${outside}/kept` });
  const unsafe = [
    "../outside/new",
    `${outside}/new`,
    "",
    ".",
    "a\0b",
    "out/new",
    "missing/new",
    "x".repeat(300),
  ];
  const skipped = extract(
    top,
    link,
    row("symlink", "out", { target: "../outside" }),
    ...unsafe.flatMap((path) => [row("file", path, { size: 3 }), chunk(0, "new")]),
    row("file", "hard", { inode: link.inode }),
    // Each pair has one local name, like `A` and `a` on a file system that ignores case.
    row("symlink", "%FE", { target: "../outside/kept" }),
    row("file", "\xfe", { size: 3 }),
    chunk(0, "new"),
    row("symlink", "%FF", { target: "../outside" }),
    row("directory", "\xff"),
    row("file", "\xff/new"),
  );
  deepStrictEqual(Object.keys(skipped), [...unsafe, "\xfe", "\xff", "\xff/new"]);
  deepStrictEqual([namesIn(directory.path), namesIn(outside)], [["outside", "top"], ["kept"]]);
  const { mode, nlink } = Deno.statSync(`${outside}/kept`);
  deepStrictEqual([Deno.readTextFileSync(`${outside}/kept`), mode! & 0o777, nlink], ["kept", 0o600, 1]);
  equal(Deno.statSync(outside).mode! & 0o777, 0o700);
  ok(Deno.lstatSync(`${top}/hard`).isFile);
});

Deno.test("Extraction leaves no corrupt or unfinished file", () => {
  using directory = temporaryDirectory();
  const skipped = extract(
    directory.path,
    row("file", "checksum", { size: 9 }),
    { ...chunk(0, "a"), checksum: 1 },
    chunk(1, "b"),
    row("file", "device", { mode: 0o20644 }),
    row("file", "large", { size: 9 }),
    chunk(0, "a".repeat(CHUNK_BYTES + 1)),
    row("file", "size", { size: -1 }),
    row("file", "huge", { size: 2 ** 60 }),
    row("symlink", "target", { target: "a\0" }),
  );
  deepStrictEqual(Object.values(skipped).map((reason) => reason.endsWith("is corrupt")), Array(6).fill(true));
  {
    using extraction = new Extraction(directory.path, () => {});
    extraction.onFile(row("file", "unfinished"));
    ok(existsSync(`${directory.path}/unfinished`));
  }
  deepStrictEqual(namesIn(directory.path), []);
  throws(() => extract("/dev/null/top", row("file", "a")), { code: "ENOTDIR" });
});
