/** Runs `walraft files list` and `walraft files extract` against a real node, without FUSE. */
import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import { existsSync } from "node:fs";
import { crc32 } from "../../core/codec/crc32.ts";
import { CHUNK_BITS, CHUNK_BYTES, FileType, SCHEMA } from "../../core/mount/directory/stored_format.ts";
import { archived, clientOf, storeAt, temporaryDirectory } from "../archive/restore_command.ts";
import { runCommand } from "../support/run_command.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const LARGE = new SeededRandom(1).bytes(20 * CHUNK_BYTES + 5);
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

function inserts(inode: number, path: string, mode: number, content: Uint8Array = new Uint8Array(0)) {
  const isLink = mode === (FileType.symlink | 0o777);
  const chunks = Array.from({ length: isLink ? 0 : Math.ceil(content.length / CHUNK_BYTES) }, (_, number) => {
    const data = content.slice(number * CHUNK_BYTES, (number + 1) * CHUNK_BYTES);
    return {
      sql: "INSERT INTO chunks VALUES (?, 1, ?, ?)",
      params: [inode * 2 ** CHUNK_BITS + number, crc32(data), data],
    };
  });
  const sql = "INSERT INTO files VALUES (?, ?, 1, 0, ?, 0, 0, ?, 1700000000500000000, ?)";
  return [{ sql, params: [bytesOf(path), inode, mode, content.length, isLink ? content : null] }, ...chunks];
}

Deno.test("stored files are listed and extracted, now and from the archive", async () => {
  using directory = temporaryDirectory();
  const archive = `file://${directory.path}/archive`;
  await using cluster = await ProcessCluster.start(1, [
    "--exit-with-parent",
    "--archive",
    archive,
    "--archive-every",
    "1s",
  ]);
  const { url } = await cluster.leader();
  const client = clientOf(cluster);
  const db = client.database("stored");
  const files = (...words: string[]) => runCommand("files", ...words, "--url", url);
  const namesIn = (name: string) =>
    [...Deno.readDirSync(`${directory.path}/${name}`)].map((each) => each.name).sort();
  await db.batch([
    ...SCHEMA.map((sql) => ({ sql })),
    ...inserts(1, "a", FileType.directory | 0o750),
    ...inserts(2, "a/large", FileType.file | 0o4644, LARGE),
    ...inserts(3, "a/é\x1b[2J\n", FileType.file | 0o600, bytesOf("odd")),
    ...inserts(4, "a0", FileType.file | 0o600),
    ...inserts(5, "link", FileType.symlink | 0o777, bytesOf("a/large")),
  ]);
  match((await files("list", "stored")).err, /first upload to stored had not finished/);
  const { index } = await db.execute("UPDATE directory SET is_complete = 1");
  const listing = `drwxr-x---            0 2023-11-14T22:13:20Z a
-rw-r--r--       655365 2023-11-14T22:13:20Z a/large
-rw-------            3 2023-11-14T22:13:20Z a/é␛[2J␊
-rw-------            0 2023-11-14T22:13:20Z a0
lrwxrwxrwx            7 2023-11-14T22:13:20Z link -> a/large
`;
  deepStrictEqual(await files("list", "stored"), { code: 0, out: listing, err: "" });

  const all = await walraft(["files", "extract", "stored", `${directory.path}/all`, "--url", url]);
  deepStrictEqual([all.code, all.stderr], [0, ""]);
  deepStrictEqual(Deno.readFileSync(`${directory.path}/all/link`), LARGE);
  const { statements } = await db.statistics();
  deepStrictEqual(statements.filter(({ sql, internal }) => sql.startsWith("SELECT") && !internal), []);
  match((await files("extract", "stored", `${directory.path}/all`)).err, /it is not empty/);
  equal((await files("extract", "stored", `${directory.path}/some`, "./a/")).code, 0);
  deepStrictEqual([namesIn("some"), namesIn("some/a").length], [["a"], 2]);
  const one = await files("extract", "--database", "stored", `${directory.path}/one`, "a/large", "none");
  match(one.err, /stored has no none;/);
  deepStrictEqual([one.code, namesIn("one"), namesIn("one/a")], [1, ["a"], ["large"]]);
  equal((await files("extract", "stored", `${directory.path}/no`, "../a")).code, 2);

  await archived(client, storeAt(archive));
  await db.batch([{ sql: "DELETE FROM chunks" }, ...inserts(6, "../escaped", FileType.file | 0o600)]);
  await db.checkpoint({ mode: "full" });
  await db.query("SELECT 1", [], { asOf: index }).then(
    () => ok(false),
    ({ code }) => equal(code, "view_expired"),
  );
  equal((await files("list", "stored", "--as-of", `${index}`)).out, listing);
  equal((await files("extract", "stored", `${directory.path}/old`, "--as-of", `${index}`)).code, 0);
  deepStrictEqual(Deno.readFileSync(`${directory.path}/old/a/large`), LARGE);
  const unsafe = await files("extract", "stored", `${directory.path}/unsafe`);
  match(unsafe.err, /^Skipped \.\.\/escaped: the path is invalid\n.*skipped: 1\n$/);
  ok(unsafe.code === 1 && !existsSync(`${directory.path}/escaped`));

  await db.execute("UPDATE directory SET format = 2");
  match((await files("list", "stored")).err, /format 2, but this release reads 1/);
  await db.execute("DROP TABLE directory");
  match((await files("extract", "stored", `${directory.path}/no`)).err, /Database stored has no files/);
  match((await files("list", "missing")).err, /no database missing/);
  ok(!existsSync(`${directory.path}/no`));
  match(
    (await runCommand("files", "--help")).out,
    /^ {2}walraft files list \[options\] <database>\n +list the files/m,
  );
  match((await runCommand("files", "lst")).err, /Unknown command "files lst"/);
});
