/** Queries that exhaust a resource or read corrupt data, for the tests of SQL that runs in a node's own processes. */

const NUMBERS = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300)";

export const HOSTILE_SCHEMA: readonly string[] = [
  "CREATE VIEW v0 AS SELECT 1 AS a FROM sqlite_schema",
  ...Array.from(
    { length: 6 },
    (_, i) => `CREATE VIEW v${i + 1} AS SELECT a${"+1".repeat(990)} AS a FROM v${i}`,
  ),
  "CREATE TABLE source (id INTEGER PRIMARY KEY, body)",
  "CREATE VIRTUAL TABLE damaged USING fts5 (body, content='source', content_rowid='id')",
  // The index then lists rows that its table lacks, and has negative token counts.
  `${NUMBERS} INSERT INTO damaged (rowid, body) SELECT i, 'word ' || i FROM n`,
  "INSERT INTO source VALUES (1, 'another text')",
];

/** These overflow the stack, and need more memory than the main thread allows. */
export const OVERFLOWS: readonly string[] = [
  "SELECT a FROM v6",
  "SELECT length(CAST(zeroblob(30000000) AS TEXT) || 'x')",
];

export const DAMAGED: readonly string[] = [
  "SELECT highlight(damaged, 0, '[', ']') FROM damaged WHERE damaged MATCH 'word'",
  "SELECT json(x'4b1361cbff1362')",
  "SELECT key, value FROM json_tree(x'8c17613b1331ff1b00')",
  "SELECT rtreenode(2, x'0000ffff00000000000000010000000000000000')",
];
