import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

/** The stored forms of four points in time, in order. A row's id is 10 × the point's index + the form's index. */
const POINTS = [
  ["2026-01-02", "2026-01-02 00:00:00", "2026-01-02 00:00:00.000", "2026-01-02T00:00:00.000Z"],
  [
    "2026-01-02 03:04:05",
    "2026-01-02 03:04:05.000",
    "2026-01-02T03:04:05Z",
    "2026-01-02T03:04:05.000000+00:00",
  ],
  ["2026-01-02 03:04:05.120", "2026-01-02 03:04:05.120000", "2026-01-02T03:04:05.120Z"],
  ["2026-01-02 09:30:00", "2026-01-02T09:30", "2026-01-02 09:30"],
];
const ROWS = POINTS.flatMap((forms, point) =>
  forms.map((form, at) => ({ id: point * 10 + at, point, form }))
);
const SIGNS: Readonly<Record<string, (a: number, b: number) => boolean>> = {
  "=": (a, b) => a === b,
  "<=>": (a, b) => a === b,
  "<>": (a, b) => a !== b,
  "<": (a, b) => a < b,
  "<=": (a, b) => a <= b,
  ">": (a, b) => a > b,
  ">=": (a, b) => a >= b,
};

const idsOf = (test: (point: number) => boolean): string =>
  ROWS.filter(({ point }) => test(point)).map(({ id }) => id).join();

Deno.test("dates in unmarked tables match in every stored form, and lookups use indexes", async () => {
  await withClient(async (client) => {
    await client.run(
      "SET walraft_dialect = sqlite",
      "CREATE TABLE old (id INT, room INT, at DATETIME, day DATE, plain DATETIME, KEY (at), KEY (day), KEY (room, at))",
      `INSERT INTO old VALUES ${ROWS.map(({ id, form }) => `(${id}, 1, '${form}', '${form}', '${form}')`)}`,
      "SET walraft_dialect = mysql",
      "CREATE TABLE marked (at DATETIME(3), day DATE)",
      "INSERT INTO marked VALUES ('2026-01-02 03:04:05', '2026-01-02')",
    );
    const found = async (condition: string, from = "old"): Promise<string> =>
      (await client.rows(`SELECT old.id FROM ${from} WHERE ${condition} ORDER BY 1`)).join();
    for (const column of ["at", "day", "plain"]) {
      for (const [point, forms] of POINTS.entries()) {
        for (const [sign, test] of Object.entries(SIGNS)) {
          const condition = `${column} ${sign} '${forms[1]}'`;
          strictEqual(await found(condition), idsOf((each) => test(each, point)), condition);
        }
        strictEqual(await found(`'${forms[0]}' < ${column}`), idsOf((each) => each > point));
        const prepared = await client.prepare(`SELECT id FROM old WHERE ${column} = ? ORDER BY id`);
        strictEqual(Object(await prepared(forms[2]!)).rows.join(), idsOf((each) => each === point));
      }
      const cases: readonly (readonly [condition: string, points: readonly number[], from?: string])[] = [
        [`${column} IN ('2026-01-02', '2026-01-02 03:04:05.12')`, [0, 2]],
        [`${column} NOT IN ('2026-01-02', '2026-01-02 03:04:05.12')`, [1, 3]],
        [`${column} NOT IN ('2026-01-02', NULL)`, []],
        [`${column} BETWEEN '2026-01-02 03:04:05' AND '2026-01-02 03:04:06'`, [1, 2]],
        [`(room, ${column}) = (1, '2026-01-02 03:04:05')`, [1]],
        [`(${column}, id) > ('2026-01-02 03:04:05', 19)`, [2, 3]],
        [`${column} = (SELECT max(at) FROM old WHERE id = 12)`, [1]],
        [`${column} IN (SELECT plain FROM old WHERE id IN (3, 21))`, [0, 2]],
        [`old.${column} = other.at AND other.id = 13`, [1], "old, old AS other"],
        [`old.${column} = marked.at`, [1], "old, marked"],
        [`old.${column} = marked.day`, [0], "old, marked"],
      ];
      for (const [condition, points, from] of cases) {
        strictEqual(await found(condition, from), idsOf((each) => points.includes(each)), condition);
      }
      const counts = POINTS.map(({ length }) => [String(length)]);
      deepStrictEqual(
        await client.rows(`SELECT count(*) FROM old GROUP BY ${column} ORDER BY min(id)`),
        counts,
      );
      strictEqual(
        (await client.rows(`SELECT ${column}, count(*) FROM old GROUP BY 1`)).length,
        POINTS.length,
      );
      strictEqual((await client.rows(`SELECT DISTINCT ${column} FROM old`)).length, POINTS.length);
      strictEqual(await client.value(`SELECT count(DISTINCT ${column}) FROM old`), String(POINTS.length));
    }
    strictEqual(
      (await client.rows("SELECT id, plain FROM old ORDER BY plain, id")).map(([id]) => id).join(),
      idsOf(() => true),
    );

    for (
      const rest of [
        "old WHERE at = '2026-01-02 03:04:05'",
        "old WHERE room = 1 AND at = '2026-01-02 03:04:05'",
        "old WHERE day IN ('2026-01-02', '2026-01-03')",
        "old WHERE at BETWEEN '2026-01-02' AND '2026-01-03'",
        "old WHERE day = CURDATE()",
        "old WHERE at IN (SELECT at FROM marked)",
        "old WHERE at > '2026-01-02' ORDER BY at LIMIT 1",
        "marked LEFT JOIN old ON old.at = marked.at",
      ]
    ) {
      const plan = await client.rows(`EXPLAIN SELECT old.* FROM ${rest}`);
      const [, , , , access, , , , condition] = plan.find(([, , table]) => table === "old")!;
      match(`${access} ${condition}`, /^(?:ref|range) .*\b(?:at|day)\b/, rest);
      deepStrictEqual(plan.filter((step) => step.at(-1)?.includes("filesort")), [], rest);
    }
  });
});
