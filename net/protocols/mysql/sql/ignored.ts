/**
 * Statements, options and settings that have no effect here. One that would change a result or promise a protection
 * fails. One that dumps contain, or that only tunes MySQL, causes a warning.
 */
import { LIMITS } from "../../../../core/base/limits.ts";
import { unsupported } from "../failure.ts";
import type { Warning } from "../values/assignment.ts";
import type { Token } from "./grammar/statement.ts";
import { plainName } from "./literals.ts";
import { DEFAULTS } from "./system_variables.ts";

const BACKUP = "use walraft backup instead of copying files";
const ORDINARY = "the table stores its own rows, like any other";
const ENCRYPT = "use disk encryption";
const OWN_ROWS = "use InnoDB, or a view to combine tables";
/** The engines that lose their rows at a restart, or keep them in a file of their own. */
const SPECIAL_ENGINES = "MEMORY|HEAP|CSV";
/** The engines that discard rows, or read them from elsewhere. */
const FOREIGN_ENGINES = "BLACKHOLE|EXAMPLE|MERGE|MRG_MYISAM|FEDERATEDX?|CONNECT|SPIDER|SPHINX|OQGRAPH";

/** A pattern for the result of `wordsOf`, whose first group is the ignored part, and what to expect instead. */
type Rule = readonly [pattern: RegExp, advice: string];

const REJECTED_STATEMENTS: readonly Rule[] = [[/^(LOCK INSTANCE)/, BACKUP]];
const REJECTED_OPTIONS: readonly Rule[] = [
  [new RegExp(` (ENGINE (?:${FOREIGN_ENGINES}))\\b`), OWN_ROWS],
  [/ (ENCRYPTION|ENCRYPTED) (?:Y|YES)\b/, ENCRYPT],
  [/ (READ ONLY) (?!(?:0|DEFAULT)\b)/, "revoke the write privileges instead"],
];
const STATEMENTS: readonly Rule[] = [
  [/^(FLUSH(?: \w+)? TABLES?)\b(?!.*(?:READ LOCK|FOR EXPORT))/, BACKUP],
  [
    /^(FLUSH(?!.* TABLES? ).* (?:LOGS|STATUS|USER_RESOURCES|SSL|\w+_STATISTICS))\b/,
    "nothing is rotated, reset or reloaded",
  ],
  [/^(RESET)(?! QUERY CACHE$)/, "there are no binary logs, replication channels or persisted variables"],
];
const OPTIONS: readonly Rule[] = [
  [new RegExp(` (ENGINE (?:${SPECIAL_ENGINES}))\\b`), ORDINARY],
  [/ ((?:DATA|INDEX) DIRECTORY) /, "all tables are stored in the database's file"],
  [/ (PARTITION BY) /, "the table accepts rows that fit no partition"],
  [/^ALTER .* (ORDER BY) /, "use ORDER BY in queries"],
];
const DEFINES = /^(?:CREATE|ALTER) (?:\w+ )?(?:TABLE|DATABASE|SCHEMA)\b/;

function noEffect(what: string, advice: string): Warning {
  return { code: 1235, message: `${what} has no effect; ${advice}` };
}

/** @throws MysqlFailure for a part that must not be ignored */
export function ignoredParts(tokens: readonly Token[]): readonly Warning[] {
  if (!/^(?:CREATE|ALTER|FLUSH|RESET|LOCK)$/.test(tokens[0]?.word ?? "")) return [];
  const query = tokens.findIndex(({ word }) => word === "SELECT");
  const words = wordsOf(query < 0 ? tokens : tokens.slice(0, query));
  const found = (rules: readonly Rule[]): readonly (readonly [what: string, advice: string])[] =>
    rules.flatMap(([pattern, advice]) => {
      const what = pattern.exec(words)?.[1];
      return what === undefined ? [] : [[what, advice]];
    });
  const defines = DEFINES.test(words);
  const [rejected] = found(defines ? REJECTED_OPTIONS : REJECTED_STATEMENTS);
  if (rejected !== undefined) throw unsupported(`${rejected[0]} (${rejected[1]})`);
  return found(defines ? OPTIONS : STATEMENTS).map(([what, advice]) => noEffect(what, advice));
}

/** Returns one uppercase word for each token except `=`. A string of several words becomes `_`, so it matches no rule. */
function wordsOf(tokens: readonly Token[]): string {
  return tokens.filter(({ word }) => word !== "=").map(({ text }) => plainName(text))
    .map((text) => /^\w+$/.test(text) ? text.toUpperCase() : "_").join(" ");
}

/** Each rule matches an assignment such as `gtid_next=uuid:1`. */
const REJECTED_SETTINGS: readonly Rule[] = [
  [new RegExp(`storage_engine=(?:${FOREIGN_ENGINES})$`, "i"), OWN_ROWS],
  [/^\w*encrypt\w*=(?:1|ON|TRUE|FORCE)$/i, ENCRYPT],
  [/^gtid_next=.*:/, "it would not skip an applied transaction; use mysqlbinlog --skip-gtids"],
  [
    /^innodb_ft_(?:enable_stopword=(?:0|OFF|FALSE)$|\w+_stopword_table=.*\/)/i,
    "the default stopwords always apply; search with LIKE",
  ],
];

/** @throws MysqlFailure for a value that must not be ignored */
export function requireEffective(name: string, value: string): void {
  const rule = REJECTED_SETTINGS.find(([pattern]) => pattern.test(`${name}=${value}`));
  if (rule !== undefined) throw unsupported(`${name} = ${value.slice(0, 64)} (${rule[1]})`);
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
