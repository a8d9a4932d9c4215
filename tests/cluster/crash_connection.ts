/** A crash test client. It sends one request at a time and records each outcome in the model. */
import { connect } from "../../net/client/client.ts";
import type { Client } from "../../net/client/client.ts";
import type { Database } from "../../net/client/database.ts";
import type { ExecuteResult, SqlStatement, WriteOptions } from "../../net/client/values/row_types.ts";
import { isWalraftError, type WalraftError } from "../../net/client/walraft_error.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import {
  ACCOUNT_COUNT,
  type CounterName,
  type CrashModel,
  type Group,
  type Outcome,
  rowValue,
} from "./crash_model.ts";

export const DATABASES = ["red", "green", "blue"] as const;

/** The fields that the test checks in `execute` and `batch` responses. */
interface Response {
  readonly rows: string;
  readonly replayed: boolean;
}

interface Written {
  readonly outcome: Outcome;
  readonly answer: Response | undefined;
}

type Send = (options: WriteOptions) => Promise<Response>;

interface KeyedCall {
  readonly send: Send;
  readonly key: string;
  readonly rows: string;
}

export interface ConnectionOptions {
  readonly number: number;
  readonly urls: readonly string[];
  readonly model: CrashModel;
  readonly random: SeededRandom;
  /** Aborts the request in flight. */
  readonly signal: AbortSignal;
  readonly onAcknowledged: () => void;
}

/** The write timeout. It is constant because a retry must be identical to the original request. */
const WRITE_MS_MAX = 10_000;
const READ_MS_MAX = 5_000;
/** Killed nodes are always restarted, so a write with an idempotency key must succeed within this time. */
const DEFINITE_MS_MAX = 60_000;
/** Maximum delay after a failure, to avoid retrying in a tight loop while the cluster is down. */
const PAUSE_MS_MAX = 30;
const GROUPS_HELD_MAX = 120;
const KEYED_CALLS_HELD_MAX = 50;

/** A response that cannot be explained by a crash. */
export class CrashViolation extends Error {
  override name = "CrashViolation";
}

