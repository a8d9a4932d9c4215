import { equal, match } from "node:assert/strict";
import { CapturedOutput } from "../../../tests/support/captured_context.ts";
import { Database } from "../../client/database.ts";
import { invalidArgument } from "../../client/walraft_error.ts";
import { Project } from "./project.ts";

/** Returns a database that only records migrations. It rejects any migration that contains BROKEN. */
function recordingDatabase(): Database {
  const rows: { readonly sql: string }[] = [];
  return {
    name: "main",
    migrate: Database.prototype.migrate,
    first: () => Promise.resolve(rows[0]),
    query: () => Promise.resolve({ rows: [...rows] }),
    batch(statements: [object, { params: [number, string] }]) {
      const [, sql] = statements[1].params;
      if (sql.includes("BROKEN")) return Promise.reject(invalidArgument("syntax error"));
      rows.push({ sql });
      return Promise.resolve({
        results: statements.map(() => ({ columns: [], changes: 0, lastInsertRowid: 0 })),
      });
    },
  } as unknown as Database;
}

function migrationProject() {
  const migrations = Deno.makeTempDirSync({ prefix: "walraft-dev-" });
  const output = new CapturedOutput();
  const project = new Project(
    { modules: [], migrations, types: undefined, integers: "number", database: "main" },
    {
      db: recordingDatabase(),
      connection: { urls: [], token: undefined, timeoutMs: 0 },
      output,
      signal: new AbortController().signal,
    },
  );
  return {
    /** Saves the files, or deletes those whose text is null. Returns the output of the next sync. */
    async save(files: Record<string, string | null>): Promise<string> {
      for (const [name, text] of Object.entries(files)) {
        if (text === null) Deno.removeSync(`${migrations}/${name}`);
        else Deno.writeTextFileSync(`${migrations}/${name}`, text);
      }
      output.out = output.err = "";
      await project.sync(true);
      return output.out + output.err;
    },
    [Symbol.dispose]: () => Deno.removeSync(migrations, { recursive: true }),
  };
}

Deno.test("Project does not apply a new migration that has only comments", async () => {
  using project = migrationProject();
  for (const text of ["", "-- To do", "/* To do */\n", "/*\n * Add tags;\n */\n-- soon\n"]) {
    equal(await project.save({ "1.sql": text }), "", text);
  }
  equal(await project.save({ "1.sql": "/* Tags */ CREATE TABLE tag(a);" }), "main: applied 1.sql\n");
});

Deno.test("Project reports the migrations that it applied before one failed", async () => {
  using project = migrationProject();
  await project.save({ "1.sql": "SELECT 1" });
  const printed = await project.save({ "2.sql": "SELECT 2", "3.sql": "BROKEN" });
  match(printed, /^main: applied 2\.sql\nerror: 3\.sql: /);
  match(await project.save({ "3.sql": "STILL BROKEN" }), /^error: 3\.sql: /);
  equal(await project.save({ "3.sql": "SELECT 3" }), "main: applied 3.sql\n");
});

Deno.test("Project reports an applied migration whose file was emptied or deleted", async () => {
  using project = migrationProject();
  await project.save({ "1.sql": "SELECT 1", "2.sql": "SELECT 2" });
  match(await project.save({ "2.sql": "-- SELECT 2" }), /^error: 2\.sql: .*different SQL/);
  match(await project.save({ "2.sql": null }), /warning: migration 2 was applied .* no file.*--reset/);
  match(await project.save({ "2.sql": "SELECT 2" }), /no more errors or warnings/);
});
