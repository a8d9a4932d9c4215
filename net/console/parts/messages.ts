/** The notification list shared by all views. */
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";

export interface Message {
  readonly id: number;
  readonly kind: "error" | "done";
  readonly text: string;
  /** The number of consecutive times that the message occurred. */
  readonly times: number;
}

/** Success messages disappear after this long. Errors stay until the user closes them. */
const DONE_MS = 6_000;
const MESSAGES_MAX = 5;

let messages: readonly Message[] = [];
let lastId = 0;
const listeners = new Set<(messages: readonly Message[]) => void>();

function set(next: readonly Message[]): void {
  messages = next;
  for (const listener of listeners) listener(messages);
}

/** Appends a message. If it is the same as the last message, increments that message's count instead. */
export function withMessage(
  before: readonly Message[],
  message: Omit<Message, "times">,
): readonly Message[] {
  const last = before.at(-1);
  const isRepeat = last?.kind === message.kind && last.text === message.text;
  const kept = isRepeat ? before.slice(0, -1) : before;
  return [...kept, { ...message, times: isRepeat ? last.times + 1 : 1 }].slice(-MESSAGES_MAX);
}

export function closeMessage(id: number): void {
  set(messages.filter((message) => message.id !== id));
}

export function closeAllMessages(): void {
  set([]);
}

/** Shows a success message, such as `Created database shop`. */
export function report(text: string): void {
  const id = ++lastId;
  set(withMessage(messages, { id, kind: "done", text }));
  setTimeout(() => closeMessage(id), DONE_MS);
}

/**
 * Shows an error notification. Prefer an inline message if the error concerns a particular field or
 * statement.
 * @param attempt the start of the message, such as `Cannot create database shop`
 */
export function showError(attempt: string, error: unknown): void {
  set(withMessage(messages, { id: ++lastId, kind: "error", text: `${attempt}: ${messageOf(error)}` }));
}

export function useMessages(): readonly Message[] {
  const [current, setCurrent] = useState(messages);
  useEffect(() => {
    listeners.add(setCurrent);
    setCurrent(messages);
    return () => void listeners.delete(setCurrent);
  }, []);
  return current;
}
