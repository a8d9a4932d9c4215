/** Describes options as data, so that help, flags, environment variables and the config file always agree. */
import { formatDuration, formatSize, parseDurationOption, parseSize } from "./amount.ts";
import { UsageError } from "../common/usage_error.ts";

interface BaseSpec {
  /** The flag without its leading dashes, such as `http-port`. It is also the key in the config file. */
  readonly name: string;
  readonly help: string;
  /** Describes the default in the help text, for an option that has no `default` value. */
  readonly defaultText?: string;
  /** Hides the option from help. */
  readonly isHidden?: boolean;
}

interface ValueSpec extends BaseSpec {
  /** The placeholder for the value in help, such as `DIR`. */
  readonly value: string;
}

interface AmountSpec extends ValueSpec {
  readonly min: number;
  readonly max: number;
}

export type OptionSpec =
  | BaseSpec & { readonly kind: "boolean"; readonly default: boolean }
  | ValueSpec & {
    readonly kind: "text";
    readonly default?: string;
    readonly choices?: readonly string[];
    /** Maps a choice to its preferred spelling. Help shows the preferred spelling, but both are accepted. */
    readonly spellings?: Readonly<Record<string, string>>;
    readonly short?: string;
  }
  /** A list of words, which may also be separated by commas. */
  | ValueSpec & { readonly kind: "list" }
  /** A list of strings in the order given. Commas are not separators. */
  | ValueSpec & { readonly kind: "texts"; readonly short?: string }
  | AmountSpec & { readonly kind: "integer"; readonly default?: number }
  /** A whole number, or `auto`, which leaves the choice to the program. */
  | AmountSpec & { readonly kind: "integer-or-auto"; readonly default: number | "auto" }
  /**
   * A value with a unit, such as `90m` or `256MiB`. The parsed value and the bounds are in milliseconds or
   * bytes.
   */
  | AmountSpec & { readonly kind: "duration" | "size"; readonly default?: string };

/**
 * Option values by property name: `http-port` becomes `httpPort`, and the duration `retain` becomes
 * `retainMs`.
 */
export type OptionValues<Specs extends readonly OptionSpec[]> = {
  readonly [Spec in Specs[number] as KeyOf<Spec>]: ValueOf<Spec>;
};

type KeyOf<Spec extends OptionSpec> = `${CamelCase<Spec["name"]>}${
  Spec["kind"] extends "duration" ? "Ms"
    : ""
}`;

type CamelCase<Name extends string> = Name extends `${infer Word}-${infer Rest}`
  ? `${Word}${Capitalize<CamelCase<Rest>>}`
  : Name;

type ValueOf<Spec extends OptionSpec> = Spec extends { readonly kind: "list" | "texts" } ? readonly string[]
  : Spec extends { readonly default: unknown } ? GivenValue<Spec>
  : GivenValue<Spec> | undefined;

type GivenValue<Spec extends OptionSpec> = Spec extends { readonly kind: "boolean" } ? boolean
  : Spec extends { readonly choices: readonly (infer Choice)[] } ? Choice
  : Spec extends { readonly kind: "text" } ? string
  : Spec extends { readonly kind: "integer-or-auto" } ? number | "auto"
  : number;

/** Returns an option's property name in `OptionValues`. */
export function keyOf({ name, kind }: OptionSpec): string {
  return name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase()) +
    (kind === "duration" ? "Ms" : "");
}

export type OptionValue = string | number | boolean | readonly string[];

/** The sources of option values, each keyed by option name. */
export interface OptionSources {
  /** The positional arguments, which override flags. An omitted argument is undefined. */
  readonly words?: Readonly<Record<string, string | undefined>>;
  /** The positional arguments in order. */
  readonly allWords?: readonly string[];
  readonly flags: Readonly<Record<string, unknown>>;
  /** All values of each flag in order, including the values that a repetition overrode. */
  readonly occurrences?: Readonly<Record<string, readonly string[]>>;
  readonly environment?: Readonly<Record<string, string | undefined>>;
  /** The parsed config file. */
  readonly config?: Readonly<Record<string, unknown>>;
  /**
   * Reads the file that an option refers to. If this function is undefined, options that require reading a
   * file are rejected.
   */
  readonly readFile?: (path: string) => string;
}

/** The source of a value, from highest to lowest precedence. */
type OptionSource = "flag" | "environment" | "file" | "default";

export interface ResolvedOption {
  readonly value: OptionValue;
  readonly source: OptionSource;
  /** The name under which the value was set, such as `--http-port` or `WALRAFT_HTTP_PORT`, for error messages. */
  readonly origin: string;
}

export interface GivenOption extends ResolvedOption {
  readonly spec: OptionSpec;
}

/** Formats a value so that `readOptionValue` can parse it again. */
export function optionText({ spec, value }: Pick<GivenOption, "spec" | "value">): string {
  if (spec.kind === "duration") return formatDuration(value as number);
  if (spec.kind === "size") return formatSize(value as number);
  return String(value);
}

export function environmentName(name: string): string {
  return `WALRAFT_${name.toUpperCase().replaceAll("-", "_")}`;
}

const BOOLEANS: ReadonlyMap<unknown, boolean> = new Map<unknown, boolean>([
  [true, true],
  ["true", true],
  ["1", true],
  ["yes", true],
  [false, false],
  ["false", false],
  ["0", false],
  ["no", false],
]);

