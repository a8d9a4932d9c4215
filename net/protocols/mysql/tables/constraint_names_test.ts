import { deepStrictEqual } from "node:assert/strict";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

const POST =
  `(a INT CHECK (a <> 7), b INT, CHECK (b <> 7), FOREIGN KEY (a) REFERENCES t (id) ON DELETE CASCADE)`;
const namesIn = (table: string): string =>
  `SELECT CONSTRAINT_NAME FROM information_schema.TABLE_CONSTRAINTS WHERE TABLE_NAME = '${table}' ORDER BY 1`;

Deno.test("generated constraint names follow a rename, which copies no rows", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run(
    "CREATE TABLE c (p INT CHECK (p > 0), g INT AS (p + 1) STORED, CHECK (p < 9), CONSTRAINT own_chk_7 CHECK (p <> 5))",
  );
  await a.run(
    "ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES t (id)",
    "INSERT INTO c (p) VALUES (1)",
    "CREATE TABLE n LIKE c",
  );
  const rootOf = (table: string): Promise<unknown> =>
    sessions.cluster.rows(1, `SELECT rootpage FROM sqlite_schema WHERE name = '${table}'`);
  const root = await rootOf("c");
  await a.run("RENAME TABLE c TO o, n TO c");
  deepStrictEqual(await rootOf("o"), root);
  await a.expect("INSERT INTO o (p) VALUES (2)", 1452);
  await a.run("ALTER TABLE c DROP CHECK c_chk_2", "ALTER TABLE o DROP CHECK o_chk_1, RENAME TO w");
  await a.expect(namesIn("w"), "own_chk_7|w_chk_2|w_ibfk_1");
  await a.run("ALTER TABLE w DROP CHECK w_chk_2, DROP CHECK own_chk_7, DROP FOREIGN KEY w_ibfk_1");
  await a.expect("INSERT INTO w (p) VALUES (9); SELECT g FROM w", "2|10");
});

Deno.test("a renamed constraint can be dropped by a former name, but by no other", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run(
    `CREATE TABLE post ${POST}`,
    "RENAME TABLE post TO memo, memo TO note",
    "CREATE TABLE copy LIKE note",
  );
  await a.expect("ALTER TABLE copy DROP CHECK post_chk_1", 3821);
  await a.run("ALTER TABLE note ADD c INT, MODIFY a BIGINT, RENAME COLUMN b TO d, RENAME TO article");
  for (const name of ["pots_ibfk_1", "post_ibfk_2", "post_chk_1", "t_ibfk_1"]) {
    await a.expect(`ALTER TABLE article DROP FOREIGN KEY ${name}`, 1091);
  }
  await a.expect("ALTER TABLE article DROP CHECK post_ibfk_1", 3821);
  await a.run("ALTER TABLE article DROP CHECK POST_chk_1");
  await a.expect(namesIn("article"), "article_chk_2|article_ibfk_1");
  await a.run("ALTER TABLE article DROP CONSTRAINT memo_ibfk_1, DROP CONSTRAINT note_chk_2");
  await a.run(
    "INSERT INTO article (a, d) VALUES (7, 7)",
    "ALTER TABLE article ADD FOREIGN KEY (c) REFERENCES t (id)",
  );
  await a.expect("ALTER TABLE article DROP FOREIGN KEY post_ibfk_1", 1091);

  // Only the original name and the latest ones are kept.
  await a.run(`CREATE TABLE r0 ${POST}`);
  await a.run(`RENAME TABLE ${Array.from({ length: 17 }, (_, at) => `r${at} TO r${at + 1}`)}`);
  await a.expect("ALTER TABLE r17 DROP CHECK r1_chk_1", 3821);
  await a.run("ALTER TABLE r17 DROP CHECK r0_chk_1, DROP CHECK r2_chk_2");
  await a.run("ALTER TABLE r17 ADD UNIQUE r3_ibfk_1 (b)", "ALTER TABLE r17 DROP CONSTRAINT r3_ibfk_1");
  await a.expect(namesIn("r17"), "r17_ibfk_1");
});

