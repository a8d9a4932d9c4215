import { batch, loadExisting, loadNew, migrate, shell, terminal, webConsole } from "./commands.ts";
import { localMigrate, localModule, moduleMigration } from "./modules.ts";
import { dqlite, dqliteSequence, libsql, libsqlSequence, line, mysql } from "./protocols.ts";
import { returnsRows, type Script } from "./script.ts";

/** Every way to run SQL, by the name that `--only` takes. */
export const ENTRIES = {
  "shell": shell,
  "terminal": terminal,
  "console": webConsole,
  "load-new": loadNew,
  "load-existing": loadExisting,
  "migrate": migrate,
  "module": moduleMigration,
  "local-migrate": localMigrate,
  "local-module": localModule,
  "batch": batch,
  "libsql": libsql,
  "libsql-sequence": libsqlSequence,
  "dqlite": dqlite,
  "dqlite-sequence": dqliteSequence,
  "mysql": mysql,
  "line": line,
} as const;

export type EntryName = keyof typeof ENTRIES;
export const ENTRY_NAMES = Object.keys(ENTRIES) as readonly EntryName[];

/** Removes what an entry point's protocol cannot express. */
export function adapt(entry: EntryName, script: Script): Script {
  // A dqlite request with several statements cannot return rows.
  if (entry === "dqlite-sequence") return script.filter((sql) => !returnsRows(sql));
  // In MySQL, `temp` is the name of a database.
  return entry === "mysql" ? script.map((sql) => sql.replace("TABLE temp.", "TEMPORARY TABLE ")) : script;
}
