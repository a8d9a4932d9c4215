/** What the page has to tell, in one place for all views: nothing fails silently. */
import { useEffect, useState } from "preact/hooks";

export interface Message {
  readonly id: number;
  readonly kind: "error" | "done";
  readonly text: string;
  /** How often it came in a row. */
  readonly times: number;
}

/** What went well is read in passing; an error stays until somebody closes it. */
const DONE_MS = 6_000;
const MESSAGES_MAX = 5;

let messages: readonly Message[] = [];
let lastId = 0;
const listeners = new Set<(messages: readonly Message[]) => void>();

function set(next: readonly Message[]): void {
  messages = next;
  for (const listener of listeners) listener(messages);
}

/** @returns with `text` as the newest one; the same text twice in a row is counted */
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

/** Something was done: `Created database shop`. */
export function report(text: string): void {
  const id = ++lastId;
  set(withMessage(messages, { id, kind: "done", text }));
  setTimeout(() => closeMessage(id), DONE_MS);
}

/**
 * Something failed. Errors that belong to a field or a statement are better shown there.
 *
 * @param attempt what was tried: `Cannot create database shop`
 */
export function showError(attempt: string, error: unknown): void {
  set(withMessage(messages, { id: ++lastId, kind: "error", text: `${attempt}: ${messageOf(error)}` }));
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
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
