/** What a command of the program consists of. Each is one file; `commands.ts` lists them. */
import type { OptionReader } from "./options/option_reader.ts";
import type { OptionSpec, OptionValues } from "./options/option_spec.ts";
import type { Input, Output } from "./terminal/output.ts";

export type Arguments = readonly { readonly name: string; readonly help: string }[];

export interface Command<Options = unknown> {
  readonly name: string;
  readonly summary: string;
  /** As help shows them: `<required>`, `[optional]`. One that is called as an option is the same as that option. */
  readonly args: Arguments;
  readonly options: readonly OptionSpec[];
  /** Printed below the options of `--help`. */
  readonly notes: string;
  /** Ctrl-C is how the command normally ends. */
  readonly endsBySignal?: true;
  /** Ends without a message when nobody reads its output any more. Other commands say so, since their work is not done. */
  readonly endsWithReader?: true;
  /** A lone word that could be a host or a database is a host, unless `--url` names one. */
  readonly prefersHost?: true;
  /** Throws UsageError. */
  read(reader: OptionReader): Options;
  /** Gives the exit code. What takes long to load is imported here: every start of a node loads this file. */
  run(options: Options, context: CommandContext): Promise<number>;
}

/** What a command line says: arguments and options by their names, `<file>` as `file` and `--http-port` as `httpPort`. */
export type Given<Args extends Arguments, Specs extends readonly OptionSpec[]> =
  & {
    readonly [
      Arg in Args[number] as Arg["name"] extends `<${infer Name}>` | `[${infer Name}]` ? Name : never
    ]: Arg["name"] extends `<${string}>` ? string : string | undefined;
  }
  & OptionValues<Specs>;

/** A command whose `read` and `run` know the types of its arguments and options. */
export interface Definition<Args extends Arguments, Specs extends readonly OptionSpec[], Options>
  extends Omit<Command<Options>, "read"> {
  readonly args: Args;
  readonly options: Specs;
  /** Checks what is given and makes options of it; without it they are what is given. Throws UsageError. */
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

/** What every command gets from the process it runs in. */
export interface CommandContext {
  readonly output: Output;
  readonly input: Input;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Reads a small text file. */
  readonly readFile: (path: string) => string;
  /** Aborted by Ctrl-C and SIGTERM; the reason is the name of the signal, or says who else has ended. */
  readonly signal: AbortSignal;
  /** Version of the program. */
  readonly version: string;
  /** URL of main.ts, or of the bundle: what a node starts its executors with. */
  readonly entry: string;
  /** Program and first arguments with which this program starts itself: `self_command.ts`. */
  readonly selfCommand: readonly string[];
  /** The same for people and services. */
  readonly installedCommand: readonly string[];
}

/** What a command ends with. */
export const EXIT = {
  ok: 0,
  /** The command did not do what it was asked to. */
  failure: 1,
  /** The command was not understood; nothing was done. */
  usage: 2,
  /** Ended by Ctrl-C, as shells report it: 128 + SIGINT. */
  interrupted: 130,
  /** Nobody read the output to its end, as shells report it: 128 + SIGPIPE. */
  readerGone: 141,
} as const;
