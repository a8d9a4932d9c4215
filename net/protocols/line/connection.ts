import { Buffer } from "node:buffer";
import { NodeError } from "../../../core/base/errors.ts";
import { NO_DATABASE } from "../../../core/base/resources/shared_budget.ts";
import { bearerToken } from "../../server/http/auth.ts";
import { bodyLength } from "../../server/http/http_message.ts";
import type { Access } from "../../server/access/access.ts";
import type { ClientMemory } from "../../server/sessions/client_memory.ts";
import { MessageError, type MessageStream } from "../../common/tcp/message_stream.ts";
import { ServedMessages, type ServedMessagesDeps } from "../../common/tcp/served_messages.ts";
import { DiscardedNames } from "./discarded_names.ts";
import { errorResponse, handleRequest, type Result } from "./handle_request.ts";
import { readRequest } from "./request.ts";
import { RequestRejected, type RequestText } from "./request_reader.ts";

export interface LineConnectionDeps extends ServedMessagesDeps {
  readonly access: Access;
  readonly memory: ClientMemory;
}

/** Responses up to this size are sent in a single write. */
const ONE_WRITE_BYTES = 64 * 1024;

/** Serves one client, which may pipeline requests and half-close the connection after the last one. */
export class LineConnection extends ServedMessages<RequestText> {
  readonly #deps: LineConnectionDeps;
  readonly #discarded = new DiscardedNames();
  /** The database of the latest request. */
  #database: string = NO_DATABASE;

  constructor(stream: MessageStream<RequestText>, deps: LineConnectionDeps) {
    super(stream, deps);
    this.#deps = deps;
  }

  protected override async serve(text: RequestText): Promise<boolean> {
    const { access, memory } = this.#deps;
    const principal = await access.admitProgram(bearerToken(text));
    this.admit();
    const given = readRequest(text);
    this.#database = given.database;
    this.requireFreeSpace();
    const response = await this.#discarded.run(
      given,
      (request) => handleRequest(access.nodeFor(principal), request, memory),
    );
    return await this.#respond(response, asksToClose(text));
  }

  protected override async refuse(error: unknown, text?: RequestText): Promise<boolean> {
    const format = text?.headers.get("format") === "json" ? "json" : "table";
    return await this.#respond(
      errorResponse(toNodeError(error), format),
      text === undefined || asksToClose(text),
    );
  }

  protected override get database(): string {
    return this.#database;
  }

  protected override sizeOf(text: RequestText): number {
    return text.size;
  }

  /** @returns whether the connection stays open */
  async #respond({ lines, body }: Result, closes: boolean): Promise<boolean> {
    const length = bodyLength(body);
    const last = [...(closes ? ["Connection: close"] : []), `Content-Length: ${length}`, "", ""];
    const head = Buffer.from([...lines, ...last].join("\r\n"));
    const parts = [head, ...body.map((part) => typeof part === "string" ? Buffer.from(part) : part)];
    await this.send(length, length <= ONE_WRITE_BYTES ? [Buffer.concat(parts)] : parts);
    return !closes;
  }
}

function asksToClose({ headers }: RequestText): boolean {
  return headers.get("connection")?.toLowerCase() === "close";
}

function toNodeError(error: unknown): NodeError {
  if (error instanceof NodeError) return error;
  if (error instanceof RequestRejected) return new NodeError(error.code, error.message);
  if (error instanceof MessageError) return new NodeError("queue_full", error.message);
  return new NodeError("internal", "Cannot serve the request: internal error; see the server log");
}
