/**
 * Recognizes the accepted differences. Each is named after a row of "Differences from MySQL" in docs/mysql.md.
 */
import { type Case, render, textOf, type Tree } from "./statement.ts";
import { kindOf, type Table } from "./tables.ts";
import { errorOf, isSame, type Outcome } from "./verdict.ts";

export interface Comparison extends Case {
  readonly expected: Outcome;
  readonly actual: Outcome;
}

/**
 * Returns whether the difference is the documented one. Alternatively, returns the case without the
 * documented cause. The difference is then accepted only if the servers agree on that case.
 */
type Classifier = (comparison: Comparison, text: string) => boolean | Case;

/** Errors for a value that a column, a constraint or a trigger rejects. */
const REJECTED_VALUE = [1048, 1062, 1264, 1265, 1292, 1364, 1366, 1406, 1451, 1452, 1644, 3140];

const COPIES_DATES =
  /UNION|DISTINCT|GROUP BY|OVER|LATERAL|UNIX_TIMESTAMP|DATE_FORMAT|CAST|DATE\(|IFNULL|COALESCE|LEAST|GREATEST/;
const HAS_DATE = /\b(?:day|at|clock)\b|'\d+[-:]/;
const READS_TIME = /\b(?:\w*TIME\w*|HOUR|MINUTE|\w*SECOND|EXTRACT)\(/;

export const DOCUMENTED: Readonly<Record<string, readonly Classifier[]>> = {
  "Large numbers": [hasLargeNumber],
  "Row counts and warnings": [
    countsUnchangedRows,
    ({ statement, tables, expected: { result: wanted }, actual: { result: got } }, text) =>
      text.includes("REPLACE INTO") && "changes" in wanted && "changes" in got &&
      got.changes === wanted.changes + 1 &&
      hasTrigger(tables, /^BEFORE INSERT .* SET NEW/) && { statement, tables: withoutTriggers(tables) },
  ],
  "`IGNORE`": [
    ({ tables, actual }, text) =>
      /IGNORE /.test(text) && errorOf(actual.result) === 1452 &&
      hasTrigger(tables, /^BEFORE (?:INSERT|UPDATE) ON t/),
    ({ tables, actual }, text) =>
      /IGNORE |sql_mode/.test(text) && errorOf(actual.result) === 1048 &&
      hasTrigger(tables, /^BEFORE .*NEW\.qty/),
  ],
  "Choice of error": [
    // Both servers reject the statement, but they notice different problems first.
    ({ expected, actual }, text) =>
      [expected, actual].every(({ result }) => REJECTED_VALUE.includes(errorOf(result))) &&
      (/VALUES .*\), \(/.test(text) ||
        [expected, actual].some(({ result }) => [1048, 1062, 1451, 1452].includes(errorOf(result)))),
    ({ expected, actual }) => errorOf(expected.result) === 1265 && errorOf(actual.result) === 1406,
    failsOnUnusedValue,
    // MySQL skips the remaining operands after a NULL.
    ({ expected: { result }, actual }) =>
      "rows" in result && result.rows.flat().includes(null) && "error" in actual.result &&
      actual.result.message.startsWith("BIGINT UNSIGNED value is out of range: -"),
    (tested) =>
      errorOf(tested.actual.result) === 1690 && wrapped(tested, /^dec (?:\w\.)?price$/, "COALESCE($, 1)"),
  ],
  "Trailing zeros": [
    differsInZeros,
    (tested, text) =>
      text.includes("?) / ") &&
      wrapped(tested, /^dec (?:COALESCE|IFNULL)\([\w.]+, \?\)$/, "CAST($ AS DECIMAL(30,6))"),
    (tested) =>
      /\d{15}e-\d|\d-e\d{15}/.test(JSON.stringify(tested.expected.result)) &&
      wrapped(tested, /^dbl .* \/ /, "ROUND($, 12)"),
    (tested) =>
      /-0(?![.\d])/.test(JSON.stringify(tested.expected.result)) && wrapped(tested, /^dbl ROUND/, "($ + 0)"),
    (tested) => wrapped(tested, /^dbl POW/, "ROUND(LN(1 + $), 9)"),
    // With a fraction, walraft also treats the parameter as a DOUBLE.
    (tested) =>
      mapped(
        tested,
        (tree) =>
          Number.isInteger(tree.parameter) ? { ...tree, parameter: Number(tree.parameter) + 2 ** -20 } : tree,
      ),
  ],
  "Collations": [
    // These remove the control characters that MySQL ignores.
    (tested, text) =>
      /CONCAT|AS CHAR|INSTR\(/.test(text) && replaced(tested, /^00(?:0102)?$|(?<=x')00/g, () => "41"),
    (tested) => wrapped(tested, /^text CAST\((?:\w\.)?data /, "HEX($)"),
    (tested) =>
      storedTexts(tested).some((value) => value.includes("\0") || value.includes("\x01")) &&
      mapped(tested, (tree) => tree, (value) => value.replace(/\p{Cc}/gu, "x")),
    (tested, text) => text.includes("CONCAT") && wrapped(tested, /^bin 0?x/, "HEX($)"),
  ],
  "MySQL quirks": [
    // The first six concern malformed values.
    (tested, text) =>
      /COALESCE|IFNULL|IF\(|CASE|UNIX_TIMESTAMP|%x-%v/.test(text) &&
      replaced(tested, /'(?:2026-(?:13-01|02-30|00-10)|0000-00-00)/g, () => "'2020-01-10"),
    (tested, text) =>
      READS_TIME.test(text) && replaced(tested, /(?<='2026-02-01)(?:T09:05:00)?'/g, () => " 09:05:00'"),
    (tested) => errorOf(tested.expected.result) === 3854 && replaced(tested, /ff01/gi, () => "7F01"),
    (tested, text) =>
      COPIES_DATES.test(text) && replaced(tested, /^(?:2026|0000)-00-\d0/g, () => "2020-01-10"),
    (tested) =>
      replaced(
        tested,
        /^(?:2026-13-01|2026-02-30|10:61)/g,
        (found) => found === "10:61" ? "10:01" : "2020-01-10",
      ),
    (tested, text) =>
      text.includes("PIPES_AS_CONCAT") && HAS_DATE.test(text) && wrapped(tested, /^bool /, "($)"),
    (tested) => replaced(tested, /EXTRACT\(DAY_MINUTE/g, () => "EXTRACT(HOUR_MINUTE"),
    (tested, text) =>
      /JSON|MEMBER|->|CONCAT|LPAD/.test(text) &&
      wrapped(tested, /^int (?:STRCMP|LOCATE|INSTR|FIELD|FIND_IN_SET)/, "($ + 0)"),
    (tested) => wrapped(tested, /^int YEAR\(/, "CAST($ AS SIGNED)"),
    (tested) => wrapped(tested, /^int LOCATE\((?:''|\?), .*, 2\)$/, "SIGN($)"),
    (tested, text) => text.includes("UNION") && replaced(tested, /^4294967295$/g, () => "429496729"),
    (tested, text) =>
      /day|DATE\b|_DAY/.test(text) &&
      wrapped(tested, /^datetime (?:ADD|SUB)TIME\('/, "CAST($ AS DATETIME(6))"),
    (tested, text) =>
      text.includes("JSON_VALID") && wrapped(tested, /^text COALESCE\((?:\w\.)?state, NULL\)$/, "CONCAT($)"),
    (tested, text) =>
      /\bday\b/.test(text) &&
      wrapped(tested, /^datetime IF\(.*\('[\d-]{10}' [-+] INTERVAL/, "CAST($ AS DATETIME(6))"),
    (tested) => wrapped(tested, /^text DAYNAME/, "CONCAT($)"),
    (tested) => wrapped(tested, /^(?:int|dec|dbl) NULL$/, "NULLIF(1, $ IS NULL)"),
    (tested, text) => text.includes("-0.5") && wrapped(tested, /^dec (?:\w\.)?price$/, "($ + 0)"),
    (tested, text) =>
      text.includes("TIMEDIFF") &&
      wrapped(tested, /^datetime (?:COALESCE|IFNULL).*(?:day|\?)\)$/, "CAST($ AS DATETIME(6))"),
    (tested, text) =>
      /day|DATE\b|_DAY/.test(text) &&
      wrapped(tested, /^datetime \(?(?:CASE|IF|COALESCE).*'20/, "CAST($ AS DATETIME(6))"),
    (tested, text) =>
      / \/ |SIGNED/.test(text) &&
      wrapped(tested, /^dec \(?(?:UNIX_TIMESTAMP|(?:\w\.)?(?:at|clock) \+ 0)/, "CAST($ AS DECIMAL(30,6))"),
    (tested, text) =>
      text.includes("LEFT JOIN") && wrapped(tested, /^text (?:QUOTE|ELT)\(.*\bu\./, "COALESCE($, '')"),
    (tested, text) =>
      text.includes("TIMEDIFF") &&
      wrapped(
        tested,
        /^datetime \(?(?:CASE |IF\()(?=.*(?:CAST|CONVERT_TZ)\().*'\d{4}-/,
        "CAST($ AS DATETIME(6))",
      ),
    (tested) =>
      JSON.stringify(tested.expected.result).includes('"-00:00:00"') &&
      wrapped(tested, /^time CAST\(/, "SEC_TO_TIME(TIME_TO_SEC($))"),
    ({ statement, tables, actual }, text) =>
      text.includes("UPDATE t JOIN") && errorOf(actual.result) === 1048 &&
      hasTrigger(tables, /^\w+ \w+ ON t/) &&
      { statement, tables: withoutTriggers(tables) },
  ],
};

/**
 * Returns the row or heading that explains a difference, if there is one.
 * @param isEqual runs another case on both servers
 */
export async function documentedRow(
  comparison: Comparison,
  isEqual: (variant: Case) => Promise<boolean>,
): Promise<string | undefined> {
  const { tables, statement, expected, actual } = comparison;
  const isRejected = "error" in actual.result && isSame(actual.tables, tables);
  if (!isRejected && !isSame(expected.tables, actual.tables)) {
    const variant = withoutRoundedBound(comparison);
    if (variant !== false && await isEqual(variant)) return "MySQL quirks";
    return isSame(expected.tables?.map(withoutNegativeZero), actual.tables) ? "Trailing zeros" : undefined;
  }
  for (const [row, classifiers] of Object.entries(DOCUMENTED)) {
    for (const classifier of classifiers) {
      const found = classifier(comparison, textOf(statement));
      if (found === true || (found !== false && await isEqual(found))) return row;
    }
  }
  return undefined;
}

/** For a DECIMAL(6,0) that holds 0, MySQL evaluates `price >= -0.5` as true in a result but as false in a filter. */
function withoutRoundedBound(tested: Case): Case | false {
  const hasZero = tested.tables.some(({ columns, rows }) =>
    columns.some(({ type }, at) => type.startsWith("DECIMAL(6,0)") && rows.some((row) => row[at] === "0"))
  );
  // Triggers would add the documented difference in row counts.
  return hasZero && mapped({ ...tested, tables: withoutTriggers(tested.tables) }, (tree) => {
    const isAffected = /^\(?(?:\w\.)?price >= (?:'?-0\.5'?\)?;|\?\)?; -- parameters: "?-0\.5"?)$/
      .test(textOf({ ...tested.statement, tree }));
    return isAffected
      ? {
        ...tree,
        parts: tree.parts.map((part) =>
          typeof part !== "string" && render(part).endsWith("price")
            ? { kind: part.kind, parts: ["(", part, " + 0)"] }
            : part
        ),
      }
      : tree;
  });
}

function hasLargeNumber({ expected, actual: { result, tables } }: Comparison, text: string): boolean {
  if ("error" in result && result.message === "integer overflow") return /SUM\(|AVG\(/.test(text);
  if ("error" in result && /^BIGINT value is out of range: 18\d{18}$/.test(result.message)) {
    return /[|^]|<<|UNSIGNED/.test(text);
  }
  if (!("error" in result) || result.error !== 1264) return false;
  const stored = valuesOf(tables);
  const values = "rows" in expected.result ? expected.result.rows.flat() : valuesOf(expected.tables);
  const involved = [text, result.message, ...values.filter((value) => !stored.includes(value))];
  return /(?:\d\.?){16}|15 (?:significant )?digits/.test(involved.join(" "));
}

function countsUnchangedRows({ tables, expected, actual }: Comparison, text: string): boolean {
  if (!("changes" in expected.result && "changes" in actual.result)) return false;
  const excess = actual.result.changes - expected.result.changes;
  if (/REPLACE INTO .* VALUES \((\d+),.*\), \(\1,/.test(text)) return excess === 1;
  const target = /(?:UPDATE|IGNORE|INTO) ([tu]) /.exec(text)?.[1];
  return excess > 0 && text.includes("UPDATE") && hasTrigger(tables, new RegExp(`^\\w+ UPDATE ON ${target}`));
}

/** Whether only walraft evaluated a malformed constant, or a part of a filter that fails for some row. */
function failsOnUnusedValue({ statement, expected, actual: { result } }: Comparison, text: string): boolean {
  if ("error" in expected.result || !("error" in result)) return false;
  if (result.error === 3141) return text.includes("{a: 1}");
  if (/^Incorrect [A-Z]+ value: '(?:10:61|2026-(?:13|00|02-30)|0000)/.test(result.message)) return true;
  const value = /^Truncated incorrect (?:DOUBLE|INTEGER) value: ('.*')$/.exec(result.message)?.[1];
  if (value !== undefined && text.includes(value)) return true;
  return !statement.hasFixedErrors && text.includes("WHERE") &&
    (value !== undefined || result.error === 1365 || result.error === 1441);
}

function differsInZeros({ expected, actual }: Comparison, text: string): boolean {
  const trimmed = ({ result }: Outcome): string[] | undefined =>
    "rows" in result
      ? result.rows.map((row) =>
        JSON.stringify(
          row.map((value) => value?.replace(/\.0+$|(?<=\.\d*[1-9])0+$/, "").replace(/^-0$/, "0")),
        )
      ).sort()
      : undefined;
  const isPossible = /\bIF\(|\bCASE\b|(?:COALESCE|IFNULL)\([\w.]+, \?\)|[-+*] \?|\? [-+*/]/.test(text) ||
    JSON.stringify(expected.result).includes('"-0"');
  const isReordered = "rows" in expected.result && "rows" in actual.result &&
    isSame(expected.result.rows.toSorted(), actual.result.rows.toSorted());
  return isPossible && "rows" in expected.result && !isReordered &&
    isSame(trimmed(expected), trimmed(actual));
}

function hasTrigger(tables: readonly Table[], pattern: RegExp): boolean {
  return tables.some(({ triggers }) => triggers?.some((sql) => pattern.test(sql)));
}

function withoutTriggers(tables: readonly Table[]): Table[] {
  return tables.map((table) => ({ ...table, triggers: [] }));
}

function storedTexts({ tables }: Case): string[] {
  return tables.flatMap(({ columns, rows }) =>
    rows.flatMap((row) => row.flatMap((value, at) => kindOf(columns[at]!.name) === "text" ? value ?? [] : []))
  );
}

function valuesOf(tables: readonly Table[] = []): (string | null)[] {
  return tables.flatMap(({ rows }) => rows.flat());
}

/** Changes each expression and stored value. Returns false if the case stays the same. */
function mapped(
  tested: Case,
  change: (tree: Tree) => Tree,
  changeValue = (value: string): string => value,
): Case | false {
  const inTree = (tree: Tree): Tree =>
    change({ ...tree, parts: tree.parts.map((part) => typeof part === "string" ? part : inTree(part)) });
  const statement = { ...tested.statement, tree: inTree(tested.statement.tree) };
  const tables = tested.tables.map((table) => ({
    ...table,
    rows: table.rows.map((row) => row.map((value) => value && changeValue(value))),
  }));
  return (textOf(statement) !== textOf(tested.statement) || !isSame(tables, tested.tables)) &&
    { statement, tables };
}

/** Replaces text in the statement, its parameters and the stored values. Only the latter two lack quotes. */
function replaced(tested: Case, pattern: RegExp, replace: (found: string) => string): Case | false {
  const inText = (text: string): string => text.replace(pattern, replace);
  return mapped(tested, (tree) => ({
    ...tree,
    parts: tree.parts.map((part) => typeof part === "string" ? inText(part) : part),
    ...typeof tree.parameter === "string" && { parameter: inText(tree.parameter) },
  }), inText);
}

/**
 * Substitutes expressions for the `$` in a template.
 * @param pattern matches an expression's kind, followed by a space and its SQL
 */
function wrapped(tested: Case, pattern: RegExp, template: string): Case | false {
  const [start, end] = template.split("$");
  return mapped(
    tested,
    (tree) =>
      pattern.test(`${tree.kind} ${render(tree)}`) ? { kind: tree.kind, parts: [start!, tree, end!] } : tree,
  );
}

/** SQLite stores a DOUBLE's negative zero as zero, which is the same number. */
function withoutNegativeZero(table: Table): Table {
  const at = table.columns.findIndex(({ type }) => type === "DOUBLE");
  return { ...table, rows: table.rows.map((row) => row[at] === "-0" ? row.with(at, "0") : row) };
}
