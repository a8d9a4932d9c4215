/** Starts and connects to the servers that the tester compares. */
import { eventually, ProcessCluster } from "../../cluster/process_cluster.ts";
import { freePorts } from "../../support/free_ports.ts";
import { PacketClient, type Parameter, type Result } from "../packet_client.ts";
import { RESET } from "./sessions.ts";
import { createSql, EMPTY_TABLES, insertSql, type Row, selectSql, type Table, triggerSql } from "./tables.ts";

export type Product = "walraft" | "MySQL" | "MariaDB";

/** A connection to the tester's own database on one server. */
export class Connection implements Disposable {
  readonly product: Product;
  readonly #port: number;
  readonly #database: string;
  readonly #client: PacketClient;
  #schema = "";
  /** The statement that would insert the stored rows of each table, if the rows are known. */
  readonly #stored = new Map<string, string>();
  /** The argument of the last successful `load`, if nothing was written since. */
  #loaded: readonly Table[] | undefined;

  constructor(product: Product, port: number, database: string, client: PacketClient) {
    this.product = product;
    this.#port = port;
    this.#database = database;
    this.#client = client;
  }

  static async open(product: Product, port: number, database: string): Promise<Connection> {
    const client = await PacketClient.connect(port);
    const connection = new Connection(product, port, database, client);
    if (await client.logIn("root", "", "mysql_native_password") !== 0) {
      client.close();
      throw new Error(`Cannot log in to ${product} on port ${port} as root without a password`);
    }
    await connection.run(`CREATE DATABASE IF NOT EXISTS ${database}`, `USE ${database}`, ...RESET);
    return connection;
  }

  /** Opens a second connection to the same database. */
  another(): Promise<Connection> {
    return Connection.open(this.product, this.#port, this.#database);
  }

  /** Runs the SQL as text, or as a prepared statement if it has parameters. */
  async query(sql: string, parameters: readonly Parameter[] = []): Promise<Result> {
    const text = this.product !== "MariaDB" ? sql : forMariadb(sql);
    try {
      return await (parameters.length === 0
        ? this.#client.query(text)
        : this.#client.execute(text, parameters));
    } catch (cause) {
      throw new Error(`${this.product} disconnected or sent a malformed response to: ${text}`, { cause });
    }
  }

  async run(...texts: readonly string[]): Promise<void> {
    for (const sql of texts) {
      const result = await this.query(sql);
      if ("error" in result) throw new Error(`${this.product} rejected ${sql}: ${result.message}`);
    }
  }

  /** Reads a table after a write. An error is returned as a row, so that it shows up as a difference. */
  async read(table: Table): Promise<readonly Row[]> {
    const result = await this.query(selectSql(table));
    const rows = "rows" in result ? result.rows : [[JSON.stringify(result)]];
    this.#loaded = undefined;
    this.#stored.set(table.name, insertSql({ ...table, rows }).join());
    return rows;
  }

  /**
   * Makes the database contain these tables and rows, unless it already does.
   * @param tables the tables, with each referenced table before those that reference it
   * @returns false if the server cannot store the rows
   */
  async load(tables: readonly Table[], isForced = false): Promise<boolean> {
    if (tables === this.#loaded && !isForced) return true;
    const schema = [...tables.map(createSql), ...tables.flatMap(triggerSql)];
    if (schema.join() !== this.#schema) {
      await this.run("DROP TABLE IF EXISTS t, u, log, tickets", ...schema);
      this.#schema = schema.join();
      for (const { name } of tables) this.#stored.set(name, "");
    }
    const isStored = (table: Table): boolean => this.#stored.get(table.name) === insertSql(table).join();
    for (const table of tables) if (isForced || !isStored(table)) await this.#refill(table);
    const isLoaded = tables.every(isStored);
    this.#loaded = isLoaded ? tables : undefined;
    return isLoaded;
  }

  /** Replaces a table's rows without firing its triggers or foreign key actions. */
  async #refill(table: Table): Promise<void> {
    const { name, triggers = [] } = table;
    if (EMPTY_TABLES.includes(table)) {
      this.#stored.set(name, "");
      return await this.run(`DELETE FROM ${name}`);
    }
    await this.run(
      ...triggers.map((_, at) => `DROP TRIGGER ${name}${at}`),
      "SET foreign_key_checks = 0, sql_mode = ''",
      `DELETE FROM ${name}`,
    );
    for (const sql of insertSql(table)) await this.query(sql);
    await this.run(...RESET, ...triggerSql(table));
    await this.read(table);
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}

function forMariadb(sql: string): string {
  return sql
    .replaceAll("utf8mb4_0900_as_ci", "utf8mb4_uca1400_nopad_as_ci")
    .replaceAll("utf8mb4_0900_bin", "utf8mb4_nopad_bin")
    .replaceAll("FOR SHARE", "LOCK IN SHARE MODE")
    .replace(/([\w.]+)->>('[^']*')/g, "JSON_UNQUOTE(JSON_EXTRACT($1, $2))")
    .replace(/([\w.]+)->('[^']*')/g, "JSON_EXTRACT($1, $2)");
}

/** Starts MySQL or MariaDB from the PATH in a temporary directory, and returns its port. */
export async function startReference(
  product: "MySQL" | "MariaDB",
  stack: AsyncDisposableStack,
  tuning: readonly string[] = ["--innodb-flush-log-at-trx-commit=0", "--innodb-file-per-table=OFF"],
): Promise<number> {
  const directory = await Deno.makeTempDir({ prefix: "walraft_reference_" });
  stack.defer(() => Deno.remove(directory, { recursive: true }));
  const program = product === "MySQL" ? "mysqld" : "mariadbd";
  const port = freePorts(1);
  const common = ["--no-defaults", `--datadir=${directory}/data`, `--log-error=${directory}/log`];
  if (Deno.uid() === 0) common.push("--user=root");
  if (product === "MySQL") {
    const { success } = await new Deno.Command(program, { args: [...common, "--initialize-insecure"] })
      .output();
    if (!success) {
      throw new Error("mysqld --initialize-insecure failed; put MySQL 8's mysqld first on the PATH");
    }
  } else await Deno.mkdir(`${directory}/data`);
  const args = [
    ...common,
    `--port=${port}`,
    `--socket=${directory}/socket`,
    "--bind-address=127.0.0.1",
    ...tuning,
    "--performance-schema=OFF",
    ...(product === "MySQL" ? ["--mysqlx=OFF", "--skip-log-bin"] : ["--skip-grant-tables"]),
  ];
  const child = new Deno.Command(program, { args, stdin: "null", stdout: "null", stderr: "null" }).spawn();
  let hasExited = false;
  const exit = child.status.then(() => void (hasExited = true));
  stack.defer(() => (hasExited || child.kill("SIGKILL"), exit));
  await eventually(`${product} accepts connections`, async () => {
    if (!hasExited) (await PacketClient.connect(port)).close();
    return true;
  });
  if (hasExited) throw new Error(`${program} exited: ${await Deno.readTextFile(`${directory}/log`)}`);
  return port;
}

/** Starts one node from a checkout of an older release, and returns its MySQL port. */
export async function startRelease(checkout: string, stack: AsyncDisposableStack): Promise<number> {
  const port = freePorts(1);
  const program = await Deno.realPath(`${checkout}/main.ts`);
  stack.use(await ProcessCluster.start(1, ["--listen", `mysql=127.0.0.1:${port}`], program));
  return port;
}
