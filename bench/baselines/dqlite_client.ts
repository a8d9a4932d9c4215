/** A minimal client for dqlite's protocol, for benchmarks. */
import { tupleOf } from "../../tests/dqlite/client_codec.ts";
import { type Request, Role } from "../../net/protocols/dqlite/codec/request.ts";
import type { Response } from "../../net/protocols/dqlite/codec/response.ts";
import { WireClient } from "../../tests/dqlite/wire_client.ts";

export interface DqliteStatement {
  readonly id: number;
}

export class DqliteFailure extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(`dqlite returned ${code}: ${message}`);
    this.code = code;
  }

  /** Whether the call failed because another connection is in a write transaction. */
  get isBusy(): boolean {
    return this.code === 5;
  }
}

type ResponseOf<K extends Response["kind"]> = Extract<Response, { kind: K }>;

export class DqliteClient {
  readonly #connection: WireClient;

  constructor(connection: WireClient) {
    this.#connection = connection;
  }

  static async open(port: number): Promise<DqliteClient> {
    const client = new DqliteClient(await WireClient.connect(port));
    await client.#ask("welcome", { kind: "client", clientId: 0 });
    return client;
  }

  close(): void {
    this.#connection.close();
  }

  /** Returns the leader's address, or an empty string if the node knows no leader. */
  async leader(): Promise<string> {
    return (await this.#ask("node", { kind: "leader" })).address;
  }

  async voterCount(): Promise<number> {
    const { nodes } = await this.#ask("nodes", { kind: "cluster", format: 1 });
    return nodes.filter(({ role }) => role === Role.voter).length;
  }

  async useDatabase(name: string): Promise<void> {
    await this.#ask("database", { kind: "open", name, flags: 0, vfs: "volatile" });
  }

  async execute(sql: string): Promise<void> {
    await this.#ask("result", { kind: "exec_sql", schema: 0, databaseId: 0, sql, parameters: tupleOf([]) });
  }

  async prepare(sql: string): Promise<DqliteStatement> {
    const { statementId } = await this.#ask("statement", { kind: "prepare", schema: 0, databaseId: 0, sql });
    return { id: statementId };
  }

  async run({ id }: DqliteStatement, values: readonly (number | string)[]): Promise<void> {
    const parameters = tupleOf(values);
    await this.#ask("result", { kind: "exec", schema: 0, databaseId: 0, statementId: id, parameters });
  }

  async query({ id }: DqliteStatement, values: readonly (number | string)[]): Promise<void> {
    const parameters = tupleOf(values);
    await this.#ask("rows", { kind: "query", schema: 0, databaseId: 0, statementId: id, parameters });
  }

  async #ask<K extends Response["kind"]>(kind: K, request: Request): Promise<ResponseOf<K>> {
    let response = await this.#connection.ask(request);
    // A result can span several responses.
    while (response.kind === "rows" && !response.isLast) response = await this.#connection.receive();
    if (response.kind === "failure") throw new DqliteFailure(response.code, response.message);
    if (response.kind !== kind) {
      throw new Error(`Expected ${kind} in response to ${request.kind}, got ${response.kind}`);
    }
    return response as ResponseOf<K>;
  }
}
