/** Opens the connections of a local database. */
import { parsePragma } from "../../../../core/sql_text/pragma.ts";
import { keywordOf } from "../../../../core/sql_text/statements.ts";
import type { Sqlite } from "../../native/native_sqlite.ts";
import { invalidArgument } from "../../walraft_error.ts";

interface BuiltIns {
  "node:sqlite": { DatabaseSync: new (path: string, options: object) => Sqlite };
  "node:os": { tmpdir(): string };
  "node:fs": { mkdtempSync(prefix: string): string; rmSync(path: string, options: object): void };
}

interface Globals {
  readonly process?: {
    readonly platform: string;
    getBuiltinModule?<Name extends keyof BuiltIns>(name: Name): BuiltIns[Name] | undefined;
  };
  readonly Deno?: { readonly permissions: { querySync(permission: object): { readonly state: string } } };
}

const { process, Deno: deno } = globalThis as Globals;

export interface LocalFile {
  readonly main: Sqlite;
  /** A second connection, which sees only committed data. A database in memory cannot have one. */
  readonly reader: Sqlite | undefined;
  readonly isDeleted?: boolean;
}

/** @param path a file path or `:memory:` */
export function openSqlite(path: string): Sqlite {
  const module = process?.getBuiltinModule?.("node:sqlite");
  if (module === undefined) {
    throw invalidArgument(
      "Cannot open a local database: it requires node:sqlite; use Deno, or Node.js 22.24 or later",
    );
  }
  // Turn off defensive mode, which would prevent creating system tables with the reserved `sqlite_` prefix.
  return new module.DatabaseSync(path, { defensive: false });
}

/** @param path a file path, or `:memory:`, which gets a file that is deleted while it is open, if that is possible */
export function openLocalFile(path: string): LocalFile {
  if (path === ":memory:") return openDeletedFile() ?? { main: openSqlite(path), reader: undefined };
  const main = openSqlite(path);
  // Spilling the cache would lock out the reader.
  main.exec("PRAGMA cache_spill = OFF");
  const hasFile = (main.prepare("PRAGMA database_list").all()[0] as { file: string }).file !== "";
  return { main, reader: hasFile ? openSqlite(path) : undefined };
}

/** Turns a PRAGMA that would break a deleted file into a query. A database in memory ignores these settings too. */
export function forDeletedFile(sql: string): string {
  const name = keywordOf(sql) === "PRAGMA" ? parsePragma(sql)?.name : undefined;
  return name === "journal_mode" || name === "locking_mode" ? `PRAGMA ${name}` : sql;
}

function openDeletedFile(): LocalFile | undefined {
  const isPermitted = (name: string): boolean =>
    (deno?.permissions.querySync({ name }).state ?? "granted") === "granted";
  // Windows cannot delete an open file.
  if (process?.platform === "win32" || !["read", "write", "env"].every(isPermitted)) return undefined;
  const fs = process?.getBuiltinModule?.("node:fs");
  let directory: string | undefined;
  try {
    directory = fs!.mkdtempSync(`${process!.getBuiltinModule!("node:os")!.tmpdir()}/walraft-local-`);
    const file = openLocalFile(`${directory}/local.db`);
    file.main.exec("PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF");
    return { ...file, isDeleted: true };
  } catch {
    return undefined;
  } finally {
    if (directory !== undefined) fs!.rmSync(directory, { recursive: true, force: true });
  }
}
