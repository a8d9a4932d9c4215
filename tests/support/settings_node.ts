import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import { NodeError } from "../../core/base/errors.ts";
import { SETTINGS_DATABASE } from "../../core/base/settings.ts";
import { messageOf } from "../../core/base/thrown.ts";
import type { QueryRequest, QueryResponse, WriteRequest, WriteResponse } from "../../core/service/sql.ts";
import type { Statement } from "../../core/sql/values.ts";
import { FakeNodeService } from "./fake_node_service.ts";

/** A `FakeNodeService` whose settings database is real, in native SQLite. */
export class SettingsNode extends FakeNodeService {
  isSpare = false;
  /** If true, stale reads find no settings database, as on a node that has not caught up. */
  isBehind = false;
  /** While this is set, every write to the settings fails with it. */
  writeFailure: Error | undefined;
  readonly #database = new DatabaseSync(":memory:");
  #index = 0;

  /** Commits statements, as another node would. */
  apply(statements: readonly Statement[]): void {
    this.#database.exec("BEGIN");
    try {
      for (const statement of statements) this.#run(statement);
    } catch (error) {
      this.#database.exec("ROLLBACK");
      throw error;
    }
    this.#database.exec("COMMIT");
    this.#index++;
  }

  /** Reads at the time of the call, so a change before the response is not included. */
  override async query(request: QueryRequest): Promise<QueryResponse> {
    if (request.database !== SETTINGS_DATABASE || this.failure !== undefined) {
      return await super.query(request);
    }
    this.queries.push(request);
    if (this.isBehind && request.level === "stale") throw new NodeError("database_not_found", "No settings");
    const rows = this.#run(request).map((row) => request.rowShape === "arrays" ? Object.values(row) : row);
    const bytes = new TextEncoder().encode(`"rows":${JSON.stringify(rows)}`);
    return { fields: { format: "json", count: 1, bytes }, index: this.#index, ageMs: 0 };
  }

  override async write(request: WriteRequest): Promise<WriteResponse> {
    const response = await super.write(request);
    if (request.database !== SETTINGS_DATABASE) return response;
    if (this.writeFailure !== undefined) throw this.writeFailure;
    this.apply(request.statements);
    return response;
  }

  override changeIndex(name: string): number {
    if (name !== SETTINGS_DATABASE) return super.changeIndex(name);
    return this.isSpare ? 0 : this.#index;
  }

  override runsHere(): boolean {
    return !this.isSpare;
  }

  close(): void {
    this.#database.close();
  }

  #run({ sql, parameters }: Statement): object[] {
    try {
      return this.#database.prepare(sql).all(...parameters as SQLInputValue[]);
    } catch (error) {
      const message = messageOf(error);
      throw new NodeError(message.includes("constraint failed") ? "constraint_failed" : "sql_error", message);
    }
  }
}
