/** Commands as shell scripts use them: their exit codes, and the output that programs read. */
import type { Program } from "../program.ts";

const ITEMS: readonly string[] = [
  "CREATE TABLE item (id INTEGER PRIMARY KEY, name TEXT NOT NULL, price REAL, data BLOB)",
  `INSERT INTO item VALUES (1, 'a "b", c', 1.0, x'00ff'), (9007199254740993, 'é' || char(10), NULL, NULL)`,
];
const CONTENTS = "SELECT * FROM item";

export const COMMAND_PROGRAMS: readonly Program[] = [
  {
    name: "databases are created, branched, compared and dropped",
    async run({ db, note, rows, exitCode }) {
      const copy = `${db.name}-copy`;
      await note("create", exitCode("create", db.name));
      await note("create again", exitCode("create", db.name));
      await note("create if missing", exitCode("create", db.name, "--if-not-exists"));
      await db.batch(ITEMS);
      await note("branch", exitCode("branch", db.name, copy));
      await note("diff of equal databases", exitCode("diff", db.name, copy, "--exit-code"));
      await db.execute("DELETE FROM item WHERE id = 1");
      await note("diff", exitCode("diff", db.name, copy, "--exit-code"));
      await note("rows of the branch", rows(CONTENTS, copy));
      await note("drop", exitCode("drop", copy));
      await note("drop again", exitCode("drop", copy, "--yes"));
      await note("rows after the drop", rows(CONTENTS, copy));
    },
  },
  {
    name: "a database is backed up and restored",
    async run({ db, note, rows, exitCode, file }) {
      await db.batch(ITEMS);
      const path = file("backup.db");
      await note("backup", exitCode("backup", db.name, path));
      await note("backup over a file", exitCode("backup", db.name, path));
      await db.execute("DELETE FROM item");
      await note("restore over a database", exitCode("restore", db.name, path));
      await note("restore another file", exitCode("restore", db.name, file("text.db", "text"), "--replace"));
      await note("rows after the failures", rows(CONTENTS));
      await note("restore", exitCode("restore", db.name, path, "--replace"));
      await note("rows", rows(CONTENTS));
    },
  },
  {
    name: "a table is exported and loaded in each format",
    async run({ db, note, rows, exitCode, command, file }) {
      await db.batch(ITEMS);
      for (const format of ["csv", "json", "ndjson", "sql"]) {
        const path = file(`item.${format}`);
        const table = format === "sql" ? [] : ["--table=item"];
        await note(`export ${format}`, exitCode("export", db.name, path, ...table));
        await note(`${format} file`, Deno.readTextFile(path));
        await note(`load ${format}`, exitCode("load", `${db.name}-${format}`, path));
        await note(`rows from ${format}`, rows(CONTENTS, `${db.name}-${format}`));
      }
      await note("missing table", command(["export", db.name, "--table=missing", "--format=csv"]));
    },
  },
  {
    name: "the types of CSV columns are inferred",
    async run({ db, note, rows, exitCode, file }) {
      const text = 'zip;amount;day;note\n01234;1,5;2026-01-31;""\n99999;2;2026-02-01;\n';
      await note("load", exitCode("load", db.name, file("sales.csv", text)));
      await note("append", exitCode("load", db.name, file("sales.csv")));
      await note("uneven rows", exitCode("load", db.name, file("uneven.csv", "a,b\n1,2\n3,4,5\n")));
      await note("columns", rows("SELECT name, type FROM pragma_table_info('sales')"));
      await note("rows", rows("SELECT * FROM sales"));
    },
  },
  {
    name: "a database is reset with an empty script",
    async run({ db, url, modules, note, rows, exitCode, file }) {
      await db.batch(ITEMS);
      await note(
        "exit code",
        exitCode("load", db.name, file("empty.sql", "PRAGMA user_version = 0;\n"), "--replace"),
      );
      await note("rows", rows(CONTENTS));
      await note("copies", (await new modules.Client(url).databases({ prefix: `${db.name}-` })).length);
    },
  },
  {
    name: "a database is reset with an empty script, without leaving a copy",
    async run({ db, url, modules, note, rows, exitCode, file }) {
      await db.batch(ITEMS);
      const script = file("empty.sql", "PRAGMA user_version = 0;\n");
      await note("exit code", exitCode("load", db.name, script, "--replace", "--keep-copy=false"));
      await note("rows", rows(CONTENTS));
      await note("copies", (await new modules.Client(url).databases({ prefix: `${db.name}-` })).length);
    },
  },
  {
    name: "the shell prints results and reports failures",
    async run({ db, note, rows, command }) {
      await db.batch(ITEMS);
      const shell = (input: string, ...words: string[]): Promise<unknown> =>
        command(["shell", "--database", db.name, ...words], input);
      for (const mode of ["list", "csv", "json"]) await note(mode, shell(`${CONTENTS};`, "--mode", mode));
      await note("schema", shell(".tables\n.schema\n"));
      await note("dump", shell(".dump\n"));
      await note("syntax error", shell("SELEC 1;"));
      await note("guard", shell("DELETE FROM item;", "--guard"));
      await note("open transaction", shell("BEGIN; DELETE FROM item;"));
      await note("rows", rows(CONTENTS));
    },
  },
  {
    name: "usage errors and checks have exit codes",
    async run({ db, note, exitCode, file }) {
      await db.batch(ITEMS);
      await note("unknown command", exitCode("no-such-command"));
      await note("unknown option", exitCode("status", "--no-such-option"));
      await note("missing argument", exitCode("load"));
      await note("missing file", exitCode("load", db.name, file("missing.sql")));
      await note("missing database", exitCode("backup", `${db.name}-missing`, file("missing.db")));
      await note("help", exitCode("load", "--help"));
      await note("status", exitCode("status", "--json"));
      const types = ["types", db.name, "--output", file("types.ts")];
      await note("types", exitCode(...types));
      await note("current types", exitCode(...types, "--check"));
      await db.execute("ALTER TABLE item ADD COLUMN stock INTEGER");
      await note("stale types", exitCode(...types, "--check"));
    },
  },
];
