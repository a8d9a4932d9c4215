/** The dot commands that change the shell's settings. */
import { readPointInTime, TIME_EXAMPLE } from "../options/point_in_time.ts";
import { OUTPUT_MODES } from "./output_modes.ts";
import { choose, type DotCommands, required, toggle } from "./dot_command.ts";
import { SHELL_LEVELS } from "./shell.ts";
import type { ShellSession } from "./shell_session.ts";

/** Expands backslash escapes such as `\t`. */
const unescape = (text: string): string =>
  text.replace(/\\([tnr\\])/g, (_, sign: string) => ({ t: "\t", n: "\n", r: "\r" })[sign] ?? "\\");

export const SETTING_COMMANDS: DotCommands = [
  ["mode", {
    usage: ".mode [MODE] [TABLE]",
    help: `set the output mode: ${OUTPUT_MODES.join(", ")}; TABLE is for insert`,
    run: (session, [given, table]) => {
      choose(session, "mode", OUTPUT_MODES, given, session.mode, (mode) => {
        session.mode = mode;
        session.style.separator = undefined;
      });
      if (table !== undefined) session.style.table = table;
    },
  }],
  toggle("headers", "show column names"),
  ["separator", {
    usage: ".separator CHARACTERS",
    help: "set the value separator for the list, tabs, quote and csv modes",
    run: (session, args) => {
      session.style.separator = unescape(required(args, ".separator CHARACTERS"));
    },
  }],
  ["nullvalue", {
    usage: ".nullvalue TEXT",
    help: 'set the text shown for NULL; "" shows nothing',
    run: (session, [text = ""]) => {
      session.style.nullText = text;
    },
  }],
  ["width", {
    usage: ".width [NUMBER…]",
    help: "set table column widths; 0 fits the content, and a negative width aligns right",
    run: (session, args) => {
      const widths = args.map(Number);
      if (!widths.every(Number.isInteger)) {
        throw new Error(`Cannot use "${args.join(" ")}" for .width: specify whole numbers`);
      }
      session.style.widths = widths;
    },
  }],
  toggle("timer", "show the time and log index after each statement"),
  toggle("changes", "show the number of changed rows after each statement"),
  toggle("echo", "print each statement before it runs"),
  toggle("bail", "stop a script at its first error"),
  toggle("guard", "reject UPDATE and DELETE without a WHERE clause"),
  ["level", {
    usage: ".level [LEVEL]",
    help: `set the read consistency: ${SHELL_LEVELS.join(", ")}`,
    run: (session, args) =>
      choose(
        session,
        "level",
        SHELL_LEVELS,
        args[0],
        session.level,
        (level) => session.setView(level, session.runner.view.asOf),
      ),
  }],
  ["asof", {
    usage: ".asof [INDEX|TIME|off]",
    help: "query an earlier state, by log index or by a time such as 2026-11-21T10:00:00Z",
    run: showPointInTime,
  }],
  ["print", {
    usage: ".print [TEXT…]",
    help: "print text",
    run: (session, args) => session.results.write(`${args.join(" ")}\n`),
  }],
  ["show", {
    usage: ".show",
    help: "show all settings",
    run: (session) => session.results.write(describe(session)),
  }],
];

async function showPointInTime(
  session: ShellSession,
  [given]: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { runner, results } = session;
  if (given === undefined) return results.write(`asof ${runner.view.asOf ?? "off"}\n`);
  const pointInTime = given === "off" ? undefined : readPointInTime(given);
  if (pointInTime === undefined && given !== "off") {
    throw new Error(
      `Cannot use "${given}" for .asof: specify a log index, a time such as ${TIME_EXAMPLE}, or off`,
    );
  }
  await session.commitBefore("change .asof", signal);
  session.setView(session.level, pointInTime);
}

function describe(
  { mode, headers, timer, echo, bail, changes, guard, style, level, runner, results }: ShellSession,
): string {
  const onOff = (value: boolean) => value ? "on" : "off";
  const settings: [string, string][] = [
    ["asof", String(runner.view.asOf ?? "off")],
    ["bail", onOff(bail)],
    ["changes", onOff(changes)],
    ["database", runner.database.name],
    ["echo", onOff(echo)],
    ["guard", onOff(guard)],
    ["headers", onOff(headers)],
    ["level", level],
    ["mode", mode],
    ["nullvalue", style.nullText === undefined ? "mode default" : JSON.stringify(style.nullText)],
    ["output", results.destination.path],
    ["separator", style.separator === undefined ? "mode default" : JSON.stringify(style.separator)],
    ["timer", onOff(timer)],
    ["width", (style.widths ?? []).join(" ")],
  ];
  return settings.map(([name, value]) => `${name.padStart(10)}: ${value}`.trimEnd() + "\n").join("");
}
