import { explainSpecialFile } from "../common/special_files.ts";
import { parseCommandLine } from "./arguments.ts";
import { type Command, type CommandContext, EXIT } from "./command.ts";
import { UsageError } from "../common/usage_error.ts";
import { describeError } from "./terminal/describe_error.ts";
import { ReaderGone } from "./terminal/output.ts";

/** Runs one command line and returns the exit code. Errors are printed, never thrown. */
export async function runCommandLine(argv: readonly string[], context: CommandContext): Promise<number> {
  const { output, signal } = context;
  let command: Command | undefined;
  const isInterrupted = () => signal.aborted && command?.endsBySignal !== true;
  try {
    const parsed = parseCommandLine(argv, context.environment, context.readFile, context.version);
    if (typeof parsed === "string") {
      output.stdout(parsed);
      return EXIT.ok;
    }
    command = parsed.command;
    const code = await command.run(parsed.options, context);
    return isInterrupted() ? EXIT.interrupted : code;
  } catch (error) {
    if (error instanceof UsageError) {
      output.stderr(`walraft: ${explainSpecialFile(error.message)}\n`);
      return EXIT.usage;
    }
    if (isInterrupted()) return EXIT.interrupted;
    if (error instanceof ReaderGone && (command === undefined || command.endsWithReader)) {
      return EXIT.readerGone;
    }
    output.stderr(`walraft${command === undefined ? "" : ` ${command.name}`}: ${describeError(error)}\n`);
    return EXIT.failure;
  }
}
