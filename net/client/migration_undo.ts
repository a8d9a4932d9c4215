/** Detects statements that may undo an earlier statement of the same migration. */
import { foldCase, nameOf, tokensOf } from "../../core/sql_text/sql_tokens.ts";

const VERB = /^(?:create|drop|alter|insert|replace|update|delete|pragma)$/;
/** The words between a statement's verb and the name of the object that it changes. */
const BEFORE_NAME =
  /^(?:temp|temporary|unique|virtual|table|index|view|trigger|if|not|exists|or|replace|ignore|abort|fail|rollback|into|from|main|\.)$/;
/** For each verb, the earlier verbs that it can undo. `add` stands for ALTER TABLE … ADD. */
const UNDOES: Readonly<Record<string, readonly string[]>> = {
  create: ["drop"],
  drop: ["create", "alter", "add"],
  add: ["alter"],
  alter: ["alter", "add"],
  insert: ["delete", "update", "replace"],
  replace: ["delete", "update", "replace"],
  update: ["update", "replace"],
  delete: ["insert", "replace"],
  pragma: ["pragma"],
};

/** Whether a statement in `later` changes the same object as one in `earlier`, in a way that can reverse it. */
export function mayUndo(earlier: readonly string[], later: readonly string[]): boolean {
  const done = new Set(earlier.flatMap(changesOf).map(({ verb, name }) => `${verb} ${name}`));
  return later.flatMap(changesOf).some(({ verb, name }) =>
    UNDOES[verb]!.some((undone) => done.has(`${undone} ${name}`))
  );
}

function changesOf(sql: string): { readonly verb: string; readonly name: string | undefined }[] {
  const words = [...tokensOf(sql)].filter(({ depth }) => depth === 0).map((token) => foldCase(nameOf(token)));
  const start = words.findIndex((word) => VERB.test(word));
  const [name, ...rest] = words.slice(start + 1).filter((word) => !BEFORE_NAME.test(word));
  if (start < 0 || name === "foreign_keys") return [];
  const isReplace = words[start] === "insert" && (words[start + 2] === "replace" || rest.includes("update"));
  const verb = isReplace ? "replace" : rest[0] === "add" ? "add" : words[start]!;
  const names = rest[0] === "rename" && rest[1] === "to" ? [name, rest[2]] : [name];
  return names.map((each) => ({ verb, name: each }));
}
