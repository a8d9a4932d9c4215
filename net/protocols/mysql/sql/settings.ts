/** `SET`: what clients set, and `@@name`: what they ask for. */
import { MysqlFailure, syntaxFailure } from "../failure.ts";
import { DEFAULTS, isKnown } from "./system_variables.ts";
import { splitList } from "./top_level.ts";

export interface Setting {
  /** In small letters; `names` for SET NAMES, `transactions` for SET SESSION TRANSACTION, `transaction` for the next one. */
  readonly name: string;
  readonly value: string;
}

const ASSIGNMENT = /^(?:(?:session|global|local|persist)\s+)?`?(\w+)`?\s*=\s*([^]*)$/i;
const TRANSACTION = /^((?:session|global|local)\s+)?transaction\s+([^]*)$/i;
const NAMES = /^(?:names|character\s+set|charset)\s+([^]*)$/i;
const QUOTED = /^'((?:[^']|'')*)'$/;

/** The settings of a SET, as SQLite reads its quotes. */
export function settingsOf(text: string): readonly Setting[] {
  return splitList(text.replace(/^set\s+/i, "")).map((part) => {
    const [, scope, level] = TRANSACTION.exec(part) ?? [];
    if (level !== undefined) {
      return { name: scope === undefined ? "transaction" : "transactions", value: level.toUpperCase() };
    }
    const [, charset] = NAMES.exec(part) ?? [];
    if (charset !== undefined) return { name: "names", value: charset };
    const [, name, value] = ASSIGNMENT.exec(part) ?? [];
    if (name === undefined || value === undefined) throw syntaxFailure(`Cannot read the setting ${part}`);
    const unquoted = QUOTED.exec(value)?.[1]?.replaceAll("''", "'");
    return { name: name.toLowerCase(), value: unquoted ?? value };
  });
}

/** What a client sets may be repeated to it, but not kept at any length. */
const VALUE_LENGTH_MAX = 1_024;

/** Variables of one connection: what MySQL's clients ask for, and what they have set. */
export class Variables {
  readonly #own = new Map<string, string | number>();

  get(name: string): string | number | undefined {
    return this.#own.get(name) ?? (Object.hasOwn(DEFAULTS, name) ? DEFAULTS[name] : undefined);
  }

  /** Those of parts that this server has not got are accepted and forgotten. @throws MysqlFailure for others that are unknown */
  set(name: string, value: string): void {
    // Scripts put back what they could not read before.
    if (!isKnown(name) && value.toUpperCase() !== "DEFAULT") {
      throw new MysqlFailure(1193, "HY000", `Unknown system variable '${name}'`);
    }
    const initial = Object.hasOwn(DEFAULTS, name) ? DEFAULTS[name] : undefined;
    // So are expressions, such as one that adds a word to `sql_mode`.
    if (initial === undefined || value.length > VALUE_LENGTH_MAX || value.startsWith("(")) return;
    if (value.toUpperCase() === "DEFAULT") this.#own.delete(name);
    else this.#own.set(name, typeof initial === "number" ? numberOf(value) ?? initial : value);
  }

  get entries(): readonly (readonly [name: string, value: string | number])[] {
    return Object.keys(DEFAULTS).map((name) => [name, this.get(name)!]);
  }
}

/** Of what clients write for a number or a switch. */
function numberOf(value: string): number | undefined {
  if (/^(?:on|true)$/i.test(value)) return 1;
  if (/^(?:off|false)$/i.test(value)) return 0;
  return Number.isSafeInteger(Number(value)) ? Number(value) : undefined;
}
