/**
 * Lets conditions use functional keys. A key is defined in portable SQL, which differs from the exact
 * translation of the same expression in a query. A condition on such an expression therefore gets a second
 * test that uses the key's SQL. The index finds candidate rows through that test, and the exact condition
 * then filters them.
 */
import { MysqlFailure } from "../../failure.ts";
import { BOOLEAN, DOUBLE, isNumeric, isTemporal, scaleOf, type TextType } from "../../values/types.ts";
import { type KeyExpression, normalForm, withColumns } from "../definition/key_expressions.ts";
import type { Expression } from "../grammar/expression_tree.ts";
import { inBackticks, keyOf, toBinary } from "../literals.ts";
import { schemaOf } from "../table_facts.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { foldedRange, ignoresAccents } from "./comparisons.ts";
import { asCondition, compile, operation } from "./compiler.ts";
import { asSqliteNumber, asString, convert, textTypeOf } from "./conversions.ts";
import { infix, isGiven, isGivenUnicode, Level, operand, type Value } from "./value.ts";
import { hasUnicode, spellings } from "./spellings.ts";

interface Key extends KeyExpression {
  /** The key's SQL with the column names that the query uses. */
  readonly inQuery: string;
  /** The quoted name of the key's table. */
  readonly table: string;
}

/** Maps each operator that can use an index to its equivalent with swapped operands. */
const SWAPPED: Readonly<Record<string, string>> = { "=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<=" };
/** Expressions with more nodes than this are not matched against keys. This limit bounds the matching time. */
const NODES_MAX = 32;
/** Every SQLite build accepts a call with this many arguments. */
const ARGUMENTS_MAX = 100;
/** SQL that must not be evaluated twice. */
const VOLATILE = /rand|sleep/;

/** Translates a condition of WHERE or ON, where NULL and false have the same effect. */
export function indexedCondition(writer: SqlWriter, node: Expression): Value {
  let hasKeys = false;
  for (let scope: typeof writer.scope | undefined = writer.scope; scope !== undefined; scope = scope.outer) {
    hasKeys ||= scope.sources.some(({ columns }) => columns?.values().next().value?.column?.tableKeys?.[0]);
  }
  if (!hasKeys || writer.isDefinition || node.kind !== "operator") {
    return asCondition(writer, compile(writer, node));
  }
  const { name, operands } = node;
  if (name === "AND" || name === "OR") {
    const level = name === "AND" ? Level.and : Level.or;
    const sql = operands.map((each) => operand(indexedCondition(writer, each), level)).join(` ${name} `);
    return { sql, type: BOOLEAN, level };
  }
  const swapped = SWAPPED[name];
  if (swapped === undefined && !/^(?:IN|BETWEEN|IS NULL)$/.test(name)) {
    return asCondition(writer, compile(writer, node));
  }
  const values = operands.map((each) => compile(writer, each));
  return [
    keyTest(writer, name, operands, values),
    swapped && keyTest(writer, swapped, operands.toReversed(), values.toReversed()),
  ].reduce(
    (all: Value, sql) =>
      sql ? infix(BOOLEAN, { sql: `(${sql})`, type: BOOLEAN }, "AND", all, Level.and) : all,
    operation(writer, name, values),
  );
}

