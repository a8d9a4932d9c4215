/** Keeps clients away from data whose settings are from an older release, until `walraft compat --convert` has run. */
import { andThen, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import {
  hasLocalTimestamps,
  isOldRelease,
  isUnconverted,
} from "../../../../core/base/tables/mysql_meaning.ts";
import type { CompatibilitySettings } from "../../../server/sessions/compatibility.ts";
import { MysqlFailure } from "../failure.ts";
import type { ClientStatement } from "../sql/client_statement.ts";
import { settingOf } from "../sql/setting_effects.ts";
import type { Variables } from "../sql/settings.ts";
import type { Warning } from "../values/assignment.ts";

/** @throws MysqlFailure if no client may log in */
export async function requireConvertedCluster(settings: CompatibilitySettings): Promise<void> {
  if (!await settings.isClusterOldNow()) return;
  const message =
    "MySQL logins are disabled, because this cluster has the settings of a release before 0.5; " +
    "an administrator must run walraft compat --convert";
  throw new MysqlFailure(1105, "HY000", message);
}

/**
 * @param current the client's current database, whose settings have been refreshed
 * @throws MysqlFailure if the statement uses a database that must be converted first
 */
export function requireConverted(
  statement: ClientStatement,
  current: string,
  settings: CompatibilitySettings,
): MaybePromise<void> {
  const { database = current, locking } = statement;
  if (!usesDatabase(statement)) return;
  if (locking === undefined || !("tables" in locking)) return requireDatabase(database, current, settings);
  const locked = new Set(locking.tables.map((table) => table.database ?? current));
  return Promise.all(Array.from(locked, async (name) => await requireDatabase(name, current, settings))).then(
    () => {},
  );
}

function requireDatabase(
  database: string,
  current: string,
  settings: CompatibilitySettings,
): MaybePromise<void> {
  return andThen(database === current ? undefined : settings.refresh(database), () => {
    const meaning = settings.of(database);
    if (!isUnconverted(meaning)) return;
    const setting = isOldRelease(meaning.release)
      ? `the settings of release ${meaning.release}`
      : "the sqlite dialect";
    const message = `Database ${database} has ${setting}, which this version would misread; ` +
      `an administrator must run walraft compat ${database} --convert`;
    throw new MysqlFailure(1105, "HY000", message);
  });
}

/** A client must still be able to set up its connection, to leave the database and to release its locks. */
function usesDatabase({ action, readsRows, locking }: ClientStatement): boolean {
  switch (action.kind) {
    case "use":
    case "kill":
    case "account":
    case "warnings":
    case "execute":
      return false;
    case "set":
      return readsRows;
    case "end":
      return action.commits;
    default:
      return locking?.kind !== "unlock";
  }
}

/** Returns the warning for `SET time_zone` in a database with local timestamps. */
export function ignoredZone(
  variables: Variables,
  settings: CompatibilitySettings,
  database: string,
): Warning | undefined {
  const zone = settingOf({ variable: (name) => variables.get(name) }, "time_zone");
  if (zone === undefined || !hasLocalTimestamps(settings.of(database))) return undefined;
  const message =
    `time_zone = ${zone} has no effect in ${database}, whose TIMESTAMP columns hold local time; ` +
    "see --mysql-timestamps in walraft compat --help";
  return { code: 1235, message };
}
