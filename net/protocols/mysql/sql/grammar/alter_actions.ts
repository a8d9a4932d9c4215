/** Parses ALTER TABLE into a list of actions. */
import { syntaxFailure, unsupported } from "../../failure.ts";
import { definitionsOf, isNext } from "./clauses.ts";
import { type ColumnDefinition, columnOf } from "./column_definition.ts";
import { type KeyDefinition, keyOf } from "./key_definition.ts";
import { requireIndexOptions, shapeOf, SIMPLE_ACTION } from "./statement_shapes.ts";
import type { Token } from "./statement.ts";
import { nameToken, type TableName, tableNameAt } from "./tables.ts";
import { type TableOption, tableOptionsOf } from "./table_definition.ts";

type Tokens = readonly Token[];

export type AlterAction =
  /** `isConditional` is true for IF NOT EXISTS or IF EXISTS. */
  | { readonly kind: "add column"; readonly column: ColumnDefinition; readonly isConditional: boolean }
  | { readonly kind: "add key"; readonly key: KeyDefinition; readonly isConditional: boolean }
  /** MODIFY or CHANGE. `name` is the column's old name. */
  | { readonly kind: "change column"; readonly name: Token; readonly column: ColumnDefinition }
  | { readonly kind: "drop column"; readonly name: Token; readonly isConditional: boolean }
  | { readonly kind: "drop key"; readonly name: Token; readonly isConditional: boolean }
  /** Converts all text columns. `collation` may name a character set, which implies a collation. */
  | { readonly kind: "convert"; readonly collation: string }
  | { readonly kind: "drop primary key" }
  /** `type` is FOREIGN, CHECK or CONSTRAINT. CONSTRAINT matches any kind of constraint. */
  | { readonly kind: "drop constraint"; readonly type: string; readonly name: Token }
  /** If the value is undefined, the default is dropped. */
  | { readonly kind: "set default"; readonly name: Token; readonly value: Tokens | undefined }
  | { readonly kind: "rename column" | "rename key"; readonly name: Token; readonly to: Token }
  | { readonly kind: "rename table"; readonly to: TableName }
  | { readonly kind: "set options"; readonly options: readonly TableOption[] }
  /** An action that affects how MySQL operates but not what it stores. */
  | { readonly kind: "nothing" };

interface AlterTable {
  readonly name: TableName;
  readonly actions: readonly AlterAction[];
}

const NEEDLESS = /^(?:ALGORITHM|LOCK|FORCE|DISABLE|ENABLE|ORDER|WITH|WITHOUT|VALIDATION)$/;
const NOTHING: AlterAction = { kind: "nothing" };

/** @param tokens the tokens of the whole statement */
export function alterTableOf(tokens: Tokens): AlterTable {
  const table = tokens.findIndex(({ word }) => word === "TABLE");
  const name = tableNameAt(tokens, isNext(tokens, table + 1, "IF", "EXISTS") ? table + 3 : table + 1);
  const actions = definitionsOf(tokens.slice(name.end)).flatMap((part) => actionsOf(part));
  if (actions.length === 0) throw syntaxFailure("ALTER TABLE needs at least one action");
  return { name, actions };
}

function actionsOf(all: Tokens): readonly AlterAction[] {
  const condition = all.findIndex((_, at) =>
    isNext(all, at, "IF", "EXISTS") || isNext(all, at, "IF", "NOT", "EXISTS")
  );
  const isConditional = condition >= 0;
  const conditionEnd = all.findIndex(({ word }, at) => at > condition && word === "EXISTS") + 1;
  const part = isConditional ? [...all.slice(0, condition), ...all.slice(conditionEnd)] : all;
  const [first, second] = part;
  if (first === undefined) throw syntaxFailure("ALTER TABLE is missing an action between commas");
  const word = second?.word ?? "";
  const isSimple = NEEDLESS.test(first.word) || /^(?:DROP|RENAME|ALTER)$/.test(first.word);
  if (isSimple && !SIMPLE_ACTION.test(shapeOf(part))) {
    throw syntaxFailure(`Cannot parse ${first.word} in ALTER TABLE; check for a missing comma or semicolon`);
  }
  switch (first.word) {
    case "ADD":
      return add(part.slice(1), isConditional);
    case "MODIFY": {
      const column = columnOf(behind(part, "COLUMN"));
      return [{ kind: "change column", name: column.name, column }];
    }
    case "CHANGE": {
      const [name, ...definition] = behind(part, "COLUMN");
      return [{ kind: "change column", name: needed(name, "CHANGE"), column: columnOf(definition) }];
    }
    case "DROP":
      return [drop(part, isConditional)];
    case "ALTER":
      return [alterColumn(part)];
    case "RENAME":
      return [rename(part, word)];
    case "CONVERT": {
      const { options } = tableOptionsOf(part.slice(2));
      return [{ kind: "convert", collation: options.at(-1)?.value.text ?? "" }];
    }
  }
  if (NEEDLESS.test(first.word)) return [NOTHING];
  return [{ kind: "set options", options: tableOptionsOf(part).options }];
}

