/** Expands the grammar into statement trees, renders the trees as SQL, and lists their simplifications. */
import type { SeededRandom } from "../../support/seeded_random.ts";
import type { Parameter } from "../packet_client.ts";
import { EXPRESSIONS, PATTERNS, type Shape, STATEMENTS, UNIONS } from "./grammar.ts";
import { generateSession } from "./sessions.ts";
import { type Column, COLUMNS, kindOf, LITERALS, ODD_LITERALS, type Table } from "./tables.ts";

export interface Tree {
  /** The kind of value, "optional" for a part that can be dropped, or "clause". */
  readonly kind: string;
  readonly parts: readonly (string | Tree)[];
  /** Identifies the construct, so that failures with the same constructs can be grouped. */
  readonly feature?: string;
  /** If set, the value is sent as a parameter instead of the literal in `parts`. */
  readonly parameter?: Parameter;
}

export interface Statement extends Shape {
  readonly tree: Tree;
  /** The statements that change settings and start a transaction. */
  readonly before?: readonly string[];
  /** The statements that end the transaction. */
  readonly after?: readonly string[];
}

/** A statement and the database that it runs on. */
export interface Case {
  readonly tables: readonly Table[];
  readonly statement: Statement;
}

const SLOT = /(\[\[.*?\]\](?!\])|\{[^{}]*\})/;
/** Deeper expressions are rare in applications, and their failures take longer to shrink. */
const DEPTH_MAX = 3;

export class StatementGenerator {
  readonly #random: SeededRandom;
  readonly #target: Table;
  #isPrepared = false;

  /** @param target the table that generated statements write to */
  constructor(random: SeededRandom, target: Table) {
    this.#random = random;
    this.#target = target;
  }

