import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { EncodedFields } from "../../core/sql/values.ts";
import { statementsOf } from "../../core/sql_text/statements.ts";
import { ClientMemory } from "../../net/server/sessions/client_memory.ts";
import { Session } from "../../net/server/sessions/session.ts";
import type { Attempt, Result, Step } from "./check_serial.ts";
import { Lost } from "./clients.ts";
import { commitKeyed, type Settle } from "./keyed_commit.ts";
import { plain, POSITION, REPAIR, type SerialStatement, withLiterals } from "./serial_statements.ts";
import type { Machine } from "./sim_cluster.ts";
import type { TransactionSite } from "./transaction_client.ts";

export const SERIAL_DATABASE = "serial";
const TIMEOUT_MS: Milliseconds = 3_000;

export interface SerialSite extends TransactionSite {
  /** Every attempt of every client. */
  readonly attempts: Attempt[];
  readonly pauseMsMax: Milliseconds;
  readonly beforeCommit: () => void;
}

/** One connection of the serializability check. It records what it sends and receives as attempts. */
export class SerialClient {
  readonly #site: SerialSite;
  readonly #machine: Machine;
  readonly #life: number;
  readonly #session: Session;
  /** Whether the open transaction has been concurrent. */
  #wasConcurrent = false;

  /** The machine must be up. */
  constructor(site: SerialSite, machine: Machine) {
    this.#site = site;
    this.#machine = machine;
    this.#life = machine.life;
    this.#session = new Session(machine.node!, SERIAL_DATABASE, { ...new ClientMemory(), format: "json" });
    this.#session.timeout.set(TIMEOUT_MS);
  }

  /** Whether the client can continue after an error. */
  get isUsable(): boolean {
    const { transaction, counters } = this.#session;
    return this.#machine.life === this.#life && !transaction.isBegun && counters.total !== undefined;
  }

  close(): Promise<void> {
    return this.#ask(() => this.#session.close());
  }

  /** Runs one statement outside a transaction. */
  async runAlone(label: number, statement: SerialStatement): Promise<void> {
    const attempt = this.#attempt(label);
    const step: Step = { statement };
    attempt.steps.push(step);
    attempt.fate = "unknown";
    await settling(settlerOf(attempt), async () => {
      step.result = parse(await this.#send(statement));
      return undefined;
    });
  }

  async runBatch(label: number, statements: readonly SerialStatement[]): Promise<void> {
    const steps = statements.map((statement): Step => ({ statement }));
    const attempt: Attempt = { label, counters: { changes: 0, rowid: 0, total: 0 }, steps, fate: "unknown" };
    this.#site.attempts.push(attempt);
    await settling(settlerOf(attempt), async () => {
      const { fields, index } = await this.#site.clients.ask(this.#machine, (node) =>
        node.write({
          database: SERIAL_DATABASE,
          kind: "batch",
          statements: statements.map(({ sql, parameters }) => ({ sql, parameters })),
          timeoutMs: TIMEOUT_MS,
          format: "json",
          rowShape: "arrays",
        }));
      const { results } = parse(fields) as { results: Result[] };
      steps.forEach((step, at) => step.result = results[at]!);
      return index;
    });
  }

