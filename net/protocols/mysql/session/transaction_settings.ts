import type { Isolation } from "../../../server/sessions/unchecked_transaction.ts";
import { MysqlFailure, syntaxFailure } from "../failure.ts";
import type { Variables } from "../sql/settings.ts";

const CHARACTERISTIC =
  /^(?:ISOLATION LEVEL (READ (?:UN)?COMMITTED|REPEATABLE READ|SERIALIZABLE)|READ (ONLY|WRITE))$/;

interface Characteristics {
  /** The level as `transaction_isolation` reports it, such as `READ-COMMITTED`. */
  level?: string;
  isReadOnly?: boolean;
}

/** Determines the isolation level and access mode of a client's transactions. */
export class TransactionSettings {
  readonly #variables: Variables;
  /** Set by SET TRANSACTION, which applies only to the next transaction. */
  #next: Characteristics = {};

  constructor(variables: Variables) {
    this.#variables = variables;
  }

  /** Whether the next transaction is read-only, unless START TRANSACTION specifies otherwise. */
  get isReadOnly(): boolean {
    return this.#next.isReadOnly ?? this.#variables.get("transaction_read_only") === 1;
  }

  /** The isolation of the next transaction. */
  get isolation(): Isolation {
    switch (this.#next.level ?? this.#variables.get("transaction_isolation")) {
      // Uncommitted changes exist only on the writer's connection, so other clients can never read them.
      case "READ-UNCOMMITTED":
      case "READ-COMMITTED":
        return "read_committed";
      case "REPEATABLE-READ":
        if (this.#variables.get("innodb_snapshot_isolation") === 0) return "repeatable_read";
    }
    return "serializable";
  }

  /** Discards the settings of SET TRANSACTION, because the transaction that they were meant for has begun. */
  consume(): void {
    this.#next = {};
  }

  /**
   * Runs SET TRANSACTION.
   * @param text the uppercase text after TRANSACTION
   */
  setNext(text: string, hasTransaction: boolean): void {
    const characteristics = characteristicsOf(text);
    if (hasTransaction) {
      throw new MysqlFailure(
        1568,
        "25001",
        "Transaction characteristics can't be changed while a transaction is in progress",
      );
    }
    this.#next = { ...this.#next, ...characteristics };
  }

  /**
   * Runs SET SESSION TRANSACTION.
   * @param text the uppercase text after TRANSACTION
   */
  setSession(text: string): void {
    const { level, isReadOnly } = characteristicsOf(text);
    if (level !== undefined) {
      this.#variables.set("transaction_isolation", level);
      delete this.#next.level;
    }
    if (isReadOnly !== undefined) {
      this.#variables.set("transaction_read_only", String(isReadOnly));
      delete this.#next.isReadOnly;
    }
  }
}

function characteristicsOf(text: string): Characteristics {
  const characteristics: Characteristics = {};
  for (const part of text.split(",")) {
    const [whole, level, mode] = CHARACTERISTIC.exec(part.trim().replaceAll(/\s+/g, " ")) ?? [];
    if (whole === undefined) {
      throw syntaxFailure(
        `Cannot set the transaction to ${part.trim()}: use ISOLATION LEVEL, READ ONLY or READ WRITE`,
      );
    }
    if (level === undefined) characteristics.isReadOnly = mode === "ONLY";
    else characteristics.level = level.replace(" ", "-");
  }
  return characteristics;
}
