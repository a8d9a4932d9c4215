import type { QuestionKind } from "../../../common/call_messages.ts";
import type { CallSocket, Waiter } from "../socket/call_socket.ts";

export interface QuestionListener {
  /** Called once. The answer is empty if the node gave none. */
  onAnswer(answer: string): void;
  /** See `Waiter`. */
  onTick?(): void;
}

/** An answer has a node ID and a term for at most a few nodes. */
const ANSWER_BYTES_MAX = 256;

/** Asks a node for its term, or a leader for its witnesses. */
export class Question implements Waiter {
  id = 0;
  isSent = false;
  isAnswered = false;
  readonly head = "";
  readonly body = "";
  readonly question: QuestionKind;
  readonly token: string | undefined;
  readonly socket: CallSocket;
  readonly #listener: QuestionListener;

  constructor(kind: QuestionKind, socket: CallSocket, token: string | undefined, listener: QuestionListener) {
    this.question = kind;
    this.socket = socket;
    this.token = token;
    this.#listener = listener;
  }

  send(): this {
    this.socket.send(this);
    return this;
  }

  /** Stops waiting, and reports an empty answer. */
  cancel(): void {
    if (this.isAnswered) return;
    this.socket.cancel(this);
    this.#settle("");
  }

  onResponse(status: number, bytes: Uint8Array): void {
    this.#settle(status === 200 && bytes.length <= ANSWER_BYTES_MAX ? String.fromCharCode(...bytes) : "");
  }

  onPart(): void {
    this.cancel();
  }

  onResult(): void {
    this.#settle("");
  }

  onUnserved(): void {
    this.#settle("");
  }

  onLost(): void {
    this.#settle("");
  }

  onTick(): void {
    this.#listener.onTick?.();
  }

  #settle(answer: string): void {
    if (this.isAnswered) return;
    this.isAnswered = true;
    this.#listener.onAnswer(answer);
  }
}
