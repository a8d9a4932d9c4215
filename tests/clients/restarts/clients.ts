/** Gives the clients of the restart test one interface. None of them retries, unless its library does. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { Kysely, sql } from "kysely";
import { createPool } from "mysql2/promise";
import { connect } from "../../../net/client/mod.ts";
import { drizzle } from "../../../net/client/orm/drizzle.ts";
import { transactionWithReruns, WalraftDialect } from "../../../net/client/orm/kysely.ts";
import { sharedDirectory } from "../../support/shared_directory.ts";
import { hasProgram, installPython, run } from "../foreign_programs.ts";

export interface TestClient {
  /** Runs one statement in autocommit mode, or several in an interactive transaction. */
  run(statements: readonly string[]): Promise<unknown>;
  close(): unknown;
}

export interface Ports {
  readonly httpPort: number;
  readonly mysqlPort: number;
}

/** A third-party driver, which knows only one address. */
export interface Driver {
  readonly name: string;
  /** Whether the driver's session ends with its connection. */
  readonly isBound: boolean;
  open(ports: Ports, database: string): TestClient;
}

type Execute = (statement: string) => PromiseLike<unknown>;

function clientOf(
  execute: Execute,
  transaction: (work: (execute: Execute) => Promise<void>) => Promise<unknown>,
  close: () => unknown = () => {},
): TestClient {
  return {
    close,
    async run(statements) {
      if (statements.length === 1) return await execute(statements[0]!);
      await transaction(async (execute) => {
        for (const statement of statements) {
          await execute(statement);
          // The pauses make most signals arrive during a transaction.
          await setTimeout(50);
        }
      });
    },
  };
}

/** The clients that fail over without a proxy. */
export const OWN_CLIENTS: Readonly<Record<string, (urls: string[], database: string) => TestClient>> = {
  walraft(urls, database) {
    const db = connect(urls, { database });
    return clientOf(
      (text) => db.execute(text),
      (work) => db.transaction((tx) => work((text) => tx.execute(text))),
    );
  },
  drizzle(urls, database) {
    const orm = drizzle(connect(urls, { database }));
    return clientOf(
      (text) => orm.run(text),
      (work) => orm.transaction((tx) => work((text) => tx.run(text)), { rerun: true }),
    );
  },
  kysely(urls, database) {
    const orm = new Kysely({ dialect: new WalraftDialect(connect(urls, { database })) });
    return clientOf(
      (text) => sql.raw(text).execute(orm),
      (work) => transactionWithReruns(orm, (tx) => work((text) => sql.raw(text).execute(tx))),
    );
  },
};

function openMysql({ mysqlPort: port }: Ports, database: string): TestClient {
  const pool = createPool({ host: "127.0.0.1", port, user: "anyone", database, connectionLimit: 1 });
  return clientOf((text) => pool.query(text), async (work) => {
    const connection = await pool.getConnection();
    try {
      await connection.beginTransaction();
      await work((text) => connection.query(text));
      await connection.commit();
    } catch (error) {
      await connection.rollback().catch(() => {});
      throw error;
    } finally {
      connection.release();
    }
  }, () => pool.end());
}

/** A worker reads a JSON array of statements from each line, and prints its error message or null as JSON. */
function openWorker(program: string, args: readonly string[]): TestClient {
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "close");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    async run(statements) {
      child.stdin.write(`${JSON.stringify(statements)}\n`);
      const error = JSON.parse((await lines.next()).value!);
      if (error !== null) throw new Error(error);
    },
    close() {
      child.stdin.end();
      return exited;
    },
  };
}

function libsqlDriver(name: string, scheme: "http" | "ws", program: string, ...args: string[]): Driver {
  return {
    name,
    isBound: scheme === "ws",
    open: ({ httpPort }, database) =>
      openWorker(program, [...args, `${scheme}://127.0.0.1:${httpPort}/v1/databases/${database}/`]),
  };
}

/** Installs the drivers whose languages are available. */
export async function installDrivers(): Promise<Driver[]> {
  const here = import.meta.dirname!;
  const [node, python, go] = await Promise.all([
    sharedDirectory("restarts-node", async (directory) => {
      await run(
        "npm",
        "install",
        "--prefix",
        directory,
        "--omit=optional",
        "--no-audit",
        "@libsql/client@0.18.0",
      );
      await Deno.copyFile(`${here}/worker.mjs`, `${directory}/worker.mjs`);
    }),
    installPython("libsql-client==0.3.1", "libsql==0.1.11"),
    await hasProgram("go", "golang") &&
    sharedDirectory(
      "restarts-go",
      (directory) => run("go", "build", "-C", here, "-o", `${directory}/worker`, "worker.go"),
    ),
  ]);
  return [
    { name: "mysql2", isBound: true, open: openMysql },
    libsqlDriver("node", "http", "node", `${node}/worker.mjs`),
    libsqlDriver("websocket", "ws", "node", `${node}/worker.mjs`),
    ...python ? [libsqlDriver("python", "http", python, `${here}/worker.py`)] : [],
    ...go ? [libsqlDriver("go", "http", `${go}/worker`)] : [],
  ];
}
