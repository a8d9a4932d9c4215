import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import * as fc from "fast-check";
import { MysqlTokens } from "../mysql_tokens.ts";
import { NO_FACTS } from "../../../../../tests/support/mysql_facts.ts";
import { Script } from "../script.ts";
import { type AlterAction, alterTableOf } from "./alter_actions.ts";
import { clausesOf } from "./clauses.ts";
import { partOf } from "./column_definition.ts";
import { readStatement, type Token } from "./statement.ts";
import { tableOf } from "./table_definition.ts";
import { tablesOf } from "./tables.ts";
import { sized } from "../../../../../tests/support/rotation.ts";

const tokensOf = (text: string): readonly Token[] => readStatement(new MysqlTokens(text), true).tokens;
const textOf = (tokens: readonly Token[] = []): string =>
  tokens.map((token) => token.kind === "group" ? `(${textOf(token.inner)})` : token.text).join(" ");

Deno.test("clausesOf() ignores keywords in parentheses, in quotes and after a dot", () => {
  const text =
    "SELECT t.from, `where`, 'limit', (SELECT a FROM u WHERE b) FROM t JOIN u ON t.order = u.limit " +
    "WHERE a IS NOT DISTINCT FROM b GROUP BY t.group ORDER BY 1 LIMIT 2";
  const names = new Set(["SELECT", "FROM", "WHERE", "GROUP", "ORDER", "LIMIT"]);
  deepStrictEqual(clausesOf(tokensOf(text), names).map(({ name, body }) => [name, textOf(body)]), [
    ["SELECT", "t . from , `where` , limit , (SELECT a FROM u WHERE b)"],
    ["FROM", "t JOIN u ON t . order = u . limit"],
    ["WHERE", "a IS NOT DISTINCT FROM b"],
    ["GROUP", "t . group"],
    ["ORDER", "1"],
    ["LIMIT", "2"],
  ]);
});

Deno.test("tablesOf() separates joins, names and conditions", () => {
  const text =
    "a x USE INDEX (i), db.`b` AS y LEFT JOIN (SELECT 1) z ON LEFT(x.a, 1) = z.b STRAIGHT_JOIN c USING (d)";
  deepStrictEqual(
    tablesOf(tokensOf(text)).map(({ join, database, table, alias, rest }) => [
      textOf(join),
      database?.text,
      textOf([table]),
      alias?.text,
      textOf(rest),
    ]),
    [
      ["", undefined, "a", "x", ""],
      [",", "db", "`b`", "y", ""],
      ["LEFT JOIN", undefined, "(SELECT 1)", "z", "ON LEFT (x . a , 1) = z . b"],
      ["STRAIGHT_JOIN", undefined, "c", undefined, "USING (d)"],
    ],
  );
});

Deno.test("tableOf() parses columns, keys and options", () => {
  const text =
    "CREATE TABLE IF NOT EXISTS `t` (id bigint(20) unsigned NOT NULL AUTO_INCREMENT, `key` text, key TEXT, " +
    "a varchar(9) CHARACTER SET latin1 DEFAULT -1 ON UPDATE NOW() COMMENT 'x', PRIMARY KEY (id), KEY k (a(5) DESC, id) USING BTREE, " +
    "CONSTRAINT f FOREIGN KEY (a) REFERENCES u (b) ON DELETE SET NULL) DEFAULT CHARSET=utf8, AUTO_INCREMENT 5 COMMENT='y' ENGINE InnoDB";
  const { isConditional, name, columns, keys, options } = tableOf(tokensOf(text), 2, false);
  deepStrictEqual([isConditional, name.table.text], [true, "`t`"]);
  deepStrictEqual(
    columns.map(({ name, type }) => [name.text, type?.name, textOf(type?.size?.inner), type?.further]),
    [
      ["id", "BIGINT", "20", ["UNSIGNED"]],
      ["`key`", "TEXT", "", []],
      ["key", "TEXT", "", []],
      ["a", "VARCHAR", "9", []],
    ],
  );
  deepStrictEqual(columns[3]!.parts.map(({ kind, value }) => [kind, textOf(value)]), [
    ["CHARSET", "latin1"],
    ["DEFAULT", "- 1"],
    ["ON UPDATE", "NOW ()"],
    ["COMMENT", "x"],
  ]);
  ok(partOf(columns[0]!, "AUTO_INCREMENT"));
  deepStrictEqual(
    keys.map(({ kind, name, columns, rest }) => [
      kind,
      name?.text,
      columns.map(({ column, length, rest }) => [column?.text, textOf(length?.inner), textOf(rest)]),
      textOf(rest),
    ]),
    [
      ["PRIMARY", undefined, [["id", "", ""]], ""],
      ["INDEX", "k", [["a", "5", "DESC"], ["id", "", ""]], ""],
      ["FOREIGN", "f", [["a", "", ""]], "REFERENCES u (b) ON DELETE SET NULL"],
    ],
  );
  deepStrictEqual(options.map(({ name, value }) => [name, value.text]), [
    ["CHARSET", "utf8"],
    ["AUTO_INCREMENT", "5"],
    ["COMMENT", "y"],
    ["ENGINE", "InnoDB"],
  ]);
});

