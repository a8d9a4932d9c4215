import { EXIT } from "../command.ts";
import type { ClientContext, ConnectionOptions } from "../connection/client_command.ts";
import { describeError } from "../terminal/describe_error.ts";
import { defaultHistoryFile, readHistory, writeHistory } from "./history_file.ts";
import { type LineEditor, terminalEditor } from "./line_editor.ts";
import { checkedScript } from "./script_input.ts";
import type { ShellOptions } from "./shell.ts";
import { ShellSession } from "./shell_session.ts";
import { complete } from "./tab_completion.ts";

/**
 * Runs the `-c` commands or the piped input. If there are no commands and standard input is a terminal,
 * starts an interactive session.
 */
export async function runShell(
  options: ShellOptions & ConnectionOptions,
  context: ClientContext,
): Promise<number> {
  const { command: commands } = options;
  const isInteractive = commands.length === 0 && context.input.isTerminal;
  await using session = new ShellSession(
    context.client,
    options.database,
    context.output,
    options.mode,
    isInteractive,
  );
  session.setView(options.level, undefined);
  if (commands.length > 0) session.input = context.input;
  session.encoding = options.encoding;
  session.guard = options.guard;
  session.runner.dryRun = options.dryRun;
  session.runner.settings.timeoutMs = options.timeoutMs;
  if (!isInteractive) {
    const scripts = commands.length === 0
      ? [checkedScript(context.input, options, context.signal)]
      : commands.map(only);
    for (const script of scripts) {
      if (session.state === "running") await session.script(script, context.signal);
    }
    await session.finish(context.signal);
    return session.state === "quit" && session.exitCode !== 0
      ? session.exitCode
      : session.state === "failed" || session.hasFailed
      ? EXIT.failure
      : EXIT.ok;
  }
  const historyFile = options.history ?? defaultHistoryFile(context.environment);
  const editor = terminalEditor(await readHistory(historyFile));
  try {
    await greet(session);
    await converse(session, editor, context.signal);
  } finally {
    editor.close();
    await writeHistory(historyFile, editor.history());
  }
  return session.exitCode;
}

async function* only(text: string): AsyncIterable<string> {
  yield text;
}

/** Prints the connection banner, so that the user learns of an unreachable cluster before typing a statement. */
async function greet(session: ShellSession): Promise<void> {
  const { client, runner: { database } } = session;
  try {
    const cluster = await client.cluster({ timeoutMs: 3_000 });
    const leader = cluster.leaderId === undefined ? "no leader" : `leader node ${cluster.leaderId}`;
    session.output.stdout(
      `Connected to a ${cluster.members.length}-node cluster, ${leader}, database ${database.name}.`,
    );
  } catch (error) {
    session.output.stdout(`Not connected: ${describeError(error)}.`);
  }
  session.output.stdout(" Type .help for commands, Ctrl-D to exit.\n");
}

/**
 * Reads and runs lines until the user exits. Ctrl-C cancels the running statement. If no statement is
 * running, Ctrl-C discards the input.
 */
export async function converse(
  session: ShellSession,
  editor: LineEditor,
  signal: AbortSignal,
): Promise<void> {
  let running: AbortController | undefined;
  /** The earlier lines of an incomplete statement. */
  let earlier = "";
  editor.onComplete((before, after) =>
    running === undefined
      ? complete(earlier + before, after, (statement, signal) => session.inspect(statement, signal))
      : Promise.resolve([["\t"], ""])
  );
  const ask = () => {
    if (!session.isIncomplete) earlier = "";
    editor.setPrompt(session.prompt);
    editor.prompt();
  };
  editor.onInterrupt(() => {
    if (running !== undefined) return running.abort("SIGINT");
    const [hadLine, hadStatement] = [editor.clearLine(), session.clearInput()];
    session.output.stdout(hadLine || hadStatement ? "\n" : "\nPress Ctrl-D or type .quit to exit.\n");
    ask();
  });
  const leave = () => editor.close();
  signal.addEventListener("abort", leave);
  try {
    ask();
    for await (const line of editor.lines()) {
      running = new AbortController();
      await session.line(line, running.signal);
      running = undefined;
      earlier += `${line}\n`;
      session.resume(editor.hasTypeAhead());
      if (session.state === "quit" || signal.aborted) return;
      ask();
    }
    session.output.stdout("\n");
  } finally {
    signal.removeEventListener("abort", leave);
    const server = session.runner.stream;
    await server?.end();
    if (server !== undefined) session.output.stderr(`${server.outcome}.\n`);
  }
}
