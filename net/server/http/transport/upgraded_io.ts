import { LIMITS } from "../../../../core/base/limits.ts";
import type { Intake } from "../../../common/tcp/intake.ts";
import type { ConnectionIo } from "./connection_io.ts";
import type { UpgradedConnection } from "../http_message.ts";

/** How long a rejected client may keep sending before its socket is closed. */
const LINGER_MS = 2_000;

/**
 * A connection that was upgraded to another protocol. That protocol handles read timeouts; the write timeout
 * still applies.
 */
export class UpgradedIo implements UpgradedConnection {
  readonly #io: ConnectionIo;
  readonly #intake: Intake | undefined;

  constructor(io: ConnectionIo, intake?: Intake) {
    this.#intake = intake;
    this.#io = io;
    io.enter("handling", Infinity);
    io.enlarge();
  }

  async read(): Promise<Uint8Array | null> {
    const io = this.#io;
    if (io.start === io.end) await io.fill();
    if (io.start === io.end) return null;
    const turn = this.#intake?.enter(true);
    if (turn !== undefined) {
      await turn;
      if (io.isClosed) return null;
    }
    const bytes = io.bytes.slice(io.start, io.end);
    io.start = io.end;
    return bytes;
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#io.write(bytes);
    this.#io.enter("handling", Infinity);
  }

  linger(): Promise<void> {
    return this.#io.linger(LINGER_MS, LIMITS.requestBodyBytesMax);
  }

  close(): void {
    this.#io.close();
  }
}
