/**
 * Prepares a module's static SQL against a database's schema, without running it. An interpolation may be a
 * value or a fragment of SQL, so an error is reported only if no plausible fragment would prevent it.
 */
import { fixedLimits } from "../../client/calls/call_limits.ts";
import { dirname, join } from "node:path";
import { clientDeps } from "../../client/client.ts";
import { outgoingFetch } from "../../common/fetch/proxy_bypass.ts";
import { visibleLines } from "../../common/visible_text.ts";
import { trustingFetch } from "../../common/fetch/trusting_fetch.ts";
import type { ConnectionOptions } from "../connection/client_command.ts";
import type { BundledModule } from "./bundle_module.ts";
import { findStaticSql, type StaticStatement } from "./static_sql.ts";

/** Returns the error of each statement that does not prepare, and undefined for the others. */
export type Prepare = (statements: readonly string[]) => Promise<readonly (string | undefined)[]>;

/** The number of statements per request, which keeps each request far below the server's limits. */
const BATCH_LENGTH = 50;
const STRINGS_AND_COMMENTS = /'[^']*'|"[^"]*"|--.*|\/\*[^]*?\*\//g;
/** Statements whose outcome depends on when they run. Some PRAGMAs also take effect while they are prepared. */
const UNCHECKED = /^\s*(?:pragma|explain|call|create|alter|drop|analyze|reindex)\b/i;
const UNKNOWN_NAME = /no such (?:table|column|function)|has no column named|ambiguous column name/;
const SYNTAX = /near "(?!\?)[^]*": syntax error/;
const BEFORE_VALUE = /(?:[=<>+/%|-]|\b(?:like|glob|match|is|between|limit|offset|in|then|else))\s*$/i;
const BEFORE_CONDITION = /\b(?:where|and|or|not|on|by|having|when)\s*$/i;

/** Returns one line for each statement that does not prepare. */
export async function sqlWarnings(path: string, module: BundledModule, prepare: Prepare): Promise<string[]> {
  const { statements, changesSchema } = findStaticSql(module);
  const checked = statements.filter(({ parts }) => !UNCHECKED.test(bare(parts[0]!)));
  const warnings: string[] = [];
  for (let at = 0; at < checked.length; at += BATCH_LENGTH) {
    const batch = checked.slice(at, at + BATCH_LENGTH);
    const errors = await prepare(batch.map(textOf));
    for (const [i, { file, line, parts }] of batch.entries()) {
      const error = errors[i];
      if (error === undefined || !isCertain(error, parts, changesSchema)) continue;
      warnings.push(`${join(dirname(path), file)}:${line}: warning: ${visibleLines(error)}`);
    }
  }
  return warnings;
}

function bare(sql: string): string {
  return sql.replace(STRINGS_AND_COMMENTS, (text) => /^['"]/.test(text) ? "''" : " ");
}

function textOf({ parts }: StaticStatement): string {
  return parts.reduce((text, part) => `${text}${/\bin\s*$/i.test(bare(text)) ? "(?)" : "?"}${part}`);
}

function isCertain(error: string, parts: readonly string[], changesSchema: boolean): boolean {
  // System tables are created on first use.
  if (/no such table: (?:main\.)?sqlite_/i.test(error)) return false;
  if (changesSchema && !SYNTAX.test(error)) return false;
  if (parts.length === 1) return true;
  const roles = parts.slice(1).map((after, i) => roleOf(bare(parts.slice(0, i + 1).join("?")), bare(after)));
  if (UNKNOWN_NAME.test(error)) return !roles.includes("unknown");
  return SYNTAX.test(error) && roles.every((role) => role === "value");
}

/**
 * Classifies an interpolation by the SQL around it. A fragment in a condition can change the statement's
 * syntax. A fragment in an unknown position, such as the result columns, can also define names.
 */
function roleOf(before: string, after: string): "value" | "condition" | "unknown" {
  if (BEFORE_VALUE.test(before)) return "value";
  if (BEFORE_CONDITION.test(before)) return "condition";
  const isElement = /[(,]\s*$/.test(before) && /^\s*[,)]/.test(after);
  const list = innermostList(before);
  return isElement && list !== undefined && !/^\s*(?:select|with)\b/i.test(list) ? "value" : "unknown";
}

/** Returns the text after the last unclosed parenthesis. */
function innermostList(sql: string): string | undefined {
  for (let at = sql.length - 1, depth = 0; at >= 0; at--) {
    if (sql[at] === ")") depth++;
    else if (sql[at] === "(" && depth-- === 0) return sql.slice(at + 1);
  }
  return undefined;
}

interface Described {
  readonly error?: { readonly error?: { readonly code: string; readonly message: string } };
}

/** Prepares statements with the `describe` request of libSQL's pipeline protocol. */
export function preparingIn(
  database: string,
  { urls, token, authority, timeoutMs }: ConnectionOptions,
  signal: AbortSignal,
): Prepare {
  const { runner } = clientDeps(urls, {
    discover: false,
    ...(token !== undefined && { token }),
    fetch: authority === undefined ? outgoingFetch : trustingFetch(authority),
  });
  return async (statements) => {
    const requests = [...statements.map((sql) => ({ type: "describe", sql })), { type: "close" }];
    const { results } = await runner.run({
      method: "POST",
      path: `/v1/databases/${encodeURIComponent(database)}/v3/pipeline`,
      body: () => JSON.stringify({ requests }),
      isWrite: false,
      repeat: "always",
      purpose: "any",
      ...fixedLimits(timeoutMs, signal),
    });
    return (results as Described[]).map(({ error }) =>
      error?.error?.code === "sql_error"
        ? error.error.message.replace(/^Cannot run the statement: /, "")
        : undefined
    );
  };
}