  /** Runs the statements and commits. One of them must be the label's marker. */
  async runTransaction(label: number, begin: string, statements: readonly SerialStatement[]): Promise<void> {
    const { random, hasKeyedCommits, beforeCommit } = this.#site;
    const attempt = this.#attempt(label);
    const { transaction } = this.#session;
    const idempotencyKey = hasKeyedCommits && random.chance(0.6) ? `serial-${label}` : undefined;
    transaction.useKey(idempotencyKey);
    await this.#inTransaction(attempt, begin, statements, async () => {
      const send = (record: Settle): Promise<void> => this.#commit(attempt, record);
      attempt.fate = "unknown";
      beforeCommit();
      if (idempotencyKey === undefined || transaction.commitKind !== "keyed") {
        return await send(settlerOf(attempt));
      }
      await commitKeyed(this.#site, { database: SERIAL_DATABASE, idempotencyKey }, send, settlerOf(attempt));
    });
  }

  /** Runs the statements and rolls back. Their results must still reflect one snapshot plus their own writes. */
  async runAndRollBack(label: number, statements: readonly SerialStatement[]): Promise<void> {
    const attempt = this.#attempt(label);
    await this.#inTransaction(attempt, "BEGIN", [POSITION, ...statements], async () => {
      await this.#send(plain("ROLLBACK"));
      attempt.seenCommits = attempt.steps[0]!.result!.rows![0]![0] as number;
    });
  }

  #attempt(label: number): Attempt {
    const { values: { changes, lastInsertRowid }, total } = this.#session.counters;
    const counters = { changes: Number(changes), rowid: Number(lastInsertRowid), total: total! };
    const attempt: Attempt = { label, counters, steps: [], fate: "no" };
    this.#site.attempts.push(attempt);
    return attempt;
  }

  async #inTransaction(
    attempt: Attempt,
    begin: string,
    statements: readonly SerialStatement[],
    end: () => Promise<void>,
  ): Promise<void> {
    const { history, random, pause, pauseMsMax } = this.#site;
    if (!this.#leads) history.count("remote transaction");
    this.#wasConcurrent = false;
    try {
      await this.#send(plain(begin));
      for (const statement of statements) {
        await this.#runStep(attempt, statement);
        if (random.chance(0.5)) await pause(random.integer(0, pauseMsMax));
      }
      await end();
    } catch (error) {
      const isConflict = error instanceof NodeError && error.code === "transaction_conflict";
      if (isConflict && this.#wasConcurrent) history.count("concurrent conflict");
      if (this.#session.transaction.isBegun) await this.#send(plain("ROLLBACK"));
      throw error;
    }
  }

  /** A constraint violation is a result like any other, and the transaction continues. */
  async #runStep({ steps }: Attempt, statement: SerialStatement): Promise<void> {
    const session = this.#session;
    const { isConcurrent } = session.transaction;
    try {
      if (statement.isLocking) {
        const wait = {
          timeoutMs: TIMEOUT_MS,
          noWait: false,
          isRowLock: true,
          signal: new AbortController().signal,
        };
        await this.#ask(() => session.lock(wait));
      }
      steps.push({ statement, result: parse(await this.#send(statement)) });
    } catch (error) {
      if (!violatesConstraint(error)) throw error;
      const { changes, lastInsertRowid } = session.counters.values;
      const counters = { changes: Number(changes), last_insert_rowid: Number(lastInsertRowid) };
      steps.push({ statement, result: { errorCode: error.details.sqlite_code, ...counters } });
    }
    this.#wasConcurrent ||= session.transaction.isConcurrent;
    if (isConcurrent && !session.transaction.isConcurrent) this.#site.history.count("lock after rehearsals");
  }

  /** After a deferred foreign key violation, repairs the rows and commits again. */
  async #commit(attempt: Attempt, record: Settle): Promise<void> {
    const { history } = this.#site;
    const session = this.#session;
    const commit = async (): Promise<void> => {
      const { isConcurrent } = session.transaction;
      await this.#send(plain("COMMIT"));
      if (isConcurrent) history.count(`concurrent commit on a ${this.#leads ? "leader" : "follower"}`);
    };
    await settling(record, async () => {
      await commit().catch(async (error) => {
        if (!violatesConstraint(error)) throw error;
        await this.#runStep(attempt, REPAIR);
        await commit();
        history.count("commit after a deferred violation");
      });
      return session.committedIndex;
    });
  }

  get #leads(): boolean {
    return this.#machine.node?.leads() === true;
  }

  #send({ sql, parameters }: SerialStatement): Promise<EncodedFields | undefined> {
    const hasLiterals = this.#site.random.chance(0.2);
    const [statement] = statementsOf(hasLiterals ? withLiterals(sql, parameters) : sql);
    return this.#ask(async () => await this.#session.run(statement!, hasLiterals ? [] : parameters));
  }

  #ask<T>(request: () => Promise<T>): Promise<T> {
    if (this.#machine.life !== this.#life) return Promise.reject(new Lost());
    return this.#site.clients.ask(this.#machine, request);
  }
}

function settlerOf(attempt: Attempt): Settle {
  return (fate, index) => {
    attempt.fate = fate;
    attempt.index = index;
  };
}

/** Runs a request that commits, and records its outcome if the response reveals it. */
async function settling(record: Settle, request: () => Promise<number | undefined>): Promise<void> {
  try {
    record("ok", await request());
  } catch (error) {
    if (error instanceof NodeError && !error.mayHaveCommitted && error.code !== "internal") record("no");
    throw error;
  }
}

function violatesConstraint(error: unknown): error is NodeError {
  return error instanceof NodeError && error.code === "constraint_failed";
}

function parse(fields: EncodedFields | undefined): Result {
  return JSON.parse(`{${new TextDecoder().decode(fields?.bytes)}}`);
}
