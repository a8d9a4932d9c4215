import { deepEqual, equal } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import type { SqlStatement } from "../../client/mod.ts";
import { importIntoNew } from "../../client/tabular/import_rows.ts";
import { inspectFile } from "../../client/tabular/inspect_file.ts";
import type { ReadOptions } from "../../client/tabular/tabular_types.ts";
import { PrivateDatabase } from "./private_database.ts";

const CSV = "i,r,d,t\n" + [
  '-9223372036854775808,-0.0,31.12.2024,"a\0b"',
  '9007199254740993,Inf,2024-02-29 10:00,""',
  "1'000,3,, 0049",
  " ,1.2345678901234567e-300, ,null",
  '0,"1,234.5",2024-01-31,',
  ",0.1,31 Jan 2024,😀\n",
].join("\n").repeat(100);

async function imported(options: ReadOptions, binds: boolean): Promise<unknown[]> {
  const path = await Deno.makeTempFile();
  try {
    const file = { name: "t.csv", bytes: undefined, open: () => new Blob([CSV]).stream() };
    using db = new PrivateDatabase(path);
    const batch = (statements: readonly SqlStatement[]) => {
      equal(binds && statements.some(({ params }) => params !== undefined), false);
      for (const statement of statements) db.run(statement);
      return Promise.resolve({ index: 0 });
    };
    const target = binds ? { batch, insert: db.insert.bind(db) } : { batch };
    await importIntoNew(target, "t", file, await inspectFile(file, options));
    db.finish();
    using reader = new DatabaseSync(path);
    return reader.prepare("SELECT quote(i), quote(r), quote(d), typeof(t), hex(t) FROM t").all();
  } finally {
    await Deno.remove(path);
  }
}

Deno.test("an import stores the same values with bound parameters as with JSON", async () => {
  for (const options of [{}, { empty: "text", nullText: "null" }, { types: { i: "real" } }] as const) {
    const rows = await imported(options, true);
    equal(rows.length, 600);
    deepEqual(rows, await imported(options, false));
  }
});
