import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { generateTypes } from "../../net/cli/types/types_file.ts";
import { ClientCluster } from "../support/client_cluster.ts";

/** Column definitions, in which `@` is the column's name, and their types with `--integers bigint`. */
const CASES = Object.entries({
  "TEXT NOT NULL CHECK (@ IN ('a', 'it''s', '\"\\\n', '1'))": String.raw`"a" | "it's" | "\"\\\n" | "1"`,
  "ENUM CHECK (@ IS NULL OR @ IN ('a'))": '"a" | null',
  "INT CHECK (@ IN (-1, 007, 2.0, 2.5))": "-1n | 7n | 2n | 2.5 | null",
  "REAL CHECK (@ IN (1))": "1 | null",
  "CHECK (@ IN (1, 'a'))": '1 | 1n | "a" | null',
  "INT CHECK (@ IN ('1'))": "bigint | null",
  "INT CHECK (@ IN (9007199254740993))": "bigint | null",
  "TEXT CHECK (@ IN (1))": "string | null",
  "TEXT CHECK (@ NOT IN ('a'))": "string | null",
  "TEXT CHECK (@ IN ('a') OR 1)": "string | null",
  "TEXT CHECK (@ IN ('a', NULL))": "string | null",
  "TEXT CHECK ('@' IN ('@'))": "string | null",
  "TEXT CHECK (@ IN ('a')) COLLATE NOCASE": "string | null",
  "TEXT COLLATE RTRIM CHECK (@ IN ('a'))": "string | null",
  "TEXT CHECK (@ COLLATE NOCASE IN ('a'))": "string | null",
  "TEXT, CONSTRAINT named CHECK (t.[@] IN ('a'))": '"a" | null',
});
const SCHEMA = `CREATE TABLE t (${CASES.map(([sql], i) => `@ ${sql}`.replaceAll("@", `c${i}`))})`;

Deno.test("--unions generates only certain unions, and the output type-checks", async () => {
  let text = "";
  await ClientCluster.with(1, SCHEMA, async ({ db }) => {
    const { signal } = new AbortController();
    assert.match(await generateTypes(db, { integers: "number" }, signal, assert.fail), /c0: string;/);
    assert.match(
      await generateTypes(db, { integers: "number", unions: true }, signal, assert.fail),
      /c2: -1 \| 7 /,
    );
    text = await generateTypes(db, { integers: "bigint", unions: true }, signal, assert.fail);
  });
  assert.deepEqual(text.match(/(?<=: ).*(?=;)/g), CASES.map(([, type]) => type));
  const path = await Deno.makeTempFile({ suffix: ".ts" });
  await Deno.writeTextFile(
    path,
    `${text}"it's" satisfies T["c0"];\n// @ts-expect-error\n"b" satisfies T["c0"];`,
  );
  const checked = await new Deno.Command(Deno.execPath(), { args: ["check", "--no-config", path] }).output();
  await Deno.remove(path);
  assert.ok(checked.success, new TextDecoder().decode(checked.stderr));
});

Deno.test("--unions keeps a restored column with an unknown collation", async () => {
  const path = await Deno.makeTempFile();
  const file = new DatabaseSync(path);
  file.exec("CREATE TABLE u (a TEXT COLLATE NOCASE CHECK (a IN ('a')))");
  file.close();
  const bytes = Buffer.from(await Deno.readFile(path));
  await Deno.remove(path);
  bytes.write("CUSTOM", bytes.indexOf("NOCASE"));
  await ClientCluster.with(1, "CREATE TABLE t (a)", async ({ db }) => {
    await db.restore(bytes);
    const { signal } = new AbortController();
    assert.match(
      await generateTypes(db, { integers: "number", unions: true }, signal, assert.fail),
      /a: string/,
    );
  });
});
