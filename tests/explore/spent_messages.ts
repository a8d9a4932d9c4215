import type { Message } from "../../core/raft/message.ts";
import type { LocalInput } from "./local_input.ts";
import type { LocalStates } from "./local_states.ts";
import type { MessageTable } from "./message_table.ts";
import type { NodeFacts } from "./node_facts.ts";

/**
 * Discards messages that can no longer affect their receiver, so that states that differ only in such
 * messages are merged. Whether a message can be discarded is guessed from the receiver's term. A bug in the
 * core could make a guess wrong, so every guess is recorded and verified against the core afterward.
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
   * Delivers each discarded message in every state that its receiver reached afterward. If any delivery had
   * an effect, the first such delivery would start from an explored state, so this check is complete.
   *
   * @returns a description of a wrong guess, or undefined if all were correct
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
 * Whether the message is older than the receiver's durable term, or is a vote in a decided election. Stale
 * appends and reads are excluded because they still get a response.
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