  statement(): Statement {
    const groups = STATEMENTS.flatMap((group) => Array.from({ length: group[0] }, () => group));
    const [, shape, templates] = this.#random.pick(groups);
    this.#isPrepared = this.#random.chance(0.35);
    const template = this.#random.pick(templates);
    const tree = this.#expand("clause", template, "t", this.#random.integer(1, DEPTH_MAX));
    return {
      ...shape,
      ...generateSession(this.#random, render(tree)),
      tree: shape.hasFixedErrors && !shape.writes ? clause(...tree.parts) : tree,
    };
  }

  /** Returns an expression over `t` that has no parameters. */
  expression(kind: string): Tree {
    this.#isPrepared = false;
    return this.#expand(kind, this.#random.pick(EXPRESSIONS[kind]!), "t", this.#random.integer(0, 1));
  }

  /** Returns an INSERT that gives every column a valid value. */
  fill({ name, columns }: Table, id: number): Statement {
    const values = columns.map(({ name, type, edges }) => {
      if (name === "id") return String(id);
      if (!type.includes("NOT NULL") && this.#random.chance(0.15)) return "NULL";
      return this.#random.pick(
        this.#random.chance(name === "parent" ? 0.6 : 0.15) ? edges : LITERALS[kindOf(name)]!,
      );
    });
    const assignments = columns.slice(1).map(({ name }, at) =>
      optional(`, ${name} = ${values[at + 1]}`, name)
    );
    return {
      writes: true,
      hasFixedErrors: true,
      tree: clause(`INSERT INTO ${name} SET id = ${id}`, ...assignments),
    };
  }

  /** @param scope the table aliases in scope, one letter each */
  #expand(kind: string, template: string, scope: string, depth: number): Tree {
    let feature = "";
    const parts = template.split(SLOT).map((part, at) => {
      const isSlot = at % 2 === 1;
      if (isSlot && !/^\{.*\|/.test(part)) {
        feature += part.startsWith("{") ? "_" : "";
        if (part.startsWith("{")) return this.#slot(part.slice(1, -1), scope, depth);
        return this.#random.chance(0.5) ? this.#expand("optional", part.slice(2, -2), scope, depth) : "";
      }
      const text = isSlot ? this.#random.pick(part.slice(1, -1).split("|")) : part;
      // A function name identifies the construct. The choice of an operator or a constant does not.
      feature += !isSlot || /^[A-Z_]+$/.test(text) ? text : "_";
      return text;
    });
    return { kind, parts, feature };
  }

  #slot(slot: string, outerScope: string, depth: number): Tree {
    const random = this.#random;
    const [, scope = outerScope, form, symbol] = /^(?:(\w+)\.)?([@#?]?)(\w+)$/.exec(slot)!;
    if (symbol === "set") return this.#assignment(depth);
    if (symbol === "row") return this.#row();
    const kind = random.pick(UNIONS[symbol!] ?? [symbol!]);
    if (form === "#" || form === "?") return this.#literal(kind, form === "?");
    if (form === "@" || (kind in COLUMNS && (depth <= 0 || random.chance(0.25)))) {
      if (form === "" && random.chance(0.3)) return this.#literal(kind, false);
      const name = random.pick(COLUMNS[kind]!);
      const prefix = scope === "t" && random.chance(0.7) ? "" : `${random.pick([...scope])}.`;
      return { kind, parts: [prefix + name], feature: `${kind} column` };
    }
    const template = depth < 0 && kind === "bool" ? "{@int} > {?int}" : random.pick(EXPRESSIONS[kind]!);
    const tree = this.#expand(kind, template, scope, depth - 1);
    // Some operators stay unparenthesized in order to test precedence.
    const isOperator = !/^(?:CASE |\(SELECT |[\w{|}]+\(.*\)$|\{[^ ]*$)/.test(template);
    return isOperator && random.chance(0.7) ? { ...tree, parts: ["(", ...tree.parts, ")"] } : tree;
  }

  #literal(kind: string, isInput: boolean): Tree {
    const random = this.#random;
    const pool = kind === "pattern" ? PATTERNS : (random.chance(0.1) ? ODD_LITERALS : LITERALS)[kind]!;
    let text = random.chance(0.03) ? "NULL" : random.pick(pool);
    const isNumber = /^-?[\d.]+(?:e-?\d+)?$/.test(text);
    const isQuoted = isNumber && isInput && random.chance(0.35);
    if (isQuoted) text = `'${kind === "dbl" ? Number(text) : text}'`;
    const tree = { kind, parts: [text], feature: isQuoted ? "number as string" : `${kind} literal` };
    if (!isInput || !this.#isPrepared || /^0?x/.test(text)) return tree;
    if (text.startsWith("'")) return { ...tree, parameter: text.slice(1, -1).replace(/(['\\])\1/g, "$1") };
    return {
      ...tree,
      parameter: text === "NULL" ? null : /^-?\d+$/.test(text) ? BigInt(text) : Number(text),
    };
  }

  #column(): Column {
    return this.#random.pick(this.#target.columns.slice(1));
  }

  #assignment(depth: number): Tree {
    const { name } = this.#column();
    const kind = kindOf(name);
    const others = { int: "{num}", dec: "{num}", text: "{scalar}", date: "{datetime}", bin: "{text}" }[kind];
    const step = kind === "int" || kind === "dec" ? [`${name} {+|-} {?${kind}}`] : [];
    const value = this.#random.pick([`{?${kind}}`, `{${kind}}`, others ?? `{${kind}}`, ...step]);
    return this.#expand("clause", `${name} = ${value}`, "t", depth - 1);
  }

  #row(): Tree {
    const names = [...new Set(Array.from({ length: this.#random.integer(1, 3) }, () => this.#column().name))];
    const values = names.map((name) => `{?${kindOf(name)}}`).join(", ");
    const tuple = (): string => `(${this.#random.integer(1, 12)}, ${values})`;
    const { parts } = this.#expand(
      "clause",
      `(id, ${names.join(", ")}) VALUES ${tuple()}[[, ${tuple()}]]`,
      "t",
      0,
    );
    return clause(
      ...parts.map((part) => typeof part === "string" ? part : { ...part, feature: `${part.kind} value` }),
    );
  }
}

export const clause = (...parts: (string | Tree)[]): Tree => ({ kind: "clause", parts });
const optional = (text: string, feature: string): Tree => ({ kind: "optional", parts: [text], feature });

/** Returns the SQL text, and appends the values of its placeholders to `parameters`. */
export function render(tree: Tree, parameters: Parameter[] = []): string {
  if (tree.parameter === undefined) {
    return tree.parts.map((part) => typeof part === "string" ? part : render(part, parameters)).join("");
  }
  parameters.push(tree.parameter);
  return "?";
}

/** Returns a script with the statement, its parameters and the statements around it. */
export function textOf({ tree, before = [], after = [] }: Statement): string {
  const parameters: Parameter[] = [];
  const sql = `${[...before, render(tree, parameters), ...after].join("; ")};`;
  return parameters.length === 0
    ? sql
    : `${sql} -- parameters: ${parameters.map((value) => Deno.inspect(value)).join(", ")}`;
}

function descendants(tree: Tree): Tree[] {
  return tree.parts.flatMap((part) => typeof part === "string" ? [] : [part, ...descendants(part)]);
}

export function featuresOf({ statement: { tree, before = [] }, tables }: Case): string[] {
  return [tree, ...descendants(tree)].flatMap(({ feature, parameter }) => [
    ...(feature === undefined ? [] : [feature]),
    ...(parameter === undefined ? [] : ["parameter"]),
  ]).concat(before, tables.flatMap(({ triggers = [] }) => triggers));
}

/** Yields statements that are one step simpler, starting with the largest simplifications. */
export function* simplifications(statement: Statement): Iterable<Statement> {
  const { before = [] } = statement;
  if (statement.after?.length) {
    yield { ...statement, before: before.filter((sql) => !/BEGIN|commit/i.test(sql)), after: [] };
  }
  for (const [at, sql] of before.entries()) {
    if (sql.startsWith("SET")) yield { ...statement, before: before.toSpliced(at, 1) };
  }
  const length = render(statement.tree).length;
  const alone = descendants(statement.tree)
    .filter(({ kind }) => kind in COLUMNS || kind === "bool")
    .map((tree) => clause("SELECT ", tree, " FROM t"))
    .filter((tree) => render(tree).length < length)
    .sort((a, b) => render(a).length - render(b).length);
  for (const tree of alone) yield { hasFixedErrors: true, before, tree };
  for (const tree of simpler(statement.tree)) yield { ...statement, tree };
}

function* simpler(tree: Tree): Iterable<Tree> {
  const { parameter, ...literal } = tree;
  if (parameter !== undefined) yield literal;
  if (tree.kind === "optional") yield clause();
  if (tree.kind in COLUMNS || tree.kind === "bool") {
    yield* descendants(tree).filter(({ kind }) => kind === tree.kind);
    const [column] = COLUMNS[tree.kind] ?? [];
    const leaf = {
      kind: tree.kind,
      parts: [column ?? "TRUE"],
      ...(column ? { feature: `${tree.kind} column` } : {}),
    };
    if (descendants(tree).length > 0) yield leaf;
  }
  for (const [at, part] of tree.parts.entries()) {
    if (typeof part === "string") continue;
    for (const replacement of simpler(part)) yield { ...tree, parts: tree.parts.with(at, replacement) };
  }
}
