import { MysqlSessions } from "../../../../../tests/support/mysql_sessions.ts";

/** MySQL 8.4's order of the same four strings under each collation. */
const ORDERS = {
  utf8mb4_general_ci: "ä,b,Z,_",
  utf8mb4_unicode_ci: "_,ä,b,Z",
  latin1_swedish_ci: "b,Z,ä,_",
  utf8mb4_bin: "Z,_,b,ä",
} as const;
const TYPES: readonly (readonly [type: string, collation: keyof typeof ORDERS])[] = [
  ["NVARCHAR(9)", "utf8mb4_general_ci"],
  ["NATIONAL CHAR(9)", "utf8mb4_general_ci"],
  ["TEXT UNICODE", "utf8mb4_general_ci"],
  ["TEXT CHARSET latin2", "utf8mb4_general_ci"],
  ["VARCHAR(9) ASCII", "latin1_swedish_ci"],
  ["TEXT COLLATE utf8mb4_unicode_ci", "utf8mb4_unicode_ci"],
  ["TEXT COLLATE utf8mb4_0900_bin", "utf8mb4_bin"],
];

Deno.test("a column reports the collation that gives it its order", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const order = "SELECT GROUP_CONCAT(k ORDER BY k) FROM c";
  for (
    const [options, inherited] of [
      ["", "utf8mb4_unicode_ci"],
      ["CHARSET latin1", "latin1_swedish_ci"],
    ] as const
  ) {
    await a.run(
      "DROP TABLE IF EXISTS c",
      `CREATE TABLE c (k TEXT) ${options}`,
      "INSERT INTO c VALUES ('_'), ('ä'), ('b'), ('Z')",
    );
    await a.expect("SELECT TABLE_COLLATION FROM information_schema.TABLES WHERE TABLE_NAME = 'c'", inherited);
    for (const [type, collation] of [...TYPES, ["TEXT", inherited] as const]) {
      await a.expect(`ALTER TABLE c MODIFY k ${type}; ${order}`, ORDERS[collation]);
      await a.expect(
        "SELECT CHARACTER_SET_NAME, COLLATION_NAME FROM information_schema.COLUMNS WHERE COLUMN_NAME = 'k'",
        `${collation.split("_")[0]},${collation}`,
      );
    }
  }
});
