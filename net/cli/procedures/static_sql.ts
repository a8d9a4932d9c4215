/** Finds the SQL statements that a module passes directly to `db.all`, `db.first` and `db.run`. */
import { originalPositionFor, TraceMap } from "@jridgewell/trace-mapping";
import { type AnyNode, parse } from "acorn";
import type { BundledModule } from "./bundle_module.ts";

export interface StaticStatement {
  /** The source file, relative to the module's directory. */
  readonly file: string;
  readonly line: number;
  /** The text before, between and after the interpolations of a `sql` template. */
  readonly parts: readonly string[];
}

interface ModuleSql {
  readonly statements: readonly StaticStatement[];
  /** Whether a procedure creates or alters tables, so that its statements may refer to later objects. */
  readonly changesSchema: boolean;
}

const METHODS: ReadonlySet<string> = new Set(["all", "first", "run"]);
/** Other objects have methods with the same names, so a plain string counts only if it resembles SQL. */
const RESEMBLES_SQL = [
  /^\s*(?:select\b[^]*\bfrom|(?:insert|replace)\b[^]*\binto|update\b[^]*\bset\b[^]*=|delete\s+from)(?!\w)/i,
  /^\s*[A-Z]{4,}\b[^]*\b(?:FROM|INTO|SET)\b/,
];
const CHANGES_SCHEMA = /\b(?:create|alter)\s+(?:\w+\s+)?(?:table|view|index)\b/i;

/** Statements in packages are omitted, because the source map covers only the author's files. */
export function findStaticSql({ code, map }: Pick<BundledModule, "code" | "map">): ModuleSql {
  const tags = new Set<string>();
  const given: AnyNode[] = [];
  for (const node of nodesOf(parse(code, { ecmaVersion: "latest", locations: true }))) {
    if (node.type === "VariableDeclarator" && node.id.type === "Identifier" && isSqlTag(node.init)) {
      tags.add(node.id.name);
    }
    if (node.type !== "CallExpression" || node.callee.type !== "MemberExpression") continue;
    const { callee: { property, computed }, arguments: [first] } = node;
    if (first && !computed && property.type === "Identifier" && METHODS.has(property.name)) given.push(first);
  }
  const trace = new TraceMap({ ...JSON.parse(map), names: [] });
  const statements = given.flatMap(branchesOf).flatMap((node) => {
    const parts = partsOf(node, tags);
    const { source, line } = originalPositionFor(trace, node.loc!.start);
    return parts === undefined || source === null ? [] : [{ file: source, line, parts }];
  });
  return {
    statements: statements.sort((a, b) => a.file.localeCompare(b.file) || a.line - b.line),
    changesSchema: given.some(({ start, end }) => CHANGES_SCHEMA.test(code.slice(start, end))),
  };
}

function* nodesOf(root: AnyNode): Generator<AnyNode> {
  for (const pending = [root]; pending.length > 0;) {
    const node = pending.pop()!;
    yield node;
    for (const child of Object.values(node).flat()) {
      if (typeof child?.type === "string") pending.push(child);
    }
  }
}

/** The bundle is minified, so the `sql` tag is recognized by the properties that its definition assigns. */
function isSqlTag(value: AnyNode | null | undefined): boolean {
  const members = value?.type === "CallExpression" ? value.arguments[1] : undefined;
  if (members?.type !== "ObjectExpression") return false;
  const names = members.properties.map((each) =>
    each.type === "Property" && each.key.type === "Identifier" ? each.key.name : ""
  );
  return ["identifier", "join", "raw", "empty"].every((name) => names.includes(name));
}

function branchesOf(node: AnyNode): AnyNode[] {
  return node.type === "ConditionalExpression"
    ? [node.consequent, node.alternate].flatMap(branchesOf)
    : [node];
}

function partsOf(node: AnyNode, tags: ReadonlySet<string>): string[] | undefined {
  if (node.type === "TaggedTemplateExpression") {
    const isSql = node.tag.type === "Identifier" && tags.has(node.tag.name);
    return isSql ? node.quasi.quasis.map(({ value }) => value.cooked ?? "") : undefined;
  }
  const text = node.type === "Literal"
    ? node.value
    : node.type === "TemplateLiteral" && node.expressions.length === 0 && node.quasis[0]!.value.cooked;
  return typeof text === "string" && RESEMBLES_SQL.some((shape) => shape.test(text)) ? [text] : undefined;
}
