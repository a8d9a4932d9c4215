import type { Message } from "../../core/raft/message.ts";
import type { LocalInput } from "./local_input.ts";
import type { LocalStates } from "./local_states.ts";
import type { MessageTable } from "./message_table.ts";
import type { NodeFacts } from "./node_facts.ts";

/**
 * Discards messages that can no longer affect their receiver. This merges states that differ only in such
 * messages. The class uses the receiver's term to guess whether a message can be discarded. A bug in the core
 * could make a guess wrong, so every guess is recorded and later verified against the core.
 */
export class SpentMessages {
  readonly #messages: MessageTable;
  readonly #locals: LocalStates;
  /** For each message ID, the receiver states in which the message was discarded. */
  readonly #guesses: Set<number>[] = [];

  constructor(messages: MessageTable, locals: LocalStates) {
    this.#messages = messages;
    this.#locals = locals;
  }

  /** @param local the receiver's state */
  isSpent(message: number, local: number): boolean {
    if (!mayBeSpent(this.#messages.message(message), this.#locals.facts(local))) return false;
    (this.#guesses[message] ??= new Set()).add(local);
    return true;
  }

  /**
   * Verifies the guesses by delivering each discarded message in every state that its receiver reached
   * afterward. This check is complete: on any path on which a discarded message has an effect, the first such
   * delivery starts from a state that was explored.
   * @returns a description of a wrong guess, or undefined if all guesses were correct
   */
  prove(): string | undefined {
    for (const [id, locals] of this.#guesses.entries()) {
      if (locals === undefined) continue;
      const message = this.#messages.message(id);
      const input = (): LocalInput => ({ kind: "deliver", message });
      for (const local of this.#reachable(locals)) {
        if (this.#locals.step(local, "deliver", id, input).isNothing) continue;
        const { role, term } = this.#locals.facts(local);
        return `Late message: the ${role} ${message.to} in term ${term} acts on ${JSON.stringify(message)}`;
      }
    }
    return undefined;
  }

  #reachable(from: ReadonlySet<number>): ReadonlySet<number> {
    const reached = new Set(from);
    // Iterating over a Set also visits the items added during iteration.
    for (const local of reached) {
      for (const next of this.#locals.next(local)) reached.add(next);
    }
    return reached;
  }
}

/**
 * Whether the message's term is older than the receiver's durable term, or the message is a vote in an
 * election that is already decided. Stale appends and reads do not qualify, because they still get a
 * response.
 */
function mayBeSpent(message: Message, { term, diskTerm, role }: NodeFacts): boolean {
  switch (message.kind) {
    case "vote_reply": {
      if (message.term < diskTerm) return true;
      const decided = role === "leader" || role === "follower";
      return decided && !message.preVote && message.term === term && term === diskTerm;
    }
    case "vote":
      return !message.preVote && message.term < diskTerm;
    case "append_reply":
    case "heartbeat_reply":
    case "read_index_reply":
    case "timeout_now":
      return message.term < diskTerm;
    case "append":
    case "heartbeat":
    case "read_index":
    case "snapshot":
      return false;
  }
}