Deno.test("a different constraint can take a name that a rename generated", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const add = (name: string, text: string): string => `ALTER TABLE note ADD CONSTRAINT ${name} ${text}`;
  const onB = "FOREIGN KEY (b) REFERENCES t (id)";
  await a.run(`CREATE TABLE post ${POST}`, "RENAME TABLE post TO note");
  await a.expect(
    add("note_ibfk_1", "foreign key (`A`) references `t`(ID) on update no action on delete cascade"),
    1826,
  );
  await a.expect(add("note_chk_1", "CHECK ((`a`<>7))"), 3822);
  await a.run(add("note_ibfk_1", onB), add("note_chk_1", "CHECK (a <> 8)"));
  await a.run("ALTER TABLE note ADD c INT CONSTRAINT note_chk_2 CHECK (c <> 7)");
  await a.expect(namesIn("note"), "note_chk_1|note_chk_2|note_ibfk_1|post_chk_1|post_chk_2|post_ibfk_1");
  for (const name of ["note_ibfk_1", "post_ibfk_1"]) {
    await a.expect(add(name, `${onB} ON DELETE CASCADE`), 1826);
  }
  await a.run("ALTER TABLE note DROP FOREIGN KEY note_ibfk_1");
  await a.expect("ALTER TABLE note DROP FOREIGN KEY note_ibfk_1", 1091);
  await a.expect("INSERT INTO note (a) VALUES (2)", 1452);

  // A former name that another constraint has taken no longer refers to the first one.
  await a.run("DROP TABLE note", `CREATE TABLE post ${POST}`, "RENAME TABLE post TO note");
  await a.run(add("post_chk_1", "CHECK (a <> 8)"), "ALTER TABLE note DROP CHECK post_chk_1");
  await a.expect("ALTER TABLE note DROP CHECK post_chk_1", 3821);
  await a.run(add("post_ibfk_1", onB));
  await a.expect(add("note_ibfk_1", `${onB} ON DELETE CASCADE`), 1826);

  await a.run("DROP TABLE note", `CREATE TABLE note ${POST}`, "RENAME TABLE note TO post, post TO note");
  await a.expect(add("note_ibfk_1", onB), 1826);
});

Deno.test("a rename takes no name that is in use, and a former name belongs to one kind of constraint", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const key = "FOREIGN KEY (n) REFERENCES t (id)";
  await a.run(
    `CREATE TABLE p (n INT, CONSTRAINT p_chk_1 CHECK (n > 0), CONSTRAINT p_chk_1 ${key},
      CONSTRAINT p_ibfk_1 ${key}, CONSTRAINT q_ibfk_1 ${key})`,
    "RENAME TABLE p TO q",
    "ALTER TABLE q DROP CHECK p_chk_1",
    "ALTER TABLE q ADD CONSTRAINT q_chk_1 CHECK (n > 1)",
  );
  await a.expect(namesIn("q"), "p_ibfk_1|q_chk_1|q_chk_1|q_ibfk_1");

  await sessions.cluster.execute("CREATE TABLE plain (n CHECK (n > 0))");
  await a.run("RENAME TABLE plain TO kept");
  deepStrictEqual(await sessions.cluster.rows(1, "SELECT sql FROM sqlite_schema WHERE name = 'kept'"), [
    ['CREATE TABLE "kept" (n CHECK (n > 0))'],
  ]);
});

Deno.test("v13/former_names.sql: a stored definition keeps the former names of its constraints", async () => {
  await using sessions = await MysqlSessions.start();
  const golden = Deno.readTextFileSync(
    new URL("../../../../tests/formats/v13/former_names.sql", import.meta.url),
  );
  await sessions.cluster.execute(golden);
  await sessions.connect().run("ALTER TABLE note DROP FOREIGN KEY post_ibfk_1, DROP CHECK memo_chk_1");
});
