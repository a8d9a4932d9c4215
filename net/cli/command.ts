/** Defines the shape of a CLI command. Each command has its own file, and `commands.ts` lists them. */
import type { OptionReader } from "../options/option_reader.ts";
import type { OptionSpec, OptionValues } from "../options/option_spec.ts";
import type { Input, Output } from "./terminal/output.ts";

export type Arguments = readonly {
  readonly name: string;
  readonly help: string;
  /** The values that shell completion offers. */
  readonly choices?: readonly string[];
}[];

export interface Command<Options = unknown> {
  /** One word, or two for related commands that differ in their arguments and options, as in `files list`. */
  readonly name: string;
  readonly summary: string;
  /**
   * The positional arguments, written `<required>` or `[optional]`. An argument with the same name as an
   * option sets that option. The last argument may be `[name...]`, whose values are in `reader.allWords`.
   */
  readonly args: Arguments;
  readonly options: readonly OptionSpec[];
  /** The description that `--help` prints below the options. */
  readonly notes?: string;
  /** The usage examples at the end of the help page. A test checks that each example parses. */
  readonly examples: readonly [string, ...string[]];
  /** Set if the database must be named on the command line, rather than in a variable or the config file. */
  readonly needsNamedDatabase?: true;
  /** A flag with which the database argument defaults to `main`. */
  readonly optionalDatabaseWith?: string;
  /** Set if the last argument is another program's command line, which must follow `--`. */
  readonly runsProgram?: true;
  /** Set if Ctrl-C is the normal way to stop the command. */
  readonly endsBySignal?: true;
  /**
   * Set if the command exits quietly when its output pipe closes. Commands without this flag report an error,
   * because their work is unfinished.
   */
  readonly endsWithReader?: true;
  /** Validates the command line and returns the options for `run`. Throws UsageError. */
  read(reader: OptionReader): Options;
  /**
   * Runs the command and returns the exit code. Every node loads all command files at startup, so import slow
   * modules dynamically in this method.
   */
  run(options: Options, context: CommandContext): Promise<number>;
}

/** The parsed arguments and options by name: `<file>` becomes `file`, and `--http-port` becomes `httpPort`. */
export type Given<Args extends Arguments, Specs extends readonly OptionSpec[]> =
  & {
    readonly [
      Arg in Args[number] as Arg["name"] extends `<${infer Name}>` | `[${infer Name}]` ? Name : never
    ]: Arg["name"] extends `<${string}>` ? string : string | undefined;
  }
  & OptionValues<Specs>;

/** A command definition. The types of `read` and `run` are inferred from its arguments and options. */
export interface Definition<Args extends Arguments, Specs extends readonly OptionSpec[], Options>
  extends Omit<Command<Options>, "read"> {
  readonly args: Args;
  readonly options: Specs;
  /**
   * Validates the parsed values and converts them to options. Throws UsageError. If this method is omitted,
   * the values are used unchanged.
   */
  read?(given: Given<Args, Specs>, reader: OptionReader): Options;
}

export function command<
  const Args extends Arguments,
  const Specs extends readonly OptionSpec[],
  Options = Given<Args, Specs>,
>(definition: Definition<Args, Specs, Options>): Command<Options> {
  return { ...definition, read: (reader) => readGiven(definition, reader) };
}

export function readGiven<Args extends Arguments, Specs extends readonly OptionSpec[], Options>(
  { options, read = (given) => given as Options }: Pick<Definition<Args, Specs, Options>, "options" | "read">,
  reader: OptionReader,
): Options {
  return read({ ...reader.words, ...reader.valuesOf(options) } as Given<Args, Specs>, reader);
}

/** The process resources available to a command. */
export interface CommandContext {
  readonly output: Output;
  readonly input: Input;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Reads a small text file. */
  readonly readFile: (path: string) => string;
  /** Aborted on Ctrl-C or SIGTERM. The abort reason identifies the cause. */
  readonly signal: AbortSignal;
  readonly version: string;
  /** The URL of main.ts or of the bundle. A node uses this URL to start its executors. */
  readonly entry: string;
  /** The executable and leading arguments that start another copy of this program. See `self_command.ts`. */
  readonly selfCommand: readonly string[];
  /** Like `selfCommand`, but in the form that users and service managers should run. */
  readonly installedCommand: readonly string[];
}

/** Exit codes. */
export const EXIT = {
  ok: 0,
  failure: 1,
  /** The command line was invalid, and nothing was done. */
  usage: 2,
  /** Nothing failed, but work remains. */
  pending: 3,
  /** Interrupted by Ctrl-C. Shells use 128 + SIGINT. */
  interrupted: 130,
  /** The output pipe closed early. Shells use 128 + SIGPIPE. */
  readerGone: 141,
} as const;
