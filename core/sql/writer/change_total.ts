import type { CompiledStatement } from "../compiled_statement.ts";
import type { EngineConnection } from "../engine.ts";
import { finishing } from "../sql_session.ts";
import type { ClientState, EncodedFields } from "../values.ts";

/**
 * Keeps one client's value of `total_changes()`. SQLite's own count includes the changes of all clients that share the
 * connection, and the changes that walraft's internal statements make.
 */
export class ChangeTotal {
  readonly #connection: EngineConnection;
  #count = 0;
  #isReported = false;

  constructor(connection: EngineConnection) {
    this.#connection = connection;
  }

  load(client: ClientState | undefined): void {
    this.#count = client?.totalChanges ?? 0;
    this.#isReported = client?.totalChanges !== undefined;
  }

  /** The current value, if the client keeps it between requests. */
  get reported(): number | undefined {
    return this.#isReported ? this.#count : undefined;
  }

  /** Runs one of the client's statements. */
  counting<T>({ columnChange }: CompiledStatement, run: () => T): T {
    // ALTER COLUMN changes rows only through internal statements.
    if (columnChange !== undefined) return run();
    const connection = this.#connection;
    connection.setTotalChanges(this.#count);
    const before = Number(connection.totalChanges());
    return finishing(run, () => {
      if (connection.failure === undefined) this.#count += Number(connection.totalChanges()) - before;
    });
  }

  addTo(fields: EncodedFields): EncodedFields {
    const totalChanges = this.reported;
    if (totalChanges === undefined || fields.outcome === undefined) return fields;
    return { ...fields, outcome: { ...fields.outcome, totalChanges } };
  }
}