/** Returns a test on a key that is true for every row that meets the condition. */
function keyTest(
  writer: SqlWriter,
  sign: string,
  [node, ...rest]: readonly Expression[],
  [subject, ...others]: readonly Value[],
): string | undefined {
  const key = matchingKey(writer, node!);
  if (key === undefined) return undefined;
  const { type } = subject!;
  const own = `(${key.inQuery})${key.ignoresCase ? " COLLATE NOCASE" : ""}`;
  if (sign === "IS NULL") return `${own} IS NULL`;
  if (others.length === 0 || others.some(({ sql }) => VOLATILE.test(sql))) return undefined;
  if (isTemporal(type)) {
    if (type.kind === "time" || type.scale > 0) return undefined;
    const compared = { ...type, isCompared: true };
    return test(own, sign, others.map((each) => operand(convert(writer, each, compared))));
  }
  if (isNumeric(type) || others.every((each) => isNumeric(each.type))) {
    const numbers = others.map((each) => operand(comparedNumber(writer, each)));
    const isRounded = isNumeric(type) && /\b(?:floor|ceil|round) \(/.test(key.normal) &&
      !key.normal.includes("typeof");
    if (type.kind === "decimal" || isRounded) return nearTest(own, sign, numbers, 2 * 10 ** -scaleOf(type));
    // A key on a JSON value holds both numbers and strings, and MySQL converts the strings to numbers.
    const isExact = type.kind === "json" && sign === "=" && !/- > '/.test(key.normal);
    return test(own, sign, numbers) +
      (isNumeric(type) || isExact ? "" : ` OR ${own} >= ''${jsonKeywords(key, own)}`);
  }
  if (type.kind !== "text" && type.kind !== "json") return undefined;
  if (others.some((each) => each.type.kind !== "text")) return undefined;
  // Arrays and objects are greater than every string, but a key holds them as strings.
  if (type.kind === "json" && sign.startsWith(">")) {
    return `${test(own, sign, others.map((each) => each.sql))} OR ${own} < '' OR ${own} >= '['`;
  }
  const compared = textTypeOf([type, ...others.map((each) => each.type)]);
  // A key ignores case only for ASCII letters, so searching for other letters needs a scan.
  const isFolded = compared.collation === "insensitive" || /\b(?:lower|upper) \(/.test(key.normal);
  if ((isFolded && others.some(isGivenUnicode)) || ignoresAccents(compared)) return undefined;
  const texts = others.map((each, at) =>
    operand(asString(writer, isGiven(each) ? each : portable(writer, rest[at]!) ?? each))
  );
  const computed = isFolded
    ? others.filter((each) => !isGiven(each) && !textTypeOf([each.type]).isAscii)
    : [];
  const fold = /^(lower|upper) \([^|]*$/.exec(key.normal)?.[1];
  if (computed.length > 0 && /^(?:=|IN)$/.test(sign) && (fold !== undefined || key.ignoresCase)) {
    const strings = texts.map((text) => `SELECT ${fold ?? ""}(${text})`).join(" UNION ALL ");
    const stored = `(${key.sql})${key.ignoresCase ? " COLLATE NOCASE" : ""}`;
    return `${own} IN (${spellings(strings, `FROM ${key.table} WHERE true`, stored)})`;
  }
  const found = textTest(writer, key, own, sign, texts, compared);
  return found && [found, ...computed.map((each) => hasUnicode(each.sql))].join(" OR ");
}

/** Returns a further test for `true`, `false` and `null`, which a key on JSON holds as 1, 0 and NULL. */
function jsonKeywords({ normal }: Key, own: string): string {
  return /- >|json_extract/.test(normal) ? ` OR ${own} IN (0, 1) OR ${own} IS NULL` : "";
}

function comparedNumber(writer: SqlWriter, value: Value): Value {
  // A double would lose the last digits of a 64-bit id that is sent as a string.
  if (value.type.kind === "text") return { sql: `CAST(${value.sql} AS NUMERIC)`, type: DOUBLE };
  return value.type.kind === "decimal"
    ? convert(writer, value.intermediate ?? value, DOUBLE)
    : asSqliteNumber(writer, value);
}

function test(own: string, sign: string, values: readonly string[]): string {
  return sign === "BETWEEN"
    ? `${own} BETWEEN ${values.join(" AND ")}`
    : `${own} ${sign} (${values.join(", ")})`;
}

/** A key computes decimals with doubles, so its values may be off by up to `margin`. */
function nearTest(own: string, sign: string, values: readonly string[], margin: number): string | undefined {
  if (values.length > ARGUMENTS_MAX) return undefined;
  const [low, high] = [`min(${values.join(", ")}, 9e999)`, `max(${values.join(", ")}, -9e999)`];
  return [
    ...sign.startsWith("<") ? [] : [`${own} >= coalesce(${low} - ${margin}, -9e999)`],
    ...sign.startsWith(">") ? [] : [`${own} <= coalesce(${high} + ${margin}, 9e999)`],
  ].join(" AND ");
}

function textTest(
  writer: SqlWriter,
  key: Key,
  own: string,
  sign: string,
  given: readonly string[],
  type: TextType,
): string | undefined {
  const ignoresCase = type.collation === "insensitive";
  const fold = ignoresCase ? /^(lower|upper) \(/.exec(key.normal)?.[1] : undefined;
  const isCall = fold !== undefined && !key.normal.includes("|");
  const texts = isCall ? given.map((text) => `${fold}(${text})`) : given;
  const isJson = /- >|json_extract/.test(key.normal) &&
    !/^(?:cast|substr|lower|upper|trim) /.test(key.normal);
  if (sign !== "=" && sign !== "IN") {
    if (ignoresCase !== (key.ignoresCase || (isCall && fold === "lower"))) return undefined;
    const [low, high] = [
      sign.startsWith("<") ? undefined : texts[0],
      sign.startsWith(">") ? undefined : texts.at(-1),
    ];
    // Numbers precede all strings in the index.
    return (ignoresCase ? foldedRange(writer, type, own, low, high) : test(own, sign, texts)) +
      (isJson ? ` OR ${own} < '' OR ${own} IS NULL` : "");
  }
  if (ignoresCase && !key.ignoresCase && !isCall) {
    if (key.isLeading) return `${own} IN (${caseVariants(key, texts)})`;
    return texts.length === 1 ? `${own} BETWEEN upper(${texts[0]}) AND lower(${texts[0]})` : undefined;
  }
  if (!isJson) return test(own, "IN", texts);
  // The key may hold a JSON value as JSON text or as a SQL value.
  const forms = texts.flatMap((
    text,
  ) => [text, `json_quote(${text})`, `iif(json_valid(${text}), ${text} ->> '$', NULL)`]);
  return `${test(own, "IN", forms)} OR ('null' IN (${texts.join(", ")}) AND ${own} IS NULL)`;
}

/**
 * Returns a query for the case variants of strings that a case-sensitive key may hold. The query appends one
 * letter at a time, in both cases, and drops each prefix that the index does not contain.
 */
function caseVariants({ sql, table }: Key, texts: readonly string[]): string {
  const [head, tail] = ["`key head`", "`key tail`"];
  const letter = `substr(${tail}, 1, 1)`;
  return `WITH RECURSIVE \`case variants\`(${head}, ${tail}) AS (VALUES ${
    texts.map((text) => `('', ${text})`).join(", ")
  } UNION SELECT ${head} || iif(column1, upper(${letter}), lower(${letter})), substr(${tail}, 2)
    FROM \`case variants\`, (VALUES (0), (1)) WHERE ${tail} <> ''
    AND EXISTS (SELECT 1 FROM ${table} WHERE (${sql}) BETWEEN ${head} AND ${head} || char(1114111)))
    SELECT ${head} FROM \`case variants\` WHERE ${tail} = ''`;
}

/** Returns all nodes of an expression, or undefined if the expression is too long or unfit for a key. */
function nodesOf(node: Expression): readonly Expression[] | undefined {
  const nodes = [node];
  for (const each of nodes) {
    const children = childrenOf(each);
    if (children === undefined || nodes.length + children.length > NODES_MAX) return undefined;
    for (const child of children) nodes.push(child);
  }
  return nodes;
}

function matchingKey(writer: SqlWriter, node: Expression): Key | undefined {
  const paths = nodesOf(node)?.flatMap((each) => each.kind === "column" ? [each.path] : []) ?? [];
  const values = paths.map((path) => compile(writer, { kind: "column", path }));
  const column = values[0]?.column;
  const sources = new Set(values.map((value, at) => `${value.column?.table} ${paths[at]!.at(-2)?.text}`));
  if (node.kind === "column" || !column?.tableKeys?.length || sources.size > 1) return undefined;
  let bare: Expression = node;
  while (bare.kind === "collate") bare = bare.value;
  const forms = [portable(writer, bare)?.sql ?? "", ...[0, 1, 2].map((style) => spelled(writer, bare, style))]
    .map(normalForm);
  const key = column.tableKeys.find(({ normal }) => forms.includes(normal));
  if (key === undefined) return undefined;
  const names = new Map(values.map(({ sql }, at) => [keyOf(paths[at]!.at(-1)!.text), sql]));
  return {
    ...key,
    inQuery: withColumns(key.sql, names),
    table: `${schemaOf(column)}.${inBackticks(toBinary(column.table))}`,
  };
}

/** Returns undefined for a node that a key cannot contain. */
function childrenOf(node: Expression): readonly Expression[] | undefined {
  switch (node.kind) {
    case "call":
      return node.values;
    case "operator":
      return node.operands;
    case "cast":
    case "collate":
      return [node.value];
    case "interval":
      return [node.amount];
    case "case":
      return [node.subject, ...node.branches.flat(), node.otherwise].filter((each) => each !== undefined);
    default:
      return /^(?:column|number|string|blob|keyword)$/.test(node.kind) ? [] : undefined;
  }
}

/** Translates an expression as for a new key. Returns undefined if a key cannot contain the expression. */
function portable(writer: SqlWriter, node: Expression): Value | undefined {
  if (nodesOf(node) === undefined) return undefined;
  const { depth, scope } = writer;
  writer.isDefinition = writer.isKey = true;
  try {
    return compile(writer, node);
  } catch (error) {
    if (error instanceof MysqlFailure) return undefined;
    throw error;
  } finally {
    Object.assign(writer, { isDefinition: false, isKey: false, depth, scope });
  }
}

const part = (format: string): readonly string[] => [`CAST(strftime('${format}', $1) AS INTEGER)`];
const UNQUOTED = "iif(json_type($1, $2) IN ('true', 'false', 'null'), json_type($1, $2), $1 ->> $2)";
const WHOLE = ["CAST(iif(typeof($1) = 'real', round($1), $1) AS INTEGER)", "CAST($1 AS INTEGER)"];

/**
 * The SQL that earlier releases and SQLite programs use for functions and casts, where it differs from
 * MySQL's syntax.
 */
const SPELLINGS: Readonly<Record<string, readonly string[]>> = {
  "->>": [UNQUOTED, `CAST(${UNQUOTED} AS TEXT)`, "$1 ->> $2"],
  CHAR: ["CAST($1 AS TEXT)"],
  "CHAR()": ["substr(CAST($1 AS TEXT), 1, $2)"],
  CHAR_LENGTH: ["length($1)"],
  DATE: ["date($1)"],
  DAY: part("%d"),
  "DECIMAL()": [
    "iif(typeof(CAST($1 AS NUMERIC)) = 'real', round(CAST($1 AS NUMERIC), $3), CAST($1 AS NUMERIC))",
  ],
  HOUR: part("%H"),
  IF: ["iif($*)"],
  LCASE: ["lower($1)"],
  LEFT: ["substr($1, 1, $2)"],
  LENGTH: ["octet_length($1)"],
  MONTH: part("%m"),
  RIGHT: ["substr($1, -$2, $2)"],
  SIGNED: WHOLE,
  SUBSTRING: ["substr($*)", "iif($2 = 0 OR $2 < -length($1), '', substr($*))"],
  UCASE: ["upper($1)"],
  UNIX_TIMESTAMP: ["unixepoch($1)"],
  UNSIGNED: WHOLE,
  YEAR: part("%Y"),
};

/**
 * Writes an expression without conversions, as earlier releases and SQLite programs do.
 * @param style selects one of several `SPELLINGS`
 */
function spelled(writer: SqlWriter, node: Expression, style: number): string {
  const write = (each: Expression): string => spelled(writer, each, style);
  const named = (name: string, values: readonly string[]): string =>
    (SPELLINGS[name]?.[style] ?? SPELLINGS[name]?.[0] ?? `${name}($*)`)
      .replace(/\$([\d*])/g, (_, at) => at === "*" ? values.join(", ") : values[at - 1] ?? "");
  if (node.kind === "cast") {
    const [, name = "", size, scale = "0"] = /^(\w+)(?:\((\d+)(?:,(\d+))?\))?/.exec(node.type) ?? [];
    return named(size === undefined ? name : `${name}()`, [write(node.value), size ?? "", scale]);
  }
  if (node.kind === "operator" && node.operands.length === 2) {
    // Programs write `a * b * c` and `a * b + c` without parentheses.
    const isLeftChain = (each: Expression, at: number): boolean =>
      at === 0 && each.kind === "operator" && /^(?:[*/%][-+*/%]|[-+][-+])$/.test(each.name + node.name);
    return `(${
      node.operands.map((each, at) => isLeftChain(each, at) ? write(each).slice(1, -1) : write(each)).join(
        node.name === "/" ? " * 1.0 / " : ` ${node.name} `,
      )
    })`;
  }
  if (node.kind !== "call") return portable(writer, node)?.sql ?? "?";
  const [first] = node.values;
  if (node.name === "JSON_UNQUOTE" && first?.kind === "call" && first.name === "JSON_EXTRACT") {
    return named(first.values.length === 2 ? "->>" : "?", first.values.map(write));
  }
  const values = node.values.map(write);
  return node.name === "CONCAT" ? `(${values.join(" || ")})` : named(node.name, values);
}
