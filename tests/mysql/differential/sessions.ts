/** Generates the settings and the transaction that surround a statement. */
import type { SeededRandom } from "../../support/seeded_random.ts";

/** Gives every server the same settings. walraft folds case but not accents, hence the collation. */
export const RESET: readonly string[] = [
  "SET NAMES utf8mb4 COLLATE utf8mb4_0900_as_ci",
  "SET sql_mode = 'STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO', " +
  "time_zone = '+00:00', foreign_key_checks = 1, auto_increment_increment = 1, auto_increment_offset = 1, " +
  "div_precision_increment = 4, lc_time_names = 'en_US', default_week_format = 0, completion_type = 0, " +
  "sql_auto_is_null = 0",
  "ROLLBACK",
  "SET autocommit = 1",
];

const modes = (text: string): string[] => text.split(" ").map((mode) => `SET sql_mode = '${mode}'`);
const WRITE = /^(?:INSERT|REPLACE|UPDATE|DELETE)/;

/** Alternative settings, each after a pattern for the statements that they are most likely to affect. */
const SETTINGS: readonly (readonly [affected: RegExp, ...settings: string[]])[] = [
  [WRITE, ...modes(" STRICT_TRANS_TABLES STRICT_ALL_TABLES TRADITIONAL NO_ZERO_DATE,NO_ZERO_IN_DATE")],
  [/\|\|/, ...modes("PIPES_AS_CONCAT")],
  [/GROUP BY/, ...modes("ONLY_FULL_GROUP_BY")],
  [/ - /, ...modes("NO_UNSIGNED_SUBTRACTION")],
  [/02-30|:\d\d\.\d/, ...modes("ALLOW_INVALID_DATES TIME_TRUNCATE_FRACTIONAL")],
  [/UNIX|\bat\b/, "SET time_zone = '+02:00'", "SET time_zone = '-05:30'"],
  [/^(?:REPLACE|DELETE|TRUNCATE|UPDATE u)|parent = /, "SET foreign_key_checks = 0"],
  [
    /tickets/,
    "SET auto_increment_increment = 10",
    "SET auto_increment_increment = 5, auto_increment_offset = 3",
    ...modes("NO_AUTO_VALUE_ON_ZERO"),
  ],
  [/ \/ |AVG/, "SET div_precision_increment = 0", "SET div_precision_increment = 8"],
  [/NAME\(|_FORMAT/, "SET lc_time_names = 'de_DE'"],
  [/IS NULL/, "SET sql_auto_is_null = 1"],
  [/^SELECT id FROM/, "SET character_set_results = latin1"],
  [/WEEK\b/, "SET default_week_format = 1", "SET default_week_format = 6"],
  [/'[a-z]+' [<=>]/i, "SET NAMES utf8mb4 COLLATE utf8mb4_0900_bin"],
];

/** Statements that start a transaction and use a table, so that a later setting applies in its middle. */
const BEGINNINGS: readonly (readonly string[])[] = [
  ["BEGIN"],
  ["BEGIN", "DELETE FROM log"],
  ["SET autocommit = 0", "SELECT COUNT(*) FROM log"],
  ["SET foreign_key_checks = 0", "BEGIN", "DELETE FROM log", "SET foreign_key_checks = 1"],
  ["SET completion_type = 'CHAIN'", "BEGIN", "COMMIT"],
];

/** Returns the statements to run before and after `sql`. Most statements get none. */
export function generateSession(
  random: SeededRandom,
  sql: string,
): { readonly before: readonly string[]; readonly after: readonly string[] } {
  const settings = SETTINGS.filter(([affected]) => random.chance(affected.test(sql) ? 0.15 : 0.003))
    .map(([, ...alternatives]) => random.pick(alternatives));
  // Each statement gets a new AUTO_INCREMENT counter, because MySQL reserves more IDs than it uses.
  const start = sql.includes("tickets") ? ["TRUNCATE tickets"] : [];
  if (!WRITE.test(sql) || !random.chance(0.2)) return { before: [...start, ...settings], after: [] };
  return {
    before: [...start, ...random.pick(BEGINNINGS), ...settings],
    after: random.pick([["COMMIT"], ["SET foreign_key_checks = 1", "COMMIT"], ["ROLLBACK"]]),
  };
}
