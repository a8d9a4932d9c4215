/** Handles system variables, which clients write with `SET` and read as `@@name`. */
import { MysqlFailure, syntaxFailure } from "../failure.ts";
import { DEFAULTS, isKnown } from "./system_variables.ts";
import { splitList } from "./top_level.ts";

export interface Setting {
  /**
   * The lowercase name. It is `names` for SET NAMES, `transactions` for SET SESSION TRANSACTION, and
   * `transaction` for SET TRANSACTION.
   */
  readonly name: string;
  readonly value: string;
}

const ASSIGNMENT = /^(?:(?:session|global|local|persist)\s+)?`?(\w+)`?\s*=\s*([^]*)$/i;
const TRANSACTION = /^((?:session|global|local)\s+)?transaction\s+([^]*)$/i;
const NAMES = /^(?:names|character\s+set|charset)\s+([^]*)$/i;
const QUOTED = /^'((?:[^']|'')*)'$/;

/** Parses the assignments of a SET statement that uses SQLite quoting. */
export function settingsOf(text: string): readonly Setting[] {
  return splitList(text.replace(/^set\s+/i, "")).map((part) => {
    const [, scope, level] = TRANSACTION.exec(part) ?? [];
    if (level !== undefined) {
      return { name: scope === undefined ? "transaction" : "transactions", value: level.toUpperCase() };
    }
    const [, charset] = NAMES.exec(part) ?? [];
    if (charset !== undefined) return { name: "names", value: charset };
    const [, name, value] = ASSIGNMENT.exec(part) ?? [];
    if (name === undefined || value === undefined) throw syntaxFailure(`Cannot parse the setting ${part}`);
    const unquoted = QUOTED.exec(value)?.[1]?.replaceAll("''", "'");
    return { name: name.toLowerCase(), value: unquoted ?? value };
  });
}

/** Longer values are not stored, which bounds a connection's memory use. */
const VALUE_LENGTH_MAX = 1_024;

/** The system variables of one connection: the defaults and the client's overrides. */
export class Variables {
  readonly #own = new Map<string, string | number>();

  get(name: string): string | number | undefined {
    return this.#own.get(name) ?? (Object.hasOwn(DEFAULTS, name) ? DEFAULTS[name] : undefined);
  }

  /**
   * Sets a variable. Variables for features that this server lacks are accepted and ignored.
   * @throws MysqlFailure for an unknown variable
   */
  set(name: string, value: string): void {
    // Accept DEFAULT even for an unknown variable, because scripts try to restore variables whose values they
    // could not read earlier.
    if (!isKnown(name) && value.toUpperCase() !== "DEFAULT") {
      throw new MysqlFailure(1193, "HY000", `Unknown system variable '${name}'`);
    }
    const initial = Object.hasOwn(DEFAULTS, name) ? DEFAULTS[name] : undefined;
    // Ignore unsupported variables, oversized values and expressions, such as an expression that appends to
    // `sql_mode`.
    if (initial === undefined || value.length > VALUE_LENGTH_MAX || value.startsWith("(")) return;
    if (value.toUpperCase() === "DEFAULT") this.#own.delete(name);
    else this.#own.set(name, typeof initial === "number" ? numberOf(value) ?? initial : value);
  }

  get entries(): readonly (readonly [name: string, value: string | number])[] {
    return Object.keys(DEFAULTS).map((name) => [name, this.get(name)!]);
  }
}

/** Parses an integer or a boolean keyword such as ON. */
function numberOf(value: string): number | undefined {
  if (/^(?:on|true)$/i.test(value)) return 1;
  if (/^(?:off|false)$/i.test(value)) return 0;
  return Number.isSafeInteger(Number(value)) ? Number(value) : undefined;
}
