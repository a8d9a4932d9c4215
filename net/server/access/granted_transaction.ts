import { andThen, catching, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type { Caller } from "../../../core/base/caller.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type {
  Committed,
  Transaction,
  TransactionAccess,
  TransactionRunOptions,
} from "../../../core/service/sql.ts";
import { TransactionWrapper } from "../../../core/service/transaction_wrapper.ts";
import type { EncodedFields, Statement } from "../../../core/sql/values.ts";
import {
  may,
  PERMISSIONS,
  type Principal,
  requirePermission,
  requireTimeout,
  type Right,
} from "../../common/principal.ts";
import { accessPlanOf } from "../sessions/statement_plan.ts";
import type { StoredCredential } from "./stored_credential.ts";
import { temporaryQualifier } from "./temporary_access.ts";

/** One client's permissions. */
interface Grants {
  readonly principal: Principal;
  readonly stored?: StoredCredential | undefined;
  checkToken(): MaybePromise<unknown>;
  authorizeInTransaction(statement: Statement, database: string, access: TransactionAccess): void;
  callerFor(statement: Statement, database: string): Caller | undefined;
  visibleError(error: unknown, database: string): unknown;
}

/** Checks the client's token and permissions at each step of a transaction. */
export class GrantedTransaction extends TransactionWrapper {
  readonly #client: Grants;
  readonly #database: string;
  readonly #access: TransactionAccess;
  /** The highest permission that a statement has relied on. */
  #right: Right | undefined;
  readonly #qualify: (statement: Statement) => Statement;
  readonly #rethrow = (error: unknown): Promise<never> =>
    Promise.reject(this.#client.visibleError(error, this.#database));

  constructor(inner: Transaction, client: Grants, database: string, access: TransactionAccess) {
    super(inner);
    this.#client = client;
    this.#database = database;
    this.#access = access;
    this.#qualify = temporaryQualifier(client.principal, database);
  }

  run(sent: Statement, options: TransactionRunOptions): MaybePromise<EncodedFields> {
    return catching(() => andThen(this.#client.checkToken(), () => this.#run(sent, options)), this.#rethrow);
  }

  #run(sent: Statement, options: TransactionRunOptions): MaybePromise<EncodedFields> {
    const [client, database, statement] = [this.#client, this.#database, this.#qualify(sent)];
    requireTimeout(client.principal, options.timeoutMs);
    client.authorizeInTransaction(statement, database, this.#access);
    const own = { ...statement, caller: client.callerFor(statement, database) };
    const { stored } = client;
    if (stored === undefined) return this.inner.run(own, options);
    this.#noteRight(statement.sql);
    const credential = stored.forLeader(this.#right ?? "read", database);
    const result = this.inner.run(own, credential === undefined ? options : { ...options, credential });
    // The statement may have started a snapshot that is newer than the check above.
    if (!(result instanceof Promise)) return result;
    return result.finally(() => andThen(stored.recheck(), this.#requireRight));
  }

  #noteRight(sql: string): void {
    const isWrite = this.#access !== "read" && accessPlanOf(sql).transactionNeeds === "write";
    const right = isWrite ? rightOf(sql) : "read";
    const isHigher = PERMISSIONS.indexOf(right) > PERMISSIONS.indexOf(this.#right!);
    if (isHigher && may(this.#client.principal, right, this.#database)) this.#right = right;
  }

  readonly #requireRight = (): void => {
    if (this.#right !== undefined) requirePermission(this.#client.principal, this.#right, this.#database);
  };

  async commit(timeoutMs: Milliseconds): Promise<Committed> {
    await this.#client.checkToken();
    this.#requireRight();
    return await this.inner.commit(timeoutMs).catch(this.#rethrow);
  }
}

/** Returns the permission that a write needs, unless a `call` grant allows it. */
export function rightOf(sql: string): Right {
  const { isCall, writeNeeds } = accessPlanOf(sql);
  return isCall ? "write" : writeNeeds;
}