/** Returns the tokens after the first keyword, skipping any of the optional `words`. */
function behind(part: Tokens, ...words: readonly string[]): Tokens {
  let at = 1;
  for (const word of words) if (part[at]?.word === word) at += 1;
  return part.slice(at);
}

function needed(name: Token | undefined, action: string): Token {
  if (name === undefined) throw syntaxFailure(`${action} in ALTER TABLE needs a name`);
  return nameToken(name);
}

/** Parses `ADD a INT`, `ADD (a INT, b INT)` or `ADD UNIQUE (a)`. */
function add(part: Tokens, isConditional: boolean): readonly AlterAction[] {
  const isColumn = part[0]?.word === "COLUMN";
  const own = behind([part[0]!, ...part], "COLUMN");
  if (own[0]?.kind === "group") {
    return definitionsOf(own[0].inner).flatMap((each) => add(each, isConditional));
  }
  const key = isColumn ? undefined : keyOf(own);
  if (key?.options !== undefined && key.kind !== "FOREIGN") requireIndexOptions(key.options);
  if (key !== undefined) return [{ kind: "add key", key, isConditional }];
  return [{ kind: "add column", column: columnOf(own), isConditional }];
}

function drop(part: Tokens, isConditional: boolean): AlterAction {
  const [, second, third] = part;
  switch (second?.word) {
    case "INDEX":
    case "KEY":
      return { kind: "drop key", name: needed(behind(part, second.word)[0], "DROP KEY"), isConditional };
    case "PRIMARY":
      return { kind: "drop primary key" };
    case "FOREIGN":
      return {
        kind: "drop constraint",
        type: "FOREIGN",
        name: needed(behind(part, "FOREIGN", "KEY")[0], "DROP FOREIGN KEY"),
      };
    case "CHECK":
    case "CONSTRAINT":
      if (third !== undefined) {
        return {
          kind: "drop constraint",
          type: second.word,
          name: needed(behind(part, second.word)[0], "DROP"),
        };
      }
  }
  return { kind: "drop column", name: needed(behind(part, "COLUMN")[0], "DROP"), isConditional };
}

/** Parses `ALTER a SET DEFAULT 1`, `ALTER a DROP DEFAULT` or `ALTER INDEX i INVISIBLE`. */
function alterColumn(part: Tokens): AlterAction {
  const [name, action, ...rest] = behind(part, "COLUMN");
  if (isNext(rest, 0, "NOT", "ENFORCED")) {
    throw unsupported("NOT ENFORCED (drop the constraint instead)");
  }
  if (name?.word === "INDEX" || name?.word === "CHECK" || name?.word === "CONSTRAINT") return NOTHING;
  const isSet = action?.word === "SET" && rest[0]?.word === "DEFAULT" && rest.length > 1;
  if (!isSet && action?.word !== "DROP") {
    throw syntaxFailure(`ALTER COLUMN needs SET DEFAULT or DROP DEFAULT: found ${action?.text ?? "nothing"}`);
  }
  return { kind: "set default", name: needed(name, "ALTER"), value: isSet ? rest.slice(1) : undefined };
}

function rename(part: Tokens, word: string): AlterAction {
  const isColumn = word === "COLUMN";
  const isKey = word === "INDEX" || word === "KEY";
  if (isColumn || isKey || part[2]?.word === "TO") {
    const [name, , to] = isColumn || isKey ? part.slice(2) : part.slice(1);
    return {
      kind: isKey ? "rename key" : "rename column",
      name: needed(name, "RENAME"),
      to: needed(to, "RENAME"),
    };
  }
  return { kind: "rename table", to: tableNameAt(part, word === "TO" || word === "AS" ? 2 : 1) };
}
