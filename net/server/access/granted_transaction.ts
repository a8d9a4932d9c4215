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
import { type Principal, requireTimeout } from "../../common/principal.ts";
import { temporaryQualifier } from "./temporary_access.ts";

/** One client's permissions. */
interface Grants {
  readonly principal: Principal;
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
    return this.inner.run({ ...statement, caller: client.callerFor(statement, database) }, options);
  }

  async commit(timeoutMs: Milliseconds): Promise<Committed> {
    await this.#client.checkToken();
    return await this.inner.commit(timeoutMs).catch(this.#rethrow);
  }
}