export class CrashConnection {
  readonly #options: ConnectionOptions;
  readonly #client: Client;
  /** One client per node, each pinned to that node. */
  readonly #nodes: readonly Client[];
  /** The row groups that were inserted successfully and have not been deleted. */
  readonly #held: Group[] = [];
  readonly #keyedCalls: KeyedCall[] = [];
  #keyNumber = 0;
  readCount = 0;
  replayCount = 0;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.#client = connect(options.urls, { timeoutMs: WRITE_MS_MAX });
    this.#nodes = options.urls.map((url) =>
      connect(url, { discover: false, attemptsMax: 1, timeoutMs: READ_MS_MAX })
    );
  }

  /**
   * Sends one random request.
   * @throws CrashViolation
   */
  async step(): Promise<void> {
    const { random } = this.#options;
    const database = this.#client.database(random.pick(DATABASES));
    const keyed = random.chance(0.5);
    const draw = random.next();
    if (this.#held.length > GROUPS_HELD_MAX || draw < 0.1) await this.#remove(keyed);
    else if (draw < 0.4) await this.#insert(database, keyed);
    else if (draw < 0.55) await this.#increment(database, keyed);
    else if (draw < 0.75) await this.#batch(database, keyed);
    else if (draw < 0.8) await this.#rejectedBatch(database);
    else if (draw < 0.87) await this.#repeat();
    else if (draw < 0.94) await this.#readCounter(database.name);
    else await this.#readGroup();
  }

  async #insert(database: Database, keyed: boolean): Promise<void> {
    const group = this.#options.model.newGroup(database.name, 1);
    const [statement] = insertStatements(group) as [SqlStatement];
    const { outcome } = await this.#write(executing(database, statement), keyed);
    this.#noteInsert(group, outcome);
  }

  /** Inserts rows, transfers money between accounts and increments a counter in one transaction. */
  async #batch(database: Database, keyed: boolean): Promise<void> {
    const { model, random } = this.#options;
    const group = model.newGroup(database.name, random.integer(2, 5));
    const before = model.highestReturned(database.name, "batches");
    const [from, to] = [random.integer(1, ACCOUNT_COUNT), random.integer(1, ACCOUNT_COUNT)];
    const amount = random.integer(1, 100);
    const statements: SqlStatement[] = [
      { sql: "UPDATE account SET amount = amount - ?2 WHERE id = ?1", params: [from, amount] },
      ...insertStatements(group),
      { sql: "UPDATE account SET amount = amount + ?2 WHERE id = ?1", params: [to, amount] },
      incrementStatement("batches"),
    ];
    const { outcome, answer } = await this.#write(batching(database, statements), keyed);
    this.#noteInsert(group, outcome);
    this.#noteIncrement(database.name, "batches", outcome, answer, before);
  }

  /** Sends a batch whose last statement violates a constraint, so none of its rows may be stored. */
  async #rejectedBatch(database: Database): Promise<void> {
    const { model, signal } = this.#options;
    const group = model.newGroup(database.name, 2);
    const statements = [...insertStatements(group), { sql: "INSERT INTO account VALUES (1, 1)" }];
    try {
      await database.batch(statements, { idempotencyKey: false, signal });
    } catch (error) {
      // This batch can never commit, so even a transient error means that nothing changed.
      if (isWalraftError(error, "constraint_failed") || isTransient(error)) {
        group.insert = "refused";
        model.tally.refused++;
        return;
      }
      throw violation("a batch that breaks a constraint", error);
    }
    throw new CrashViolation("A batch that breaks a constraint was acknowledged");
  }

  async #increment(database: Database, keyed: boolean): Promise<void> {
    const name = keyed ? "keyed" : "plain";
    const before = this.#options.model.highestReturned(database.name, name);
    const { outcome, answer } = await this.#write(executing(database, incrementStatement(name)), keyed);
    this.#noteIncrement(database.name, name, outcome, answer, before);
  }

  async #remove(keyed: boolean): Promise<void> {
    const group = this.#held.shift();
    if (group === undefined) return;
    const statement = { sql: "DELETE FROM item WHERE grp = ?1", params: [group.id] };
    group.removal = "unknown";
    const { outcome } = await this.#write(executing(this.#client.database(group.database), statement), keyed);
    group.removal = outcome;
    if (outcome === "refused") this.#held.push(group);
  }

  /** Checks that retrying a request with the same key returns the original response. */
  async #repeat(): Promise<void> {
    const call = this.#keyedCalls.length === 0 ? undefined : this.#options.random.pick(this.#keyedCalls);
    if (call === undefined) return;
    const answer = await this.#untilDefinite(call.send, call.key);
    if (!answer.replayed || answer.rows !== call.rows) {
      throw new CrashViolation(
        `Key ${call.key} first returned ${call.rows}, but its retry returned ${answer.rows} (replayed: ${answer.replayed})`,
      );
    }
    this.replayCount++;
  }

  /** Checks that a linearizable read on any node sees all earlier acknowledged writes, from any connection. */
  async #readCounter(database: string): Promise<void> {
    const { model, random } = this.#options;
    const name = random.pick(["keyed", "plain", "batches"] as const);
    const expected = model.highestReturned(database, name);
    await this.#read(async () => {
      const row = await random.pick(this.#nodes).database(database).first<{ n: number }>(
        "SELECT n FROM counter WHERE name = ?1",
        [name],
      );
      if ((row?.n ?? -1) < expected) {
        throw new CrashViolation(
          `${database}/${name}: ${expected} was acknowledged, but a later read returned ${row?.n}`,
        );
      }
    });
  }

  /**
   * Reads from a random node at the log index of the last response. The read must see all rows that were
   * acknowledged up to that index.
   */
  async #readGroup(): Promise<void> {
    const { random } = this.#options;
    const group = this.#held.at(-1);
    if (group === undefined) return;
    const options = { level: "index", index: this.#client.lastIndex } as const;
    await this.#read(async () => {
      const row = await random.pick(this.#nodes).database(group.database).first<{ n: number }>(
        "SELECT count(*) AS n FROM item WHERE grp = ?1",
        [group.id],
        options,
      );
      if (row?.n !== group.size) {
        throw new CrashViolation(
          `${group.database}: group ${group.id} of ${group.size} was acknowledged, a later read finds ${row?.n} rows`,
        );
      }
    });
  }

  async #read(run: () => Promise<void>): Promise<void> {
    try {
      await run();
      this.readCount++;
    } catch (error) {
      if (!isTransient(error)) throw violation("a read", error);
      await this.#pause();
    }
  }

  async #write(send: Send, keyed: boolean): Promise<Written> {
    const { model, onAcknowledged } = this.#options;
    const written = keyed ? await this.#writeKeyed(send) : await this.#writePlain(send);
    model.tally[written.outcome]++;
    if (written.outcome === "done") onAcknowledged();
    else await this.#pause();
    return written;
  }

  async #writePlain(send: Send): Promise<Written> {
    const { signal } = this.#options;
    try {
      return { outcome: "done", answer: await send({ idempotencyKey: false, signal }) };
    } catch (error) {
      if (!isTransient(error)) throw violation("a write", error);
      return { outcome: error.mayHaveCommitted ? "unknown" : "refused", answer: undefined };
    }
  }

  async #writeKeyed(send: Send): Promise<Written> {
    const key = `${this.#options.number}-${this.#keyNumber++}`;
    const answer = await this.#untilDefinite(send, key);
    this.#keyedCalls.push({ send, key, rows: answer.rows });
    if (this.#keyedCalls.length > KEYED_CALLS_HELD_MAX) this.#keyedCalls.shift();
    return { outcome: "done", answer };
  }

  async #untilDefinite(send: Send, idempotencyKey: string): Promise<Response> {
    const { signal } = this.#options;
    const untilMs = performance.now() + DEFINITE_MS_MAX;
    for (;;) {
      try {
        return await send({ idempotencyKey, signal });
      } catch (error) {
        const isOver = signal.aborted || performance.now() > untilMs;
        if (isOver || !isTransient(error)) throw violation(`key ${idempotencyKey}`, error);
        await this.#pause();
      }
    }
  }

  #noteInsert(group: Group, outcome: Outcome): void {
    group.insert = outcome;
    if (outcome === "done") this.#held.push(group);
  }

  #noteIncrement(
    database: string,
    name: CounterName,
    outcome: Outcome,
    answer: Response | undefined,
    before: number,
  ): void {
    const returned = answer === undefined
      ? undefined
      : Number((JSON.parse(answer.rows) as { n: number }[]).at(-1)?.n);
    const problem = this.#options.model.noteIncrement(database, name, outcome, returned, before);
    if (problem !== undefined) throw new CrashViolation(problem);
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, this.#options.random.next() * PAUSE_MS_MAX));
  }
}