/** Whether a command-line word is a valid value for a boolean option. */
export function isTruthValue(word: string | undefined): boolean {
  return BOOLEANS.has(word);
}

/** Parses and validates an option value. `origin` names its source in error messages. Throws UsageError. */
export function readOptionValue(spec: OptionSpec, given: unknown, origin: string): OptionValue {
  const reject = (must: string): never => {
    throw new UsageError(`Cannot use ${describe(given)} for ${origin}: it must be ${must}`);
  };
  switch (spec.kind) {
    case "boolean":
      return BOOLEANS.get(given) ?? reject("true or false");
    case "integer":
    case "integer-or-auto": {
      const allowsAuto = spec.kind === "integer-or-auto";
      if (allowsAuto && given === "auto") return given;
      const value = typeof given === "string" && /^-?\d+$/.test(given) ? Number(given) : given;
      if (
        typeof value === "number" && Number.isSafeInteger(value) && value >= spec.min && value <= spec.max
      ) return value;
      return reject(`a whole number from ${spec.min} to ${spec.max}${allowsAuto ? ', or "auto"' : ""}`);
    }
    case "duration": {
      const value = parseDurationOption(written(given));
      if (value !== undefined && value >= spec.min && value <= spec.max) return value;
      const bounds = `from ${formatDuration(spec.min)} to ${formatDuration(spec.max)}`;
      return reject(`a duration ${bounds} with a unit (ms, s, m, h, d), such as 30s or 24h`);
    }
    case "size": {
      const value = parseSize(written(given));
      if (value !== undefined && value >= spec.min && value <= spec.max) return value;
      const bounds = `from ${formatSize(spec.min)} to ${formatSize(spec.max)}`;
      const example = formatSize(Math.min(Math.max(256 * 1024 * 1024, spec.min), spec.max));
      return reject(
        `a size ${bounds}, in bytes or with a binary unit (KiB, MiB, GiB, TiB), such as ${example}`,
      );
    }
    case "list": {
      const parts = typeof given === "string" ? given.split(",") : given;
      if (!Array.isArray(parts) || parts.some((part) => typeof part !== "string")) {
        return reject("a list of strings");
      }
      return parts.flatMap((part: string) => part.split(",")).map((part) => part.trim()).filter((part) =>
        part !== ""
      );
    }
    case "texts": {
      const texts = typeof given === "string" ? [given] : given;
      const isUsable = Array.isArray(texts) && texts.every((text) => typeof text === "string" && text !== "");
      return isUsable ? texts : reject("a non-empty string, or a list of them");
    }
    case "text":
      if (typeof given !== "string" || given === "") return reject("a non-empty string");
      if (spec.choices === undefined) return given;
      return spec.choices.find((choice) => choice === given || spec.spellings?.[choice] === given) ??
        reject(`one of ${shownChoices(spec).join(", ")}`);
  }
}

/**
 * Converts a value to a string. A config file may contain the number 5 where a command line has the string
 * "5".
 */
function written(given: unknown): string {
  return typeof given === "string" || typeof given === "number" ? String(given) : "";
}

function describe(given: unknown): string {
  const text = JSON.stringify(given) ?? String(given);
  return text.length > 60 ? `${text.slice(0, 60)}…` : text;
}

/**
 * Resolves each option from the first source that sets it: flag, environment variable, config file, then
 * default.
 */
export function resolveOptions(
  specs: readonly OptionSpec[],
  { words = {}, flags, environment = {}, config = {} }: OptionSources,
): ReadonlyMap<string, ResolvedOption> {
  const resolved = new Map<string, ResolvedOption>();
  for (const spec of specs) {
    const alias = durationAlias(spec);
    const forms = alias === undefined ? [spec] : [spec, alias];
    const places = [
      ...forms.map((form) => [form, "flag", `--${form.name}`, words[form.name] ?? flags[form.name]] as const),
      ...forms.map((form) => {
        const variable = environmentName(form.name);
        // An empty variable counts as unset, as is conventional in shells and container files.
        return [form, "environment", variable, environment[variable] || undefined] as const;
      }),
      ...forms.map((form) => [form, "file", `"${form.name}" in the config file`, config[form.name]] as const),
      [spec, "default", `--${spec.name}`, "default" in spec ? spec.default : undefined] as const,
    ];
    const [place, next] = places.filter(([, , , given]) => given !== undefined);
    if (place === undefined) continue;
    const [form, source, origin, given] = place;
    if (next?.[1] === source) {
      throw new UsageError(`Cannot use ${origin} with ${next[2]}: specify only one of them`);
    }
    resolved.set(spec.name, { value: readOptionValue(form, given, origin), source, origin });
  }
  return resolved;
}

/**
 * For an option that takes milliseconds, returns the alias that takes a duration with a unit. For example,
 * `--timeout 30s` is equivalent to `--timeout-ms 30000`.
 */
export function durationAlias(spec: OptionSpec): OptionSpec | undefined {
  if (spec.kind !== "integer" || !spec.name.endsWith("-ms")) return undefined;
  const name = spec.name.slice(0, -"-ms".length);
  return { ...spec, kind: "duration", name, value: "DURATION", default: formatDuration(spec.default ?? 0) };
}

/** Returns an option's choices in their preferred spelling. */
export function shownChoices(spec: OptionSpec): readonly string[] {
  return spec.kind === "text" ? spec.choices?.map((choice) => spec.spellings?.[choice] ?? choice) ?? [] : [];
}
