import assert from "node:assert/strict";
import { LIMITS } from "../base/limits.ts";
import type { EventName, LogLevel } from "../base/monitoring/log_events.ts";
import { ConsoleEvents } from "./console_events.ts";

/** @returns the lines on standard error */
function linesOf(level: LogLevel, names: readonly EventName[]): string[] {
  const lines: string[] = [];
  const { error } = console;
  console.error = (line) => lines.push(line);
  try {
    const events = new ConsoleEvents(level, "json");
    for (const name of names) events.event(name, {});
  } finally {
    console.error = error;
  }
  return lines.map((line) => JSON.parse(line)).map(({ event, level }) => `${event} ${level}`);
}

/** @returns the text lines without their timestamps */
function textOf(name: EventName, facts: Record<string, unknown>): string[] {
  const lines: string[] = [];
  const { error } = console;
  console.error = (line) => lines.push(line);
  try {
    new ConsoleEvents("info", "text").event(name, facts);
  } finally {
    console.error = error;
  }
  return lines.map((line) => line.replace(/^[\d:.T-]+Z /, ""));
}

Deno.test("a text line ends with its level, after the time, the event and its fields", () => {
  assert.deepEqual(textOf("became_leader", { term: 3 }), ["became_leader term=3 level=info"]);
  assert.deepEqual(textOf("fatal", { reason: "no disk" }), ['fatal reason="no disk" level=error']);
});

Deno.test("an unexpected request failure is logged as an error for every protocol", () => {
  const names = ["http_request", "line_request", "dqlite_request", "mysql_command", "pages_request"] as const;
  const failures = names.map((name) => `${name}_failed` as const);
  assert.deepEqual(linesOf("error", failures), [
    "http_request_failed error",
    "line_request_failed error",
    "dqlite_request_failed error",
    "mysql_command_failed error",
    "pages_request_failed error",
  ]);
});

Deno.test("the error level shows threats to safety and data", () => {
  const names = ["two_leaders", "archive_failed", "archive_flaw", "database_lost", "damage_found"] as const;
  assert.deepEqual(linesOf("error", names), names.map((name) => `${name} error`));
});

Deno.test("the warn level hides routine events", () => {
  const names = ["rolled_back", "archive_resumed", "checkpoint_done", "http_accept_failed"] as const;
  assert.deepEqual(linesOf("warn", names), ["http_accept_failed warn"]);
});

Deno.test("an event without a level is a type error", () => {
  // @ts-expect-error: The name is not in the table of events.
  assert.throws(() => linesOf("info", ["no_such_event"]));
});

Deno.test("long values are truncated in the server log", () => {
  const { error } = console;
  let line = "";
  console.error = (text) => line = text;
  try {
    new ConsoleEvents("info", "json").event("timer_failed", { error: "x".repeat(1_000_000) });
  } finally {
    console.error = error;
  }
  const { length } = JSON.parse(line).error;
  assert.ok(length > 1_000 && length <= LIMITS.messageLengthMax);
});
