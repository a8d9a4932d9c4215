import type { Client } from "../../net/client/client.ts";
import type { Database } from "../../net/client/database.ts";
import type { WireClient } from "../dqlite/wire_client.ts";
import type { ClientModules } from "./client_modules.ts";
import { LIST_TABLES, ROWS, SCHEMA, stateQuery } from "./tables.ts";

/** A node that serves every SQL protocol, and the client-side code that sends scripts to it. */
export abstract class ScriptTarget {
  readonly url: string;
  readonly modules: ClientModules;
  /** Holds nested scripts and redirected output. */
  readonly directory: string = Deno.makeTempDirSync({ prefix: "walraft-test-" });
  abstract readonly client: Client;
  abstract readonly db: Database;
  abstract readonly mysqlPort: number;
  abstract readonly linePort: number;
  #tables: readonly string[] = [];

  constructor(url: string, modules: ClientModules) {
    this.url = url;
    this.modules = modules;
  }

  abstract openDqlite(database: string): Promise<WireClient>;

  /** Creates the initial tables in a database that has none. */
  async create(): Promise<void> {
    this.#tables = [];
    await this.#reset(true);
  }

  /** Returns all rows, and restores the initial ones for the next script. */
  async takeState(mayHaveNewSchema: boolean): Promise<string> {
    if (mayHaveNewSchema) {
      this.#tables = (await this.db.query<{ name: string }>(LIST_TABLES)).rows.map(({ name }) => name);
    }
    return await this.#reset(mayHaveNewSchema);
  }

  async #reset(recreates: boolean): Promise<string> {
    const tables = this.#tables;
    const clear = recreates
      ? [...tables.map((name) => `DROP TABLE ${name}`), ...SCHEMA]
      : tables.map((name) => `DELETE FROM ${name}`);
    const { results } = await this.db.batch<{ state: string }>(
      [...tables.length > 0 ? [stateQuery(tables)] : [], ...clear, "DELETE FROM sqlite_sequence", ...ROWS],
      { foreignKeys: "unchecked" },
    );
    this.#tables = SCHEMA.map((sql) => sql.split(" ")[2]!).sort();
    return results[0]?.rows[0]?.state ?? "";
  }
}
