/** Provides a command's option values and records where each value came from. */
import { messageOf } from "../../core/base/thrown.ts";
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
import { withoutComments } from "../common/secret_file.ts";
import { parseTokenFile, SECRET_LENGTH_MAX, type TokenFile } from "../common/token_file.ts";
import { UsageError } from "../common/usage_error.ts";

const SOURCE_STRENGTH = { flag: 3, environment: 2, file: 1, default: 0 } as const;

export class OptionReader {
  readonly #specs: readonly OptionSpec[];
  readonly #sources: OptionSources;
  readonly #options: ReadonlyMap<string, ResolvedOption>;

  /** Throws UsageError if a value is invalid for its option. */
  constructor(specs: readonly OptionSpec[], sources: OptionSources) {
    this.#specs = specs;
    this.#sources = sources;
    this.#options = resolveOptions(specs, sources);
  }

  /** Returns a reader in which these flags override the existing values. */
  with(flags: Readonly<Record<string, OptionValue>>): OptionReader {
    return new OptionReader(this.#specs, {
      ...this.#sources,
      flags: { ...this.#sources.flags, ...flags },
    });
  }

  #readFile(path: string): string {
    if (this.#sources.readFile === undefined) throw new Error(`files are not supported here (${path})`);
    return this.#sources.readFile(path);
  }

  /** Returns the flag, variable or config key that set an option, for error messages. */
  origin(name: string): string {
    return this.#options.get(name)?.origin ?? `--${name}`;
  }

  source(name: string): ResolvedOption["source"] | undefined {
    return this.#options.get(name)?.source;
  }

  /** Returns the values of a single-valued flag that a later value overrode. */
  overridden(name: string): readonly string[] {
    return this.#sources.occurrences?.[name]?.slice(0, -1) ?? [];
  }

  /** The options that were set explicitly, from any source. */
  get given(): GivenOption[] {
    return this.#specs.flatMap((spec) => {
      const option = this.#options.get(spec.name);
      return option === undefined || option.source === "default" ? [] : [{ ...option, spec }];
    });
  }

  /** The positional arguments by name. */
  get words(): Readonly<Record<string, string | undefined>> {
    return this.#sources.words ?? {};
  }

  /** The positional arguments in order. */
  get allWords(): readonly string[] {
    return this.#sources.allWords ?? [];
  }

  /** Returns the values of the given options. */
  valuesOf<Specs extends readonly OptionSpec[]>(specs: Specs): OptionValues<Specs> {
    const values = specs.map((spec) => {
      const none = spec.kind === "list" || spec.kind === "texts" ? [] : undefined;
      return [keyOf(spec), this.#options.get(spec.name)?.value ?? none];
    });
    return Object.fromEntries(values) as OptionValues<Specs>;
  }

  /** Returns the value of a required string option. Throws UsageError if it is missing. */
  required(name: string): string {
    const value = this.#options.get(name)?.value;
    if (value !== undefined) return value as string;
    const spec = this.#specs.find((each) => each.name === name);
    const label = spec !== undefined && "value" in spec ? ` ${spec.value}` : "";
    throw new UsageError(
      `Missing option --${name}${label} (or ${environmentName(name)}, or "${name}" in the config file)`,
    );
  }

  /**
   * Returns the token from `--token`, or the tokens from `--token-file`. With a file, `token` is its first
   * token.
   */
  tokens(): { readonly token: string | undefined; readonly tokenFile?: TokenFile } {
    const file = this.#secretFile("token");
    if (file === undefined) return { token: this.#options.get("token")?.value as string | undefined };
    const [path, text] = [file.value as string, this.#textOf(file)];
    try {
      const tokens = parseTokenFile(text);
      return { token: tokens[0], tokenFile: { path, tokens } };
    } catch (cause) {
      throw new UsageError(`Cannot use ${path} for ${file.origin}: ${messageOf(cause)}`, { cause });
    }
  }

  /** Returns the secrets from `--NAME` or `--NAME-file`. They are separated by whitespace, typically one per line. */
  secrets(name: string): readonly string[] {
    const file = this.#secretFile(name);
    if (file !== undefined) return this.#readSecret(file).split(/\s+/);
    const text = (this.#options.get(name)?.value as string | undefined)?.trim();
    if (text === undefined) return [];
    // A value with several lines usually comes from a file.
    const secrets = /[\r\n]/.test(text) ? withoutComments(text) : text;
    if (secrets !== "" || text === "") return secrets.split(/\s+/);
    throw new UsageError(`Cannot use ${this.origin(name)}: it contains only comments; add a secret`);
  }

  /**
   * Returns the option `--NAME-file`, unless it is unset or `--NAME` overrides it. The usual precedence
   * applies: flag, then environment variable, then config file.
   */
  #secretFile(name: string): ResolvedOption | undefined {
    const direct = this.#options.get(name);
    const file = this.#options.get(`${name}-file`);
    const [directStrength, fileStrength] = [direct, file].map((option) =>
      option ? SOURCE_STRENGTH[option.source] : -1
    ) as [number, number];
    if (direct !== undefined && file !== undefined && directStrength === fileStrength) {
      throw new UsageError(`Cannot use ${direct.origin} with ${file.origin}: specify only one of them`);
    }
    return directStrength > fileStrength ? undefined : file;
  }

  /** Returns the content of the file that an option names. */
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

  #readSecret(file: ResolvedOption): string {
    const path = file.value as string;
    const text = withoutComments(this.#textOf(file));
    // Reject characters that an HTTP header or a shell would alter, because such a secret could never match.
    if (text === "" || text.length > SECRET_LENGTH_MAX || !/^[\x21-\x7e\s]+$/.test(text)) {
      throw new UsageError(
        `Cannot use ${path} for ${file.origin}: it must contain 1 to ${SECRET_LENGTH_MAX} printable ASCII characters without spaces, not counting "#" comments`,
      );
    }
    return text;
  }
}
