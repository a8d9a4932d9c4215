/**
 * Finds the edits that each remove one guard from a source file. All of a file's edits are compiled in together,
 * each behind a switch, so that one process can try them all without loading the source again.
 */
import { type AnyNode, type Expression, parse } from "acorn";
import { stripTypeScriptTypes } from "node:module";
import { editedSource, type SourceEdit } from "../support/source_edit.ts";
import type { LineRange } from "./changed_lines.ts";

export interface Edit {
  readonly file: string;
  readonly line: number;
  readonly lastLine: number;
  readonly description: string;
  /** The range that `wrap` surrounds. */
  readonly start: number;
  readonly end: number;
  /** Returns the text before and after the range. It calls the switches that `switches.ts` defines. */
  readonly wrap: (id: number) => readonly [string, string];
}

type Found = Omit<Edit, "file" | "line" | "lastLine">;

const EXITS = /^(Throw|Return|Continue|Break)Statement$/;
const CHECK =
  /^(await )?[\w.#?]*\b(require|check|confirm|verify|ensure|reject|refuse|throwIf|sync|resize|truncate)\w*\(/;
/** Stripping cannot handle these modifiers in the parameters of a constructor. */
const PARAMETER_PROPERTY = /\b((private|protected|public|readonly) )+(?=\w+\??( =|:))/g;
/** No test can fail without an assertion, and these other statements change no result. */
const NO_RESULT = /^(assert\w*|super|[\w.#?]*\.(event|count|observe|gauge))\(/;

/**
 * Returns the edits that force a condition or a verdict, empty a part of a list, or remove a check or a step of an error
 * handler. Optionally, it also returns those that remove any other statement.
 */
export function guardEdits(file: string, source: string, withStatements: boolean): Edit[] {
  const text = (node: AnyNode): string => source.slice(node.start, node.end).replace(/\s+/g, " ");
  const force = (value: boolean) => (node: AnyNode): Found => ({
    description: `${text(node)} is always ${value}`,
    start: node.start,
    end: node.end,
    wrap: (id) => [` forcedValue(${id}, ${value}, `, ")"],
  });
  const remove = (node: AnyNode): Found => ({
    description: `${text(node)} is removed`,
    start: node.start,
    end: node.end,
    wrap: (id) => [`{ if (!isEdited(${id})) `, " }"],
  });
  const empty = (node: AnyNode): Found => ({
    description: `...${text(node)} adds nothing`,
    start: node.start,
    end: node.end,
    wrap: (id) => [`(isEdited(${id}) ? [] : `, ")"],
  });
  const nodes = [...nodesOf(parseSource(source), withStatements)];
  // Ordinary tests rarely reach the handling of an error.
  const handlers = new Set(
    nodes.flatMap((node) => node.type === "CatchClause" ? [...nodesOf(node, false)] : []),
  );
  const editsOf = (node: AnyNode): Found[] => {
    if (node.type === "IfStatement" && exits(node.consequent)) {
      return operands(node.test, "||").map(force(false));
    }
    if (node.type === "IfStatement" || node.type === "ConditionalExpression") {
      return [true, false].map((value) => force(value)(node.test));
    }
    if (node.type === "ArrayExpression" && node.elements.length > 1) {
      return node.elements.flatMap((each) => each?.type === "SpreadElement" ? [empty(each.argument)] : []);
    }
    if (node.type === "ExpressionStatement") {
      const isWanted = withStatements || handlers.has(node)
        ? !NO_RESULT.test(text(node))
        : CHECK.test(text(node));
      return isWanted ? [remove(node)] : [];
    }
    const value = computedValue(node);
    if (node.type === "ReturnStatement" && value?.type === "Literal" && typeof value.value === "boolean") {
      return [force(!value.value)(value)];
    }
    if (value?.type !== "LogicalExpression" || value.operator === "??") return [];
    return operands(value, value.operator).map(force(value.operator === "&&"));
  };
  // Code outside functions has already run when an edit becomes active.
  const scopes = nodes.filter(({ type }) => type.includes("Function") || type === "ClassBody");
  const runsLater = (edit: Found): boolean =>
    scopes.some(({ start, end }) => start <= edit.start && edit.end <= end);
  return nodes.flatMap(editsOf).filter(runsLater).map(located(file, source));
}

/** Whether one of the edit's lines is in one of the ranges. */
export function isWithin({ line, lastLine }: Edit, ranges: readonly LineRange[]): boolean {
  return ranges.some(({ first, last }) => first <= lastLine && line <= last);
}

/** Converts a replaced passage to an edit. The passage must be inside the body of a function. */
export function plantedEdit(source: string, edit: SourceEdit): Edit {
  const edited = editedSource(source, edit);
  const at = source.indexOf(edit.find);
  const body = [...nodesOf(parseSource(source), false)]
    .flatMap((node) => node.type.includes("Function") && "body" in node ? [node.body as AnyNode] : [])
    .findLast(({ start, end }) => start <= at && at + edit.find.length <= end);
  if (body === undefined) {
    throw new Error(`Cannot plant a bug in ${edit.file}: no function has "${edit.find}"`);
  }
  const variant = edited.slice(body.start, body.end + edited.length - source.length);
  const wrap: Edit["wrap"] = body.type === "BlockStatement"
    ? (id) => [`{ if (isEdited(${id})) ${variant} else `, " }"]
    : (id) => [`(isEdited(${id}) ? (${variant}) : `, ")"];
  const description = `${edit.find} becomes ${edit.replace || "nothing"}`.replace(/\s+/g, " ");
  return { ...located(edit.file, source)({ description, start: at, end: at, wrap }), ...rangeOf(body) };
}

/** Returns the file as JavaScript, with a switch for each of its edits. An edit's ID is its position in `all`. */
export function withSwitches(file: string, source: string, all: readonly Edit[]): string {
  const insertions = all.flatMap((edit, id) => {
    if (edit.file !== file) return [];
    const [before, after] = edit.wrap(id);
    // At one position, inner edits close first, and outer edits open first.
    const depth = edit.end - edit.start + id / all.length;
    return [
      { at: edit.start, order: source.length - depth + 1, text: before },
      { at: edit.end, order: depth - source.length - 1, text: after },
    ];
  }).sort((a, b) => a.at - b.at || a.order - b.order);
  const parts = insertions.map(({ at, text }, i) => source.slice(insertions[i - 1]?.at ?? 0, at) + text);
  // Deno supports this mode, which handles parameter properties, although its types do not list it.
  const mode = "transform" as "strip";
  return stripTypeScriptTypes(parts.join("") + source.slice(insertions.at(-1)?.at ?? 0), { mode });
}

/** Stripping replaces types with spaces, so the positions match the TypeScript source. */
function parseSource(source: string): AnyNode {
  const blank = (modifiers: string): string => " ".repeat(modifiers.length);
  return parse(stripTypeScriptTypes(source.replace(PARAMETER_PROPERTY, blank)), {
    ecmaVersion: "latest",
    sourceType: "module",
    preserveParens: true,
  });
}

function* nodesOf(node: AnyNode, skipsConstructors: boolean): Generator<AnyNode> {
  if (skipsConstructors && node.type === "MethodDefinition" && node.kind === "constructor") return;
  yield node;
  for (const child of Object.values(node).flat()) {
    if (typeof child?.type === "string") yield* nodesOf(child, skipsConstructors);
  }
}

function exits(node: AnyNode): boolean {
  const last = node.type === "BlockStatement" ? node.body.at(-1) : node;
  return EXITS.test(last?.type ?? "");
}

function computedValue(node: AnyNode): AnyNode | null | undefined {
  if (node.type === "ReturnStatement") return node.argument;
  if (node.type === "VariableDeclarator") return node.init;
  return node.type === "ArrowFunctionExpression" ? node.body : undefined;
}

function operands(node: Expression, operator: string): Expression[] {
  if (node.type !== "LogicalExpression" || node.operator !== operator) return [node];
  return [...operands(node.left, operator), ...operands(node.right, operator)];
}

function rangeOf({ start, end }: AnyNode): { start: number; end: number } {
  return { start, end };
}

function located(file: string, source: string): (found: Found) => Edit {
  const lineAt = (offset: number): number => source.slice(0, offset).split("\n").length;
  return (found) => ({ ...found, file, line: lineAt(found.start), lastLine: lineAt(found.end) });
}
