/** Generates one TypeScript function for each named query. */
import type { Database } from "../../client/mod.ts";
import { headersIn, readQueryFiles, reportRepeatedNames, textParts } from "./query_files.ts";
import type { Report } from "./query_problems.ts";
import { type TypedQuery, typeQueries } from "./query_types.ts";
import {
  type ColumnInfo,
  type IntegerType,
  interfaceText,
  propertyName,
  type TypeNames,
} from "./row_interfaces.ts";
import { SCHEMA_STATEMENTS, SchemaCopy } from "./schema_copy.ts";
import { hasKeywords } from "../../../core/sql_text/keywords.ts";

interface QueryContext {
  readonly db: Database;
  readonly columns: readonly ColumnInfo[];
  readonly integers: IntegerType;
  readonly names: TypeNames;
  readonly signal: AbortSignal;
  readonly report: Report;
}

/** The result is incomplete if an error was reported. */
export async function queryFunctions(path: string, context: QueryContext): Promise<string[]> {
  const { db, columns, integers, names, signal, report } = context;
  const files = await readQueryFiles(path);
  const { rows } = await db.query<{ sql: string }>(SCHEMA_STATEMENTS, [], { signal });
  const statements = rows.map(({ sql }) => sql);
  // An index hides the types of its expressions, so optional indexes are omitted.
  const needsIndexes = [...statements, ...files.map(({ text }) => text)].some(hasKeywords("indexed", "by"));
  using copy = await SchemaCopy.open(
    statements.filter((sql) => needsIndexes || !sql.startsWith("CREATE INDEX")),
    report.warn,
  );
  const schema = { copy, columns, btrees: copy.btrees(columns), integers };
  const queries = files.flatMap((file) => typeQueries(file, schema, report));
  reportRepeatedNames(files, report);
  if (files.every((file) => headersIn(file).length === 0)) report.warn(`${path} has no named queries`);
  // A query's function can hide the global.
  const assign = queries.some(({ name }) => name === "Object") ? "globalThis.Object.assign" : "Object.assign";
  return queries.flatMap((query) => declarationsOf(query, names, assign));
}

function declarationsOf(query: TypedQuery, names: TypeNames, assign: string): string[] {
  const { name, uses, parameters, columns } = query;
  const params = parameters.size === 0 ? undefined : names.add(`${name} params`);
  const row = columns.size === 0 ? undefined : names.add(`${name} row`);
  const values = uses.map((use) =>
    `\${params${propertyName(use.name) === use.name ? `.${use.name}` : `[${propertyName(use.name)}]`}}`
  );
  const template = String.raw({ raw: textParts(query).map(inTemplate) }, ...values);
  const tagged = `sql<${row ?? "never"}>\`${template}\``;
  // The mark is a plain property, so that the file also works with clients that ignore it.
  const statement = query.isWrite ? `${assign}(${tagged}, { isWrite: true })` : tagged;
  return [
    ...params === undefined ? [] : [interfaceText(params, parameters)],
    ...row === undefined ? [] : [interfaceText(row, columns)],
    `export function ${name}(${params === undefined ? "" : `params: ${params}`}): GeneratedSql<${
      row ?? "never"
    }> {\n` +
    `  return ${statement};\n}\n`,
  ];
}

/** Escapes text for a template literal, which would also convert a carriage return to a line feed. */
function inTemplate(text: string): string {
  return text.replace(/[\\`]|\$(?=\{)/g, "\\$&").replaceAll("\r", "\\r");
}
