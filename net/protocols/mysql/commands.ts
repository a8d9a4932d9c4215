import { Buffer } from "node:buffer";
import type { CancelSignal } from "../../../core/base/ports.ts";
import { Kept } from "../../server/service/client_memory.ts";
import type { Principal } from "../../common/principal.ts";
import { NULL_VALUE, writeColumn, writeEof } from "./packets/result_writer.ts";
import { ClientSession, type ClientSessionDeps, type Result } from "./session/client_session.ts";
import { toStatement } from "./sql/client_statement.ts";
import { typeOf } from "./packets/column_types.ts";
import { MysqlFailure, syntaxFailure } from "./failure.ts";
import type { Login } from "./packets/handshake.ts";
import type { PacketWriter } from "./packets/packet_writer.ts";
import { PayloadReader } from "./packets/payload_reader.ts";
import { PreparedStatements, writePrepared } from "./session/prepared_statements.ts";
import { Capability, Command, Status } from "./packets/protocol.ts";
import type { Reply } from "./packets/reply.ts";
import { Script } from "./sql/script.ts";
import type { Translated } from "./sql/translate.ts";

/** What follows each column in a list of fields. */
const NO_DEFAULT = new Uint8Array([NULL_VALUE]);

export interface CommandsDeps extends ClientSessionDeps {
  readonly login: Login;
  readonly principal: Principal;
}

/** The commands of one connection and what answers each. */
export class Commands {
  readonly #deps: CommandsDeps;
  #session: ClientSession;
  readonly #kept: Kept;
  #prepared: PreparedStatements;
  #takesSeveral: boolean;

  constructor(deps: CommandsDeps) {
    this.#deps = deps;
    this.#session = this.#open();
    this.#kept = new Kept(deps.memory);
    this.#prepared = new PreparedStatements(this.#kept);
    this.#takesSeveral = this.#may(Capability.multiStatements);
  }

  /** @throws what a database that does not exist, or is not for this client, makes */
  async begin(): Promise<void> {
    const { database } = this.#deps.login;
    if (database !== "") await this.#session.transactions.use(database);
    else if (this.#deps.principal.role !== "admin") await this.#session.transactions.useFirst();
  }

  /**
   * @returns whether the connection goes on
   * @throws whatever `failureOf` knows to turn into an error packet
   */
  async answer(payload: Uint8Array, reply: Reply, signal: CancelSignal): Promise<boolean> {
    const reader = new PayloadReader(payload);
    const command = reader.u8();
    switch (command) {
      case Command.quit:
        return false;
      case Command.query:
        await this.#query(textOf(reader), reply, signal);
        return true;
      case Command.prepare:
        await this.#prepare(textOf(reader), reply);
        return true;
      case Command.execute: {
        const { statement, values } = this.#prepared.execution(reader);
        await this.#send(await this.#session.run(statement, values, "mysql_prepared", signal), reply, true);
        return true;
      }
      // These two have no answer.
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
        await this.#session.transactions.use(new TextDecoder().decode(reader.rest()));
        break;
      case Command.ping:
        break;
      case Command.setOption:
        this.#takesSeveral = reader.u16() === 0;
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

  /** See `ClientSession.cancelWrite`. */
  async cancelWrite(): Promise<void> {
    await this.#session.cancelWrite();
  }

  async close(): Promise<void> {
    this.#kept.clear();
    await this.#session.close();
  }

  #may(capability: number): boolean {
    return (this.#deps.login.capabilities & capability) !== 0;
  }

  get #status(): number {
    return this.#session.transactions.status;
  }

  #open(): ClientSession {
    return new ClientSession(this.#deps);
  }

  /** Begins anew as after a login, with the same user and database. */
  async #reset(): Promise<void> {
    const { database } = this.#session;
    await this.#session.close();
    this.#session = this.#open();
    this.#kept.clear();
    this.#prepared = new PreparedStatements(this.#kept);
    await this.#session.transactions.use(database);
  }

  async #prepare(text: string, reply: Reply): Promise<void> {
    const script = new Script(text, this.#session, true);
    const translated = await this.#session.knownTables.nextOf(script);
    if (translated === undefined) throw new MysqlFailure(1065, "42000", "Query was empty");
    if (script.hasNext) throw syntaxFailure("Only one statement can be prepared");
    // It stays in the database that it was prepared in.
    const statement = toStatement({
      ...translated,
      database: translated.database ?? this.#session.database,
    });
    const columns = await this.#session.responseOf(statement);
    const id = this.#prepared.add(statement);
    await reply.packets((writer, number) =>
      writePrepared(writer, id, statement, columns, this.#status, number)
    );
  }

  async #query(text: string, reply: Reply, signal: CancelSignal): Promise<void> {
    const session = this.#session;
    const script = new Script(text, session);
    // mysqldump writes statements that are nothing but a comment.
    if (!script.hasNext) return await reply.done(session.transactions.status);
    while (script.hasNext) {
      const translated = (await session.knownTables.nextOf(script))!;
      const isLast = !script.hasNext;
      if (!isLast && !this.#takesSeveral) {
        throw syntaxFailure("The text holds several statements, which the client has not asked for");
      }
      const run = (each: Translated) => session.run(toStatement(each), [], "mysql", signal);
      const result = await run(translated).catch(async (error) => {
        const other = await session.knownTables.again(
          script,
          translated.database ?? session.database,
          error,
        );
        if (other === undefined) throw error;
        return await run(other);
      });
      await this.#send(result, reply, isLast);
    }
  }

  async #send(result: Result, reply: Reply, isLast: boolean): Promise<void> {
    const status = this.#status | (isLast ? 0 : Status.moreResults);
    if (!("bytes" in result)) return await reply.done(status, result);
    const hasEnd = result.isOfCall === true && this.#may(Capability.multiResults);
    await reply.rows(result, hasEnd ? status | Status.moreResults : status);
    if (hasEnd) await reply.done(status);
  }
}

/** @returns the number of the next packet */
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

/** One character for each byte: see `mysql_tokens.ts`. */
function textOf(reader: PayloadReader): string {
  const { buffer, byteOffset, byteLength } = reader.rest();
  return Buffer.from(buffer, byteOffset, byteLength).toString("latin1");
}
