/** Runs the script of the value tests through the drivers for Node.js. */
import { promisify } from "node:util";
import { createClient, type Transaction } from "@libsql/client";
import { connect } from "@tursodatabase/serverless";
import Libsql from "libsql";
import mariadb from "mariadb";
import mysql from "mysql";
import mysql2 from "mysql2/promise";
import { within } from "../../support/waits.ts";
import { decode, encode, type Value } from "./script.ts";

export interface Connection {
  /** Returns the first value of a query. */
  run(sql: string, values: Value[], action: string): unknown;
  close(): unknown;
}

export async function runScript(path: string, connection: Connection): Promise<string> {
  const output: string[] = [];
  for (const line of (await Deno.readTextFile(path)).split("\n")) {
    const [action, sql, ...values] = line.split("\t") as [string, string, ...string[]];
    try {
      const value = await within(Promise.try(() => connection.run(sql, values.map(decode), action)), sql);
      output.push(
        action === "query"
          ? encode(value instanceof ArrayBuffer ? new Uint8Array(value) : value as Value)
          : "ok",
      );
    } catch (error) {
      output.push(`error: ${error}`.replaceAll("\n", " "));
    }
  }
  await connection.close();
  return output.join("\n");
}

const first = (rows: unknown): unknown => Object.values((rows as object[])?.[0] ?? {})[0];

export function libsqlClient(url: string, syncUrl?: string): Connection {
  const client = createClient({ url, intMode: "bigint", ...syncUrl !== undefined && { syncUrl } });
  let open: Transaction | undefined;
  return {
    async run(sql, args, action) {
      if (action === "begin") return open = await client.transaction("deferred");
      if (action !== "commit" && action !== "rollback") {
        return first((await (open ?? client).execute({ sql, args })).rows);
      }
      const transaction = open!;
      open = undefined;
      // A replica reuses its connection, and its `rollback()` sends nothing after the server's rollback.
      if (action === "rollback" && syncUrl !== undefined && transaction.closed) {
        transaction.close();
        return void await client.execute("ROLLBACK");
      }
      await transaction[action]();
    },
    close: () => client.close(),
  };
}

export function libsqlPackage(url: string): Connection {
  const db = new Libsql(url);
  return {
    run(sql, values, action) {
      const statement = db.prepare(sql).safeIntegers();
      return action === "query" ? first(statement.all(values)) : statement.run(values);
    },
    close: () => db.close(),
  };
}

export function serverless(url: string): Connection {
  const db = connect({ url });
  db.defaultSafeIntegers(true);
  return {
    run: async (sql, values, action) =>
      action === "query" ? first(await db.all(sql, ...values)) : await db.run(sql, ...values),
    close: () => db.close(),
  };
}

interface MysqlOptions {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly database: string;
}

/** These drivers return an integer as a number or a string, so they are asked for its type. */
function withIntegers(rows: unknown, [column]: readonly { readonly type?: number }[] = []): unknown {
  const value = first(rows);
  return value === null || ![1, 3, 8].includes(column?.type ?? 0) ? value : BigInt(value as number);
}

export async function mysql2Driver(options: MysqlOptions, method: "query" | "execute"): Promise<Connection> {
  const db = await mysql2.createConnection({ ...options, supportBigNumbers: true });
  return {
    run: async (sql, values) => withIntegers(...await db[method as "query"](sql, values)),
    close: () => db.end(),
  };
}

export function mysqlDriver(options: MysqlOptions): Connection {
  const db = mysql.createConnection({ ...options, supportBigNumbers: true, charset: "utf8mb4" });
  return {
    run: (sql, values) =>
      new Promise((resolve, reject) =>
        db.query(
          sql,
          values,
          (error: Error | null, rows: unknown, columns: []) =>
            error === null ? resolve(withIntegers(rows, columns)) : reject(error),
        )
      ),
    close: promisify(db.end.bind(db)),
  };
}

export async function mariadbDriver(options: MysqlOptions, method: "query" | "execute"): Promise<Connection> {
  const db = await mariadb.createConnection(options);
  return {
    async run(sql, values) {
      const rows = await db[method](sql, values);
      return withIntegers(
        rows,
        rows.meta?.map(({ columnType }: { columnType: number }) => ({ type: columnType })),
      );
    },
    close: () => db.end(),
  };
}
