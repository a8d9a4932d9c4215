/** Warns about statements, options and settings that are accepted without the effect that a program could depend on. */
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Warning } from "../values/assignment.ts";
import type { Token } from "./grammar/statement.ts";
import { plainName } from "./literals.ts";
import { DEFAULTS } from "./system_variables.ts";

const BACKUP = "use walraft backup instead of copying files";
const ORDINARY = "the table stores its own rows, like any other";
/** The engines that do not keep a table's rows, or that read them from elsewhere. */
const SPECIAL_ENGINES = "BLACKHOLE|MEMORY|HEAP|MERGE|MRG_MYISAM|FEDERATED|CSV";

/** A pattern for the result of `wordsOf`, whose first group is the ignored part, and what to expect instead. */
type Rule = readonly [pattern: RegExp, advice: string];

const STATEMENTS: readonly Rule[] = [
  [/^(LOCK INSTANCE)/, `schema changes continue; ${BACKUP}`],
  [/^(FLUSH(?: \w+)? TABLES?)\b(?!.*(?:READ LOCK|FOR EXPORT))/, BACKUP],
  [
    /^(FLUSH(?!.* TABLES? ).* (?:LOGS|STATUS|USER_RESOURCES|SSL|\w+_STATISTICS))\b/,
    "nothing is rotated, reset or reloaded",
  ],
  [/^(RESET)(?! QUERY CACHE$)/, "there are no binary logs, replication channels or persisted variables"],
];
const OPTIONS: readonly Rule[] = [
  [new RegExp(` (ENGINE (?:${SPECIAL_ENGINES}))\\b`), ORDINARY],
  [/ (ENCRYPTION|ENCRYPTED) (?:Y|YES)\b/, "use disk encryption"],
  [/ (READ ONLY) 1\b/, "revoke the write privileges instead"],
  [/ ((?:DATA|INDEX) DIRECTORY) /, "all tables are stored in the database's file"],
  [/ (PARTITION BY) /, "the table accepts rows that fit no partition"],
  [/^ALTER .* (ORDER BY) /, "use ORDER BY in queries"],
];
const DEFINES = /^(?:CREATE|ALTER) (?:\w+ )?(?:TABLE|DATABASE|SCHEMA)\b/;

export function noEffect(what: string, advice: string): Warning {
  return { code: 1235, message: `${what} has no effect; ${advice}` };
}

export function ignoredParts(tokens: readonly Token[]): readonly Warning[] {
  if (!/^(?:CREATE|ALTER|FLUSH|RESET|LOCK)$/.test(tokens[0]?.word ?? "")) return [];
  const query = tokens.findIndex(({ word }) => word === "SELECT");
  const words = wordsOf(query < 0 ? tokens : tokens.slice(0, query));
  return (DEFINES.test(words) ? OPTIONS : STATEMENTS).flatMap(([pattern, advice]) => {
    const what = pattern.exec(words)?.[1];
    return what === undefined ? [] : [noEffect(what, advice)];
  });
}

/** Returns one uppercase word for each token except `=`. A string of several words becomes `_`, so it matches no rule. */
function wordsOf(tokens: readonly Token[]): string {
  return tokens.filter(({ word }) => word !== "=").map(({ text }) => plainName(text))
    .map((text) => /^\w+$/.test(text) ? text.toUpperCase() : "_").join(" ");
}

/** Drivers set several of these variables when they connect, so only a value that asks for an effect warns. */
export function ignoredSetting(name: string, value: string): Warning | undefined {
  const warnIf = (isRequested: boolean, advice: string): Warning | undefined =>
    isRequested ? noEffect(`${name} = ${value}`, advice) : undefined;
  const isLowered = Number(value) < Number(DEFAULTS[name]);
  const isOff = /^(?:0|OFF|FALSE)$/i.test(value);
  switch (name) {
    case "net_write_timeout": {
      const seconds = LIMITS.mysqlWriteMsMax / 1_000;
      return Number(value) > seconds
        ? noEffect(`${name} above ${seconds}`, "that maximum applies")
        : undefined;
    }
    case "sql_log_bin":
      return warnIf(isOff, "every write is replicated");
    case "gtid_next":
      return warnIf(value.includes(":"), "a transaction that was already applied runs again");
    case "wait_timeout":
    case "interactive_timeout":
      return warnIf(isLowered, "an idle connection stays open, and keeps its named locks");
    case "max_join_size":
    case "cte_max_recursion_depth":
      return warnIf(isLowered, "limit queries with max_execution_time");
    case "default_storage_engine":
      return warnIf(SPECIAL_ENGINES.split("|").includes(value.toUpperCase()), ORDINARY);
  }
  return undefined;
}