Deno.test("alterTableOf() parses a list of actions", () => {
  const reported = (action: AlterAction): string => {
    const { kind } = action;
    const name = "name" in action ? ` ${action.name.text}` : "";
    const column = "column" in action ? ` ${action.column.name.text} ${action.column.type?.name}` : "";
    const key = "key" in action ? ` ${action.key.kind} ${action.key.name?.text}` : "";
    const value = "value" in action ? ` ${textOf(action.value)}` : "";
    const to = "to" in action ? ` ${"table" in action.to ? action.to.table.text : action.to.text}` : "";
    return kind + name + column + key + value + to;
  };
  const cases: Readonly<Record<string, string>> = {
    "ADD a INT, ADD COLUMN b TEXT AFTER a": "add column a INT, add column b TEXT",
    "ADD (a INT, b TEXT, KEY k (a))": "add column a INT, add column b TEXT, add key INDEX k",
    "ADD CONSTRAINT f FOREIGN KEY (a) REFERENCES u (b)": "add key FOREIGN f",
    "ADD PRIMARY KEY c_pkey (k), ADD UNIQUE (a)": "add key PRIMARY c_pkey, add key UNIQUE undefined",
    "MODIFY a BIGINT, MODIFY COLUMN b INT FIRST": "change column a a BIGINT, change column b b INT",
    "CHANGE a b INT, CHANGE COLUMN `c` `c` TEXT": "change column a b INT, change column `c` `c` TEXT",
    "DROP a, DROP COLUMN IF EXISTS b, DROP KEY c, DROP INDEX d":
      "drop column a, drop column b, drop key c, drop key d",
    "DROP PRIMARY KEY, DROP FOREIGN KEY f, DROP CONSTRAINT c, DROP CHECK d":
      "drop primary key, drop constraint f, drop constraint c, drop constraint d",
    "ALTER a SET DEFAULT 1, ALTER COLUMN b DROP DEFAULT": "set default a 1, set default b ",
    "RENAME COLUMN a TO b, RENAME INDEX c TO d, RENAME TO e, RENAME f":
      "rename column a b, rename key c d, rename table e, rename table f",
    "ENGINE=InnoDB, AUTO_INCREMENT = 5, CONVERT TO CHARACTER SET utf8, ALGORITHM=INPLACE, LOCK=NONE":
      "set options, set options, convert, nothing, nothing",
  };
  for (const [text, expected] of Object.entries(cases)) {
    const { name, actions } = alterTableOf(tokensOf(`ALTER TABLE db.t ${text}`));
    strictEqual(`${name.database?.text}.${name.table.text}`, "db.t");
    strictEqual(actions.map(reported).join(", "), expected);
  }
  for (const text of ["", "ADD a INT,", "DROP", "RENAME COLUMN a", "ALTER a", "FOO=1"]) {
    throws(() => alterTableOf(tokensOf(`ALTER TABLE t ${text}`)), { number: 1064 }, text);
  }
});

