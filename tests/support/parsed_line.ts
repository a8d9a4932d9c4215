/** A command line with its environment variables and files, for tests that parse a command without running it. */
import assert from "node:assert/strict";
import { parseCommandLine } from "../../net/cli/arguments.ts";
import type { Command } from "../../net/cli/command.ts";
import { UsageError } from "../../net/common/usage_error.ts";

type Line = readonly [
  line: string,
  environment?: Readonly<Record<string, string>>,
  files?: Readonly<Record<string, string>>,
];

/** Parses a command line. If the command line asks for help or the version, returns that text as a string. */
export function parse(...[line, environment = {}, files = {}]: Line) {
  const readFile = (path: string) => {
    const text = files[path];
    if (text === undefined) throw new Error("No such file");
    return text;
  };
  return parseCommandLine(line.split(" ").filter((word) => word !== ""), environment, readFile, "1.2.3");
}

/** Parses a command line that must select the given command, and returns its options. */
export function options<Options>(command: Command<Options>, ...line: Line): Options {
  const parsed = parse(...line);
  assert.ok(typeof parsed !== "string", `${line[0]} printed help or the version`);
  assert.equal(parsed.command, command);
  return parsed.options as Options;
}

export function assertRejected(message: RegExp, ...line: Line): void {
  assert.throws(() => parse(...line), (error) => {
    assert.ok(error instanceof UsageError, String(error));
    assert.match(error.message, message);
    return true;
  });
}
