/** Programs for the MySQL port that need more than the generated statements have. */
import type { Program } from "../program.ts";

const AUTHOR = "CREATE TABLE author (id INT PRIMARY KEY)";
const renamed = (from: string, to: string): string[] => [
  `CREATE TABLE ${from} (author INT, editor INT, FOREIGN KEY (author) REFERENCES author (id),
    CONSTRAINT ${from}_chk_1 CHECK (author > 0))`,
  `RENAME TABLE ${from} TO ${to}`,
];
const keysOf = (
  table: string,
): string => `SELECT COLUMN_NAME, CONSTRAINT_NAME FROM information_schema.KEY_COLUMN_USAGE
    WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = '${table}' ORDER BY 1`;

export const MYSQL_PROGRAMS: readonly Program[] = [
  {
    name: "a MySQL migration names constraints after it renames their table",
    async run({ mysql, note }) {
      const run = await mysql();
      await note("tables", run(AUTHOR, ...renamed("post", "article"), ...renamed("memo", "note")));
      await note("typo", run("ALTER TABLE article DROP FOREIGN KEY pots_ibfk_1"));
      await note("drop", run("ALTER TABLE article DROP FOREIGN KEY post_ibfk_1, DROP CHECK post_chk_1"));
      await note("unchecked row", run("INSERT INTO article VALUES (0, 0)"));
      await note(
        "add",
        run("ALTER TABLE note ADD CONSTRAINT note_ibfk_1 FOREIGN KEY (editor) REFERENCES author (id)"),
      );
      await note("both keys", run(keysOf("note")));
      await note("remaining key", run("ALTER TABLE note DROP FOREIGN KEY note_ibfk_1", keysOf("note")));
    },
  },
  {
    name: "a MySQL snapshot reads a table while another table has a read lock",
    async run({ mysql, note }) {
      const [holder, writer, dump] = [await mysql(), await mysql(), await mysql()];
      await note("lock", holder(AUTHOR, "CREATE TABLE visit (id INT)", "LOCK TABLES author READ"));
      await note("write", writer("INSERT INTO visit VALUES (1)"));
      await note("rows", dump("START TRANSACTION WITH CONSISTENT SNAPSHOT", "SELECT * FROM visit"));
    },
  },
];
