import { NodeError } from "../../../core/base/errors.ts";
import { foreignKeysSwitch } from "../../../core/sql_text/foreign_keys_switch.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import { AS_ROWS, toRows } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { EncodedFields, SqlParameters } from "../../../core/sql/values.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";
import { WITH_ACTIONS } from "../../server/service/foreign_key_setting.ts";
import { Session, type SessionOptions } from "../../server/service/session.ts";
import type { Switch } from "./foreign_key_switches.ts";

/** The first peer protocol version whose nodes know native clients and the mode `guarded`. */
export const GUARDS_FOREIGN_KEYS = 8;
/** The first version whose nodes know that the guard for Python and Go is narrower. */
export const GUARDS_ONLY_DROP = 9;
const MAY_WRITE = /^(?:write|call|begin|begin_immediate|savepoint)$/;
const MAY_CASCADE = /\b(?:DELETE|UPDATE|REPLACE|DROP)\b/i;

/**
 * The session of a native client that may have turned foreign keys off on another connection. After a `lost`
 * switch, every statement that cascades fails. Any other switch most likely belongs to another program, but an
 * undetected proxy cannot be ruled out, so the guard starts at DROP, which could delete all child rows.
 */
export class GuardedSession extends Session {
  readonly #node: NodeService;
  readonly #database: string;
  /** Undefined once the client has chosen a setting in this session. */
  #listSwitches: (() => Promise<readonly Switch[]>) | undefined;
  #switches: readonly Switch[] = [];
  readonly #guardsOnlyDrop: boolean;

  /** @param guardsOnlyDrop set if earlier releases let this kind of client cascade despite another's switch */
  constructor(
    node: NodeService,
    database: string,
    options: SessionOptions,
    listSwitches: () => Promise<readonly Switch[]>,
    guardsOnlyDrop = false,
  ) {
    super(node, database, options);
    this.#guardsOnlyDrop = guardsOnlyDrop;
    this.#node = node;
    this.#database = database;
    this.#listSwitches = listSwitches;
  }

  override async run(
    statement: StatementText,
    parameters: SqlParameters,
    signal?: CancelSignal,
  ): Promise<EncodedFields | undefined> {
    const { kind, keyword, text } = statement;
    const { foreignKeys } = this;
    if (!this.hasTransaction && foreignKeysSwitch(text) !== undefined) this.#listSwitches = undefined;
    if (this.#listSwitches === undefined) return await super.run(statement, parameters, signal);
    const wasOn = foreignKeys.mode === "on";
    // The client's own OFF already guards this transaction, and that guard must outlast a DROP.
    if (this.#guardsOnlyDrop && this.hasTransaction && foreignKeys.transactionMode === "guarded") {
      return await super.run(statement, parameters, signal);
    }
    try {
      if (this.#guardsOnlyDrop ? keyword === "DROP" : MAY_WRITE.test(kind)) {
        if (this.#guardsOnlyDrop || this.isAutocommit) this.#switches = await this.#listSwitches();
        const needsGuard = this.#switches.some(({ state }) => state === "lost" || keyword === "DROP");
        if (needsGuard && wasOn) foreignKeys.set("guarded");
        if (needsGuard && MAY_CASCADE.test(text)) await this.#requireGuard();
      }
      return await super.run(statement, parameters, signal);
    } finally {
      const endsGuard = this.#guardsOnlyDrop && keyword === "DROP" && wasOn;
      if (!this.hasTransaction || endsGuard) foreignKeys.set("on");
    }
  }

  /** An older leader ignores the guard, so a write is safe only if the database has no foreign key actions. */
  async #requireGuard(): Promise<void> {
    if (this.#node.isUpgraded(GUARDS_FOREIGN_KEYS)) return;
    const { fields } = await this.#node.query({
      ...AS_ROWS,
      database: this.#database,
      sql: `${WITH_ACTIONS} LIMIT 1`,
      parameters: [],
      level: "linearizable",
      timeoutMs: LIMITS.requestMsDefault,
      mayBeMissing: true,
    });
    if (toRows(fields.bytes).length === 0) return;
    throw new NodeError(
      "statement_refused",
      "Cannot write: PRAGMA foreign_keys = OFF ran on another connection, and a node with an older version of " +
        "walraft could run foreign key actions; finish the upgrade, or run PRAGMA foreign_keys = ON to allow them",
    );
  }
}