/** Each `#` is replaced with a unique name. */
const { expression } = fc.letrec<{ expression: string }>((tie) => {
  const e = tie("expression");
  const of = (...forms: readonly string[]): fc.Arbitrary<string> =>
    fc.tuple(fc.constantFrom(...forms), fc.array(e, { minLength: 3, maxLength: 3 }))
      .map(([form, parts]) => form.replace(/\bE\b/g, () => parts.pop()!));
  return {
    expression: fc.oneof(
      { maxDepth: 4, depthIdentifier: "e" },
      fc.constantFrom("#", "t.#", "`#`", "?", "@#", "t.`order`"),
      of(
        "E + E",
        "E XOR E",
        "E DIV E",
        "E MOD E",
        "!E",
        "-E",
        "E && E",
        "E || E",
        "(E)",
        "E <=> E",
        "BINARY E",
      ),
      of(
        "E LIKE E",
        "E NOT LIKE E AND E",
        "(-(E) IN (E, E))",
        "E BETWEEN (E) AND E",
        "CASE -E WHEN E THEN E END",
      ),
      // Only these functions are used, because the translations of others may repeat their arguments.
      of("max(E, E, E)", "coalesce(E, E)", "CONVERT(E USING utf8)", "IF(E, E, E)"),
      of(
        "GROUP_CONCAT(DISTINCT E ORDER BY E DESC)",
        "(SELECT E FROM u WHERE E LIMIT 1)",
        "EXISTS (SELECT 1 FROM u, (SELECT E) s)",
      ),
    ),
  };
});

const shell = fc.constantFrom(
  "SELECT E, E AS x FROM t WHERE E GROUP BY E HAVING E ORDER BY E DESC, E LIMIT 5, 10",
  "SELECT DISTINCT E FROM t a JOIN u AS b ON E LEFT JOIN (SELECT E) c USING (id) UNION ALL SELECT E",
  "WITH q AS (SELECT E) SELECT SQL_NO_CACHE E FROM q FORCE INDEX (i) WHERE E FOR UPDATE",
  "INSERT INTO t (a, b) VALUES (E, E), (E, E)",
  "INSERT INTO t SET a = E, b = E",
  "INSERT INTO t (a) SELECT E FROM u WHERE E ON DUPLICATE KEY UPDATE a = E",
  "REPLACE t (a, b) VALUES (E, DEFAULT), (E, E)",
  "UPDATE t SET a = E WHERE E ORDER BY E LIMIT 1",
  "UPDATE t JOIN u ON E SET t.a = E, t.b = E WHERE E",
  "DELETE FROM t WHERE E ORDER BY E LIMIT 3",
  "DELETE t FROM t JOIN u ON E WHERE E",
  "CREATE OR REPLACE VIEW v AS SELECT E FROM t",
);

const CONCATENATING = { ...NO_FACTS, variable: () => "PIPES_AS_CONCAT" };

Deno.test("translation neither drops nor duplicates any part of an expression", async () => {
  const property = fc.property(
    shell,
    fc.iterator(expression, { minLength: Infinity }),
    (form, expressions) => {
      let count = 0;
      const sql = form.replace(/\bE\b/g, () => expressions.next().value!).replace(/#/g, () => `n${count++}n`);
      if (form.startsWith("CREATE") && /[?@]/.test(sql)) return;
      const script = new Script(Buffer.from(sql).toString("latin1"), CONCATENATING, []);
      const { text, sources, more, parameterCount } = script.next()!;
      strictEqual(script.hasNext, false);
      const all = [{ text, sources }, ...more];
      const values = all.flatMap(({ sources }) => sources.map((source) => JSON.stringify(source))).join();
      // Remove result column aliases, which repeat what the client wrote.
      const written = all.map(({ text }) => text.replace(/ AS `(?:[^`]|``)*`/g, "")).join(";") + values;
      for (let name = 0; name < count; name += 1) {
        strictEqual(written.split(`n${name}n`).length, 2, `n${name}n in\n${sql}\n${written}`);
      }
      strictEqual(values.split('"value"').length - 1, parameterCount);
      strictEqual(written.split("(").length, written.split(")").length, written);
    },
  );
  await fc.assert(property, { numRuns: sized(250, 1_000), seed: 1 });
});
