import { deepEqual, throws } from "node:assert/strict";
import { PrivateDatabase } from "../load/scripts/private_database.ts";
import { CopiedDatabase } from "./copied_database.ts";

Deno.test("a query on a copy has a node's functions, and reports an error in a later row", async () => {
  const path = await Deno.makeTempFile();
  try {
    using db = new PrivateDatabase(path);
    db.run({ sql: "CREATE TABLE doc (v F32_BLOB(2), body)" });
    db.run({ sql: "CREATE INDEX doc_v ON doc (libsql_vector_idx(v))" });
    db.run({ sql: "INSERT INTO doc VALUES (vector32('[1,0]'), '[1]'), (vector32('[0,1]'), '[')" });
    db.finish();
    using copy = new CopiedDatabase(path);
    const values = (sql: string): unknown[] => [...copy.exactQuery(sql).rows].flat(2);
    deepEqual(values("SELECT vector_extract(v), sqrt(4) FROM doc ORDER BY 1"), ["[0,1]", 2, "[1,0]", 2]);
    deepEqual(values("SELECT id FROM vector_top_k('doc_v', '[0,1]', 1)"), [2n]);
    deepEqual(values("SELECT char(1)"), ["\x01"]);
    throws(() => values("SELECT json(body) FROM doc"), /malformed JSON/);
    throws(() => values("SELECT vector32(body) FROM doc"), /must end with/);
  } finally {
    await Deno.remove(path);
  }
});
