/**
 * Compares random pairs of tables. Expected results come from joins in native SQLite, which are independent
 * of the merge under test.
 */
import { deepStrictEqual, ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { ComparedFiles } from "../../../tests/support/compared_files.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ENGINE_NAMES } from "../engine.ts";
import type { DiffValue, RowDiff } from "./diff_types.ts";

const SEEDS = 80;

/** Values that sort next to each other under some collation, type or encoding. */
const VALUES = [
  ...[
    "NULL",
    "NULL",
    "0",
    "1",
    "1.0",
    "1.5",
    "-1",
    "'1'",
    "1e300",
    "-9223372036854775808",
    "9223372036854775807",
  ],
  ...["9007199254740992", "9007199254740993", "9007199254740992.0", "9223372036854775808.0"],
  ...["''", "' '", "'a'", "'A'", "'a '", "'a' || char(9)", "'_'", "'b'", "'ä'", "'Ä'", "'ā'", "'ｚ'", "'😀'"],
  ...["'a' || char(0) || 'b'", "'a' || char(0) || 'c'", "x''", "x'00'", "x'61'", "x'6100'", "x'ff'"],
];
const COLLATIONS = ["BINARY", "NOCASE", "RTRIM"];
const TYPES = ["", "", "", "TEXT", "INT", "REAL", "NUMERIC"];

interface Shape {
  readonly kind: "rowid" | "integer" | "index" | "without_rowid";
  /** Used only for the kinds `index` and `without_rowid`. */
  readonly key: readonly { name: string; collation: string; direction: string }[];
  /** The types of columns a, b and c. The extra column, d or e, exists on one side only. */
  readonly types: readonly string[];
  readonly extra: "d" | "e" | undefined;
  readonly generated: "VIRTUAL" | "STORED" | undefined;
}

class Drawing {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  pick<const T>(items: readonly T[]): T {
    return items[this.#random.integer(0, items.length - 1)]!;
  }

  shape(): Shape {
    return {
      kind: this.pick(["rowid", "integer", "index", "index", "without_rowid", "without_rowid"]),
      key: this.#key(this.pick([["a"], ["a"], ["a", "b"], ["b", "a"]])),
      types: [0, 1, 2].map(() => this.pick(TYPES)),
      extra: undefined,
      generated: this.pick([undefined, "VIRTUAL", "STORED"]),
    };
  }

  /** Returns a shape that is usually equal or similar to `shape`. */
  otherShape(shape: Shape): Shape {
    const other = this.shape();
    const key = this.#key(shape.key.map(({ name }) => name).reverse());
    return {
      ...shape,
      ...this.pick([
        {},
        {},
        {},
        { extra: "d" },
        { key },
        { kind: other.kind },
        { types: other.types },
        other,
      ]),
    };
  }

  #key(names: readonly string[]): Shape["key"] {
    return names.map((name) => ({
      name,
      collation: this.pick(COLLATIONS),
      direction: this.pick(["ASC", "DESC"]),
    }));
  }

  /** Each row holds the rowid, a, b, c and a value for the extra column. */
  rows(count: number): string[][] {
    return Array.from({ length: count }, () => [
      `${this.#random.integer(-5, 55)}`,
      ...[0, 1, 2].map(() => this.pick(VALUES)),
      this.pick(["NULL", "NULL", "1"]),
    ]);
  }

  otherRows(rows: readonly string[][]): string[][] {
    const changed = (row: string[]) => row.with(this.pick([1, 2, 3]), this.pick(VALUES));
    return [...rows.flatMap((row) => this.pick([[row], [row], [row], [changed(row)], []])), ...this.rows(5)];
  }
}

function script(
  table: string,
  { kind, key, types, extra, generated }: Shape,
  rows: readonly string[][],
): string {
  const terms = key.map(({ name, collation, direction }) => `${name} COLLATE ${collation} ${direction}`);
  const parts = [
    kind === "integer" && "id INTEGER PRIMARY KEY",
    ...["a", "b", "c"].map((name, i) => `${name} ${types[i]}`),
    extra,
    generated && `g AS (typeof(c)) ${generated}`,
    (kind === "index" || kind === "without_rowid") && `PRIMARY KEY (${terms.join(", ")})`,
  ];
  const given = [kind === "without_rowid" ? undefined : "rowid", "a", "b", "c", extra];
  const tuples = rows.map((row) => `(${row.filter((_, i) => given[i] !== undefined).join(", ")})`);
  return `CREATE TABLE ${table} (${parts.filter(Boolean).join(", ")}) ${
    kind === "without_rowid" ? "WITHOUT ROWID" : ""
  };
    INSERT OR IGNORE INTO ${table} (${given.filter(Boolean).join(", ")}) VALUES ${tuples.join(", ")}`;
}

/** Returns the condition that matches a row of x with a row of y, or undefined if they have no common key. */
function joinOf(x: Shape, y: Shape): string | undefined {
  const names = ({ kind, key }: Shape) =>
    kind === "rowid" || kind === "integer" ? kind : key.map(({ name }) => name).sort().join();
  if (names(x) !== names(y)) return undefined;
  if (x.kind === "rowid" || x.kind === "integer") return "x.rowid = y.rowid";
  const isAlike = x.key.every((a) => y.key.some((b) => a.name === b.name && a.collation === b.collation));
  const equal = x.key.map(({ name, collation }) =>
    `+x.${name} IS +y.${name} COLLATE ${isAlike ? collation : "BINARY"}`
  );
  const isFilled = x.key.map(({ name }) => `x.${name} NOT NULL`).join(" AND ");
  const tie = x.kind === "index" && y.kind === "index" ? [`(${isFilled} OR x.rowid = y.rowid)`] : [];
  return [...equal, ...tie].join(" AND ");
}

/** Formats a value together with its type. */
function spelled(value: DiffValue): string {
  if (value === null) return "null";
  if (typeof value === "string") return `text ${Buffer.from(value).toString("hex")}`;
  if (value instanceof Uint8Array) return `blob ${value.toHex()}`;
  if (typeof value === "object") return `real ${"real" in value ? value.real : "cut"}`;
  return `${typeof value === "bigint" || Number.isSafeInteger(value) ? "integer" : "real"} ${value}`;
}

const line = (change: string, before?: string, after?: string) =>
  `${change}: ${before ?? ""} | ${after ?? ""}`;

function expectedLines(
  scripts: readonly string[],
  join: string | undefined,
  columns: readonly string[],
): string[] {
  const oracle = new DatabaseSync(":memory:");
  oracle.exec(scripts.join(";"));
  const select = (tables: readonly string[], rest: string): string[][] => {
    const values = tables.flatMap((table) => {
      const own = oracle.prepare(`PRAGMA table_xinfo(${table})`).all().map(({ name }) => name);
      return columns.map((name) => own.includes(name) || name === "rowid" ? `${table}.${name}` : "NULL");
    });
    const cells = values.map((v, i) =>
      `typeof(${v}) t${i}, iif(typeof(${v}) IN ('text', 'blob'), lower(hex(${v})), ${v}) v${i}`
    );
    const query = oracle.prepare(`SELECT ${cells.join(", ")} FROM ${tables.join(", ")} ${rest}`);
    query.setReadBigInts(true);
    return query.all().map((row) => {
      const all = values.map((_, i) => row[`t${i}`] === "null" ? "null" : `${row[`t${i}`]} ${row[`v${i}`]}`);
      return tables.map((_, i) => all.slice(i * columns.length, (i + 1) * columns.length).join());
    });
  };
  const alone = (table: string, other: string) =>
    select([table], join === undefined ? "" : `WHERE NOT EXISTS (SELECT 1 FROM ${other} WHERE ${join})`)
      .flat();
  const added = alone("y", "x");
  // If the tables have no common key, a removed row and an added row with equal values cancel each other out.
  const removed = alone("x", "y").filter((row) => {
    const at = join === undefined ? added.indexOf(row) : -1;
    if (at >= 0) added.splice(at, 1);
    return at < 0;
  });
  const changed = join === undefined ? [] : select(["x", "y"], `WHERE ${join}`).filter(([x, y]) => x !== y);
  oracle.close();
  return [
    ...added.map((row) => line("added", undefined, row)),
    ...changed.map(([x, y]) => line("changed", x, y)),
    ...removed.map((row) => line("removed", row)),
  ].sort();
}

/** Returns the columns expected in the diff, sorted by name. */
function columnsOf(x: Shape, y: Shape): string[] {
  const names = [x, y].flatMap((
    { kind, extra, generated },
  ) => [kind === "integer" && "id", extra, generated && "g"]);
  const rowid = x.kind === "rowid" && y.kind === "rowid" && "rowid";
  return [...new Set(["a", "b", "c", rowid, ...names])].filter((name) => typeof name === "string").sort();
}

Deno.test("compareDatabases() agrees with SQL joins, however the result is split into chunks", async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const draw = new Drawing(seed);
    const x = { ...draw.shape(), extra: draw.pick([undefined, undefined, undefined, "e"]) };
    const y = draw.otherShape(x);
    const rowsX = draw.rows(40);
    const rowsY = draw.otherRows(rowsX);
    const encoding = () =>
      `PRAGMA encoding = '${draw.pick(["UTF-8", "UTF-8", "UTF-8", "UTF-8", "UTF-16le", "UTF-16be"])}';`;
    const [from, to] = [encoding() + script("t", x, rowsX), encoding() + script("t", y, rowsY)];
    const files = new ComparedFiles(from, to, draw.pick(ENGINE_NAMES), { rowBytesMax: 3_000 });
    const { tables: [table], unlisted } = await files.count(draw.pick([0, 3, 100]));
    const rows: RowDiff[] = [...table!.rows];
    for (let [start] = unlisted; start !== undefined;) {
      const chunk = await files.run({ kind: "list", start });
      rows.push(..."rows" in chunk.answer ? chunk.answer.rows : []);
      [start] = chunk.unlisted;
    }
    const where = `seed ${seed}\n${from}\n${to}`;
    deepStrictEqual(table!.columns.toSorted(), columnsOf(x, y), where);
    const join = joinOf(x, y);
    const expected = expectedLines([script("x", x, rowsX), script("y", y, rowsY)], join, table!.columns);
    const found = rows.map(({ change, before, after }) =>
      line(change, before?.map(spelled).join(), after?.map(spelled).join())
    );
    deepStrictEqual(
      found.sort(),
      expected,
      `${where}\n${found.join("\n")}\nexpected\n${expected.join("\n")}`,
    );
    for (const change of ["added", "changed", "removed"] as const) {
      deepStrictEqual(table![change], expected.filter((each) => each.startsWith(change)).length, where);
    }
    for (const { before, after, differs } of rows.filter(({ change }) => change === "changed")) {
      deepStrictEqual(
        differs,
        [...before!.keys()].filter((i) => spelled(before![i]!) !== spelled(after![i]!)),
        where,
      );
    }
    seen.add(join === undefined ? "no key" : x.kind);
  }
  ok(seen.size === 5, [...seen].join());
});