/** Whether a crash or a leader change can explain the error. */
function isTransient(error: unknown): error is WalraftError {
  return isWalraftError(error) && error.retry !== "never";
}

function violation(what: string, error: unknown): CrashViolation {
  if (error instanceof CrashViolation) return error;
  const said = isWalraftError(error) ? `${error.code}: ${error.message}` : String(error);
  return new CrashViolation(`Unexpected response to ${what}: ${said}`, { cause: error });
}

function insertStatements({ id, size }: Group): SqlStatement[] {
  return Array.from({ length: size }, (_, place) => ({
    sql: "INSERT INTO item (grp, place, value) VALUES (?1, ?2, ?3) RETURNING seq",
    params: [id, place, rowValue(id, place)],
  }));
}

function incrementStatement(name: CounterName): SqlStatement {
  return { sql: "UPDATE counter SET n = n + 1 WHERE name = ?1 RETURNING n", params: [name] };
}

function executing(database: Database, { sql, params }: SqlStatement): Send {
  return async (options) => toResponse([await database.execute(sql, params, options)]);
}

function batching(database: Database, statements: readonly SqlStatement[]): Send {
  return async (options) => {
    const { results, replayed } = await database.batch(statements, options);
    return { rows: JSON.stringify(results.flatMap(({ rows }) => rows)), replayed };
  };
}

function toResponse([result]: [ExecuteResult]): Response {
  return { rows: JSON.stringify(result.rows), replayed: result.replayed };
}
