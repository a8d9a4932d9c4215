import { NodeError } from "../../../core/base/errors.ts";
import { foreignKeysSwitch, modeStatement } from "../../../core/sql_text/foreign_keys_switch.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import { AS_ROWS, toRows } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { EncodedFields, SqlParameters } from "../../../core/sql/values.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";
import { WITH_ACTIONS } from "../../server/sessions/foreign_key_setting.ts";
import { type RunOptions, Session, type SessionOptions } from "../../server/sessions/session.ts";
import type { ForeignKeySwitches, SwitchOwner } from "./foreign_key_switches.ts";

/** The first peer protocol version whose nodes know native clients and the mode `guarded`. */
export const GUARDS_FOREIGN_KEYS = 8;
/** The first version whose nodes know that the guard for Python and Go is narrower. */
export const GUARDS_ONLY_DROP = 9;
const MAY_WRITE = /^(?:write|call|begin|begin_immediate|savepoint)$/;
const MAY_CASCADE = /\b(?:DELETE|UPDATE|REPLACE|DROP)\b/i;
/** The statements with which walraft's own client chooses a setting inside a transaction. */
const OWN_SETTINGS: readonly string[] = [modeStatement("on"), modeStatement("off")];

export interface GuardOptions {
  readonly switches: ForeignKeySwitches;
  /** It is computed on demand, because most sessions never need it. */
  readonly owner: () => SwitchOwner;
  /** Whether the client is an embedded replica, whose lost setting guards every write. */
  readonly isReplica: boolean;
  /** Whether this session records its client's setting. `NativeClients` does that for the native clients. */
  readonly records: boolean;
}

/**
 * The session of a libSQL client that may have turned foreign keys off on another stream. While such a setting is
 * recorded, DROP TABLE runs in the mode `guarded`. So does every write of a replica whose setting was lost.
 */
export class GuardedSession extends Session {
  readonly #node: NodeService;
  readonly #database: string;
  readonly #guard: GuardOptions;
  /** Whether the client has chosen a setting in this session. */
  #hasChosen = false;

  constructor(node: NodeService, database: string, options: SessionOptions, guard: GuardOptions) {
    super(node, database, options);
    this.#node = node;
    this.#database = database;
    this.#guard = guard;
  }

  override run(
    statement: StatementText,
    parameters: SqlParameters,
    signal?: CancelSignal,
    options?: RunOptions,
  ): MaybePromise<EncodedFields | undefined> {
    const { keyword, text } = statement;
    const run = (): MaybePromise<EncodedFields | undefined> =>
      super.run(statement, parameters, signal, options);
    if (keyword === "PRAGMA") {
      const setting = this.hasTransaction ? undefined : foreignKeysSwitch(text);
      const endsSwitch = setting === "on" && !this.#hasChosen && this.#guard.records;
      this.#hasChosen ||= setting !== undefined || OWN_SETTINGS.includes(text);
      if (endsSwitch) return this.#record((switches, owner) => switches.remove(owner)).then(run);
    }
    if (this.#hasChosen) return run();
    if (this.#guard.isReplica) return this.#runForReplica(statement, run);
    // An OFF inside the transaction already guards it, and that guard must outlast a DROP.
    const isGuarded = this.hasTransaction && this.foreignKeys.transactionMode === "guarded";
    return keyword === "DROP" && !isGuarded ? this.#drop(run) : run();
  }

  /** Call this when the client closes its stream. It probably expects an OFF to apply to its next stream too. */
  async recordLostSetting(): Promise<void> {
    if (!this.#guard.records || this.foreignKeys.mode !== "off") return;
    await this.#record((switches, owner) => switches.add(owner, switches.newId()));
  }

  /** A program that only reads may also send the PRAGMA, and must keep working while writes fail. */
  async #record(change: (switches: ForeignKeySwitches, owner: SwitchOwner) => Promise<void>): Promise<void> {
    await change(this.#guard.switches, this.#guard.owner()).catch((error) => {
      if (!(error instanceof NodeError)) throw error;
    });
  }

  async #drop(run: () => MaybePromise<EncodedFields | undefined>): Promise<EncodedFields | undefined> {
    const { switches, owner } = this.#guard;
    if (!await switches.mayHaveLost(owner())) return await run();
    await this.#requireGuard();
    this.foreignKeys.set("guarded");
    try {
      return await run();
    } finally {
      this.foreignKeys.set("on");
    }
  }

  async #runForReplica(
    { kind, keyword, text }: StatementText,
    run: () => MaybePromise<EncodedFields | undefined>,
  ): Promise<EncodedFields | undefined> {
    const { switches, owner } = this.#guard;
    const { foreignKeys } = this;
    try {
      const needsGuard = keyword === "DROP"
        ? await switches.mayHaveLost(owner())
        : MAY_WRITE.test(kind) && this.isAutocommit && await switches.hasLostReplica(owner());
      if (needsGuard && foreignKeys.mode === "on") foreignKeys.set("guarded");
      if (foreignKeys.mode === "guarded" && MAY_WRITE.test(kind) && MAY_CASCADE.test(text)) {
        await this.#requireGuard();
      }
      return await run();
    } finally {
      if (!this.hasTransaction) foreignKeys.set("on");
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
