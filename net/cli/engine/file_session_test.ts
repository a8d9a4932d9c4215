import { deepEqual, throws } from "node:assert/strict";
import { FileSession } from "./file_session.ts";
import { FileWriter } from "./file_writer.ts";

const SETUP = [
  "CREATE TABLE doc (v F32_BLOB(2), body)",
  "CREATE INDEX doc_v ON doc (libsql_vector_idx(v))",
  "INSERT INTO doc VALUES (vector32('[1,0]'), '[1]'), (vector32('[0,1]'), '[')",
  'CREATE VIEW quoted AS SELECT "text" FROM doc LIMIT 1',
];

/** Runs a test on a file whose path has a symbolic link, as some temporary directories do. */
function withFile(name: string, body: (file: FileSession) => void): void {
  Deno.test(name, async () => {
    const directory = await Deno.makeTempDir();
    try {
      await Deno.symlink(".", `${directory}/link`);
      const path = `${directory}/link/copy.db`;
      using db = new FileWriter(path);
      for (const sql of SETUP) db.run({ sql });
      db.finish();
      using file = await FileSession.openReadOnly(path);
      body(file);
    } finally {
      await Deno.remove(directory, { recursive: true });
    }
  });
}

withFile("a query on a file has a node's functions, and reports an error in a later row", (file) => {
  const values = (sql: string): unknown[] => file.all(sql).flat();
  deepEqual(values("SELECT vector_extract(v), sqrt(4) FROM doc ORDER BY 1"), ["[0,1]", 2, "[1,0]", 2]);
  deepEqual(values("SELECT id FROM vector_top_k('doc_v', '[0,1]', 1)"), [2n]);
  deepEqual(values("SELECT * FROM quoted"), ["text"]);
  throws(() => values("SELECT json(body) FROM doc"), /^Error: Cannot run the query: malformed JSON$/);
  throws(() => values("SELECT vector32(body) FROM doc"), /must end with/);
});

withFile("a query on a file preserves the column names and the type of each value", (file) => {
  const { columns, rows } = file.query(
    `WITH t(a) AS (VALUES (char(65279, 97, 0, 233)), (x'00'), (9007199254740993), (3.0), (NULL))
     SELECT a, a FROM t /* comment`,
  );
  deepEqual(columns, ["a", "a"]);
  const values = ["\ufeffa\0é", new Uint8Array(1), 9007199254740993n, 3, null];
  deepEqual([...rows].flat(), values.map((value) => [value, value]));
});

withFile("a query on a file returns large rows one at a time, also after its memory has grown", (file) => {
  const { rows } = file.query(
    "SELECT 'a' || key, zeroblob(value) FROM json_each('[100000, 30000000, 100000]')",
  );
  deepEqual(Array.from(rows, (chunk) => chunk.map(([text]) => text)), [["a0"], ["a1"], ["a2"]]);
});
