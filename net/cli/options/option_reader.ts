/** What one command line gives a command, and where each value came from. */
import { messageOf } from "../terminal/describe_error.ts";
import { isOlderDirectory } from "../node/older_directory.ts";
import { withPresentNames } from "./old_options.ts";
import type { StartWarning } from "../../server/serve_options.ts";
import {
  environmentName,
  type GivenOption,
  keyOf,
  type OptionSources,
  type OptionSpec,
  type OptionValue,
  type OptionValues,
  type ResolvedOption,
  resolveOptions,
} from "./option_spec.ts";
import { UsageError } from "../../common/usage_error.ts";

const SOURCE_STRENGTH = { flag: 3, environment: 2, file: 1, default: 0 } as const;

/** Longest secret that is read from a file, in characters: more is another file by mistake. */
const SECRET_LENGTH_MAX = 4_096;

export class OptionReader {
  readonly #specs: readonly OptionSpec[];
  readonly #sources: OptionSources;
  readonly #options: ReadonlyMap<string, ResolvedOption>;
  /** Of options that have another name now. */
  readonly warnings: readonly StartWarning[];

  /** Throws UsageError for a value that is not of its option's kind. */
  constructor(specs: readonly OptionSpec[], sources: OptionSources) {
    this.#specs = specs;
    this.#sources = sources;
    ({ options: this.#options, warnings: this.warnings } = withPresentNames(resolveOptions(specs, sources)));
  }

  /** The same options, with others in place of some of them. */
  with(flags: Readonly<Record<string, OptionValue>>): OptionReader {
    return new OptionReader(this.#specs, {
      ...this.#sources,
      flags: { ...this.#sources.flags, ...flags },
    });
  }

  #readFile(path: string): string {
    if (this.#sources.readFile === undefined) throw new Error(`${path} is not read here`);
    return this.#sources.readFile(path);
  }

  /** Whether version 0.1 made the data folder. */
  isOlderDirectory(directory: string): boolean {
    return isOlderDirectory(directory, (path) => this.#readFile(path));
  }

  /** Where the value came from, for errors. */
  origin(name: string): string {
    return this.#options.get(name)?.origin ?? `--${name}`;
  }

  source(name: string): ResolvedOption["source"] | undefined {
    return this.#options.get(name)?.source;
  }

  /** Options that were given, wherever; not those that have their default value. */
  get given(): GivenOption[] {
    return this.#specs.flatMap((spec) => {
      const option = this.#options.get(spec.name);
      return option === undefined || option.source === "default" ? [] : [{ ...option, spec }];
    });
  }

  /** Arguments of the command by their names. */
  get words(): Readonly<Record<string, string | undefined>> {
    return this.#sources.words ?? {};
  }

  /** The values of some of its options. */
  valuesOf<Specs extends readonly OptionSpec[]>(specs: Specs): OptionValues<Specs> {
    const values = specs.map((spec) => {
      const none = spec.kind === "list" || spec.kind === "texts" ? [] : undefined;
      return [keyOf(spec), this.#options.get(spec.name)?.value ?? none];
    });
    return Object.fromEntries(values) as OptionValues<Specs>;
  }

  /** The text of an option that the command cannot do without. Throws UsageError. */
  required(name: string): string {
    const value = this.#options.get(name)?.value;
    if (value !== undefined) return value as string;
    const spec = this.#specs.find((each) => each.name === name);
    const label = spec !== undefined && "value" in spec ? ` ${spec.value}` : "";
    throw new UsageError(
      `Missing option --${name}${label} (or ${environmentName(name)}, or "${name}" in the config file)`,
    );
  }

  /** A secret from `--NAME` or from the file of `--NAME-file`, whichever comes from the stronger place. */
  secret(name: string): string | undefined {
    return this.#secretText(name, /^[\x21-\x7e]+$/);
  }

  /** As `secret`, of a text that may hold several with white space between them: in a file, each on its line. */
  secrets(name: string): readonly string[] {
    return this.#secretText(name, /^[\x21-\x7e\s]+$/)?.trim().split(/\s+/) ?? [];
  }

  #secretText(name: string, pattern: RegExp): string | undefined {
    const direct = this.#options.get(name);
    const file = this.#options.get(`${name}-file`);
    const [directStrength, fileStrength] = [direct, file].map((option) =>
      option ? SOURCE_STRENGTH[option.source] : -1
    ) as [number, number];
    if (direct !== undefined && file !== undefined && directStrength === fileStrength) {
      throw new UsageError(`Cannot use ${direct.origin} with ${file.origin}: give the secret once`);
    }
    if (file === undefined || directStrength > fileStrength) return direct?.value as string | undefined;
    return this.#readSecret(file, pattern);
  }

  /** What the file has that the option names. */
  fileText(name: string): string | undefined {
    const file = this.#options.get(name);
    return file === undefined ? undefined : this.#textOf(file);
  }

  #textOf(file: ResolvedOption): string {
    const path = file.value as string;
    try {
      return this.#readFile(path);
    } catch (cause) {
      throw new UsageError(`Cannot read ${path} for ${file.origin}: ${messageOf(cause)}`, { cause });
    }
  }

  #readSecret(file: ResolvedOption, pattern: RegExp): string {
    const path = file.value as string;
    const text = this.#textOf(file).trim();
    // Characters a header or a shell would change make a secret that never fits.
    if (text === "" || text.length > SECRET_LENGTH_MAX || !pattern.test(text)) {
      throw new UsageError(
        `Cannot use ${path} for ${file.origin}: it must hold 1 to ${SECRET_LENGTH_MAX} printable ASCII characters without spaces`,
      );
    }
    return text;
  }
}
