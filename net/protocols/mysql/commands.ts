import { Buffer } from "node:buffer";
import { andThen, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import { mentionsTemporary } from "../../../core/sql_text/temporary_names.ts";
import { Kept } from "../../server/sessions/client_memory.ts";
import { endsInRequest } from "../../server/sessions/one_request.ts";
import { afterCommits } from "../../server/sessions/partial_scripts.ts";
import { isVisible } from "../../server/access/fleet_access.ts";
import { writeColumn, writeEof } from "./packets/result_columns.ts";
import { NULL_VALUE } from "./packets/result_writer.ts";
import { ClientSession, type ClientSessionDeps } from "./session/client_session.ts";
import type { Invocation, Result } from "./session/sqlite_runner.ts";
import { hasOnlyAscii } from "./packets/result_text.ts";
import { requireSameEncoding } from "./sql/setting_effects.ts";
import { BEGIN, type ClientStatement, toStatement } from "./sql/client_statement.ts";
import { typeOf } from "./packets/column_types.ts";
import { MysqlFailure, syntaxFailure } from "./failure.ts";
import { failureOf } from "./failure_codes.ts";
import type { Login } from "./packets/handshake.ts";
import type { PacketWriter } from "./packets/packet_writer.ts";
import { PayloadReader } from "./packets/payload_reader.ts";
import { PreparedStatements, writePrepared } from "./session/prepared_statements.ts";
import { Capability, Command, Status } from "./packets/protocol.ts";
import type { Reply } from "./packets/reply.ts";
import { sendSpooledRows } from "./session/spooled_rows.ts";
import { type RunPlan, runPlanOf } from "./sql/run_plan.ts";
import { Script } from "./sql/script.ts";
import { PreparedStatement } from "./sql/prepared_statement.ts";

/** The default value (NULL) that follows each column in a COM_FIELD_LIST response. */
const NO_DEFAULT = new Uint8Array([NULL_VALUE]);

export interface CommandsDeps extends ClientSessionDeps {
  readonly login: Login;
}

/** Dispatches the commands of one connection and sends their responses. */
export class Commands {
  readonly #deps: CommandsDeps;
  #session: ClientSession;
  readonly #kept: Kept;
  #prepared: PreparedStatements;
  #allowsMultiStatements: boolean;
  /** The database of the rows that are being sent, which a qualified table name can select. */
  #rowsDatabase: string | undefined;

  constructor(deps: CommandsDeps) {
    this.#deps = deps;
    this.#session = this.#open();
    this.#kept = new Kept(deps.memory, () => this.#session.transactions.database);
    this.#prepared = new PreparedStatements(this.#kept);
    this.#allowsMultiStatements = this.#may(Capability.multiStatements);
  }

  /** Selects the initial database. Throws if it does not exist or the client may not access it. */
  async begin(): Promise<void> {
    const { database } = this.#deps.login;
    if (database !== "") await this.#session.transactions.use(database);
    else if (this.#deps.principal.role !== "admin") await this.#session.transactions.useFirst();
  }

  /**
   * @returns false if the connection should close
   * @throws an error that `failureOf` converts to an error packet
   */
  async handle(payload: Uint8Array, reply: Reply, signal: CancelSignal): Promise<boolean> {
    const reader = new PayloadReader(payload);
    const command = reader.u8();
    this.#session.transactions.hasCommitted = false;
    this.#session.transactions.endsInRequest = undefined;
    this.#session.facts.knownTables.takeLoadMs();
    if (command === Command.query || command === Command.prepare || command === Command.execute) {
      const refreshed = this.#deps.compatibility.refresh(this.#session.transactions.database);
      if (refreshed instanceof Promise) await refreshed;
    }
    switch (command) {
      case Command.quit:
        return false;
      case Command.query:
      case Command.execute:
        try {
          if (command === Command.query) await this.#query(textOf(reader), reply, signal);
          else await this.#execute(reader, reply, signal);
        } finally {
          this.#session.runner.releaseSpooled();
        }
        return !this.#session.isReleased;
      case Command.prepare:
        await this.#prepare(textOf(reader), reply);
        return true;
      // The protocol defines no response for these two commands.
      case Command.sendLongData:
        this.#prepared.take(reader);
        return true;
      case Command.closeStatement:
        this.#prepared.remove(reader.u32());
        return true;
      case Command.resetStatement:
        this.#prepared.reset(reader.u32());
        break;
      case Command.fieldList: {
        const columns = await this.#session.columnsOf(reader.text());
        await reply.packets((writer, first) => writeFields(writer, columns, this.#status, first));
        return true;
      }
      case Command.useDatabase:
        await this.#session.use(new TextDecoder().decode(reader.rest()));
        break;
      // `mariadb-dump --flush-logs` sends this older form of FLUSH.
      case Command.refresh:
      case Command.ping:
        break;
      case Command.setOption:
        this.#allowsMultiStatements = reader.u16() === 0;
        await reply.packets((writer, number) => writeEof(writer, number, this.#status));
        return true;
      case Command.resetConnection:
        await this.#reset();
        break;
      case Command.statistics:
        await reply.packet((writer) => writer.plain(`Uptime: ${Math.floor(performance.now() / 1_000)}`));
        return true;
      default:
        throw new MysqlFailure(1047, "08S01", `Unknown command ${command}`);
    }
    await reply.done(this.#status);
    return true;
  }

  /** Returns the failure to send for an error of the last command. */
  failureOf(error: unknown): MysqlFailure {
    return failureOf(this.#session.transactions.hasCommitted ? afterCommits(error) : error);
  }

  /** See `SqliteRunner.cancelWrite`. */
  async cancelWrite(): Promise<void> {
    await this.#session.runner.cancelWrite();
  }

  async close(): Promise<void> {
    this.#kept.clear();
    await this.#session.close();
  }

  #may(capability: number): boolean {
    return (this.#deps.login.capabilities & capability) !== 0;
  }

  /** The database that is charged for the connection's requests and responses. */
  get database(): string {
    return this.#rowsDatabase ?? this.#session.transactions.database;
  }

  /** Call before each command. */
  forgetRows(): void {
    this.#rowsDatabase = undefined;
  }

  get isInTransaction(): boolean {
    return this.#session.transactions.isInTransaction;
  }

  get writeTimeoutMs(): Milliseconds {
    return this.#session.transactions.variables.writeTimeoutMs;
  }

  get #status(): number {
    return this.#session.transactions.status;
  }

  #open(): ClientSession {
    const session = new ClientSession(this.#deps);
    session.transactions.variables.set("collation_connection", this.#deps.login.collation ?? "DEFAULT");
    return session;
  }

  /** Resets the session to its state after login, keeping the user and the database. */
  async #reset(): Promise<void> {
    const { database } = this.#session.transactions;
    await this.#session.close();
    this.#session = this.#open();
    this.#kept.clear();
    this.#prepared = new PreparedStatements(this.#kept);
    await this.#session.transactions.use(database);
  }

  async #prepare(text: string, reply: Reply): Promise<void> {
    const prepared = new PreparedStatement(text, this.#session.facts);
    // A client may decode rows by these columns for as long as it keeps the statement.
    const { statement } = await this.#session.facts.knownTables.withCurrentTables(() => prepared.plan([]));
    const columns = await this.#session.resultColumnsOf(statement);
    const id = this.#prepared.add(prepared, statement.parameterCount);
    await reply.packets((writer, number) =>
      writePrepared(writer, id, statement, columns, this.#status, number)
    );
  }

  #execute(reader: PayloadReader, reply: Reply, signal: CancelSignal): MaybePromise<void> {
    const session = this.#session;
    const { statement: prepared, values } = this.#prepared.execution(reader);
    const translate = (): ClientStatement => prepared.plan(values).statement;
    const response = andThen(
      session.facts.knownTables.withTables(() => prepared.plan(values)),
      (plan) => this.#run(plan, translate, { values, format: "mysql_prepared", signal }),
    );
    return andThen(response, (result) => this.#send(result, reply, signal, true, true));
  }

  /** This client's `--all-databases` dumps nothing until it has seen a database named `mysql`, and still exits with 0. */
  async #listForDump(text: string, reply: Reply, signal: CancelSignal): Promise<void> {
    if (await isVisible(this.#deps.node, "mysql")) return await this.#queryScript(text, reply, signal);
    throw new MysqlFailure(
      1235,
      "42000",
      "This mysqldump would write an empty dump with --all-databases, because there is no database named mysql; " +
        "list the databases after --databases, or use mariadb-dump",
    );
  }

  #query(text: string, reply: Reply, signal: CancelSignal): MaybePromise<void> {
    if (this.#deps.login.isMysqldump8 && text === "SHOW DATABASES") {
      return this.#listForDump(text, reply, signal);
    }
    const session = this.#session;
    const translated = session.facts.knownTables.withTables(() =>
      session.controlStatements.translate(text) ?? session.pointReads.translate(text) ??
        session.literalStatements.translate(text)
    );
    return andThen(translated, (reused) => {
      if (reused === undefined) return this.#queryScript(text, reply, signal);
      const translate = (): ClientStatement => toStatement(new Script(text, session.facts).next()!);
      const response = this.#run(reused.plan, translate, { values: reused.values, format: "mysql", signal });
      return andThen(response, (result) => this.#send(result, reply, signal, true));
    });
  }

  async #queryScript(text: string, reply: Reply, signal: CancelSignal): Promise<void> {
    const session = this.#session;
    const script = new Script(text, session.facts);
    // mysqldump emits statements that consist only of a comment.
    if (!script.hasNext) return await reply.done(session.transactions.status);
    try {
      await this.#runScript(script, this.#allowsMultiStatements && mentionsTemporary(text), reply, signal);
    } catch (error) {
      const note = await session.transactions.session.script.abort(error);
      if (note === "") throw error;
      const { number, state, message } = this.failureOf(error);
      throw new MysqlFailure(number, state, message + note);
    }
  }

  /** @param mayShareTables whether the statements may create temporary tables, which then last until the end */
  async #runScript(
    script: Script,
    mayShareTables: boolean,
    reply: Reply,
    signal: CancelSignal,
  ): Promise<void> {
    const session = this.#session;
    while (script.hasNext && !session.isReleased) {
      const translated = (await session.facts.knownTables.withTables(() => script.next()))!;
      const isLast = !script.hasNext;
      if (!isLast && !this.#allowsMultiStatements) {
        throw syntaxFailure(
          "The query contains multiple statements; enable multi-statement support in the client",
        );
      }
      const scope = session.transactions.session.script;
      if (mayShareTables && !isLast) scope.begin();
      const statement = toStatement(translated);
      const first = statement.locking === undefined && statement.kind !== "write"
        ? BEGIN
        : { ...statement, kind: "write" } as const;
      session.transactions.endsInRequest = isLast ? undefined : () => endsInRequest(first, script.rest());
      const plan = runPlanOf(statement, session.facts);
      const call: Invocation = { values: [], format: "mysql", signal };
      const result = await this.#run(plan, () => toStatement(script.again()), call);
      // USE and LOCK TABLES switch to another session.
      const endsScope = isLast || session.isReleased || scope !== session.transactions.session.script;
      if (mayShareTables && endsScope) await scope.end();
      const isPending = session.transactions.session.transaction.isBegun || scope.isHeld;
      session.transactions.hasCommitted ||= !isPending && isWrite(translated, result);
      await this.#send(result, reply, signal, isLast);
    }
  }

  #run(plan: RunPlan, translate: () => ClientStatement, call: Invocation): MaybePromise<Result> {
    const { statement } = plan;
    return andThen(this.#session.run(plan, translate, call), (result) => {
      // A write has already taken effect, so it must not fail here.
      const isQuery = statement.kind === "read" || statement.command === "EXECUTE";
      if ("bytes" in result && isQuery && result.spooled === undefined) {
        const isPrepared = call.format === "mysql_prepared";
        requireSameEncoding(this.#session.facts, () => hasOnlyAscii(result.bytes, isPrepared));
      }
      return result;
    });
  }

  #send(
    result: Result,
    reply: Reply,
    signal: CancelSignal,
    isLast: boolean,
    isPrepared = false,
  ): Promise<void> {
    const status = this.#status | (isLast ? 0 : Status.moreResults);
    if (!("bytes" in result)) return reply.done(status, result);
    this.#rowsDatabase = result.database;
    if (result.spooled !== undefined) {
      const { node, clock, memory: { responses } } = this.#deps;
      const requireEncoding = (isAscii: () => boolean): void =>
        requireSameEncoding(this.#session.facts, isAscii);
      const onPart = (): void => this.#session.transactions.noteSpooledPart(result.database);
      const { database } = this;
      const deps = {
        node,
        clock,
        responses,
        database,
        signal,
        reply,
        status,
        isPrepared,
        requireEncoding,
        onPart,
      };
      return sendSpooledRows(result, result.spooled, deps);
    }
    if (result.isOfCall !== true || !this.#may(Capability.multiResults)) return reply.rows(result, status);
    return reply.rows(result, status | Status.moreResults).then(() => reply.done(status));
  }
}

function isWrite({ action }: Pick<ClientStatement, "action">, result: Result): boolean {
  if ("bytes" in result) return result.isOfCall === true || result.isOfWrite === true;
  return /^(?:sql|query|execute|account)$/.test(action.kind);
}

/** @returns the next sequence number */
function writeFields(
  writer: PacketWriter,
  columns: readonly string[],
  status: number,
  first: number,
): number {
  const number = columns.reduce(
    (next, name) => writeColumn(writer, name, typeOf(0), next, NO_DEFAULT),
    first,
  );
  return writeEof(writer, number, status);
}

/** Decodes the payload as Latin-1, one character per byte. See `mysql_tokens.ts`. */
function textOf(reader: PayloadReader): string {
  const { buffer, byteOffset, byteLength } = reader.rest();
  return Buffer.from(buffer, byteOffset, byteLength).toString("latin1");
}
