/**
 * The grammar of the statements whose text never reaches SQLite. It covers every token, so that an unknown option or a
 * statement after a missing semicolon is never ignored. The patterns match a statement's shape: its tokens, separated
 * by spaces, with `()` for a group and `_` for a literal, variable or quoted name.
 */
import { parseControl } from "../../../../../core/sql_text/control.ts";
import { syntaxFailure } from "../../failure.ts";
import type { Token } from "./statement.ts";

/** A name, string, number or variable. */
const ITEM = "[^ ,=()]+";
/** Only USE accepts a hyphen without quotes. The translation of other statements would end the name there. */
const DATABASE = "[^ ,=()-]+";
const list = (item: string): string => `(?:${item})(?: , (?:${item}))*`;

const CHANNEL = `(?: FOR CHANNEL ${ITEM})?`;
const CHARSET = "(?:CHARSET|CHAR(?:ACTER)? SET)";
const MODES = ["ONLY", "WRITE"].map((mode) => list(`READ ${mode}|WITH CONSISTENT SNAPSHOT`)).join("|");
const ACCOUNT = `${ITEM}(?: \\(\\)| _(?: _)?)?`;
const LOCK =
  `${ITEM}(?:(?: AS)? (?!(?:AS|LOW_PRIORITY|READ|WRITE) )${ITEM})? (?:READ(?: LOCAL)?|(?:LOW_PRIORITY )?WRITE(?: CONCURRENT)?)`;
const FLUSH_TABLES = `TABLES?(?: ${list(ITEM)})?(?: WITH READ LOCK(?: AND DISABLE CHECKPOINT)?| FOR EXPORT)?`;
const FLUSH_OPTION =
  `(?:(?:BINARY|ENGINE|ERROR|GENERAL|RELAY|SLOW) )?LOGS${CHANNEL}|(?:GLOBAL |SESSION )?STATUS|` +
  "HOSTS|PRIVILEGES|OPTIMIZER_COSTS|USER_RESOURCES|QUERY CACHE|DES_KEY_FILE|SSL|THREADS|[A-Z]+_STATISTICS";
const RESET_OPTION =
  `(?:MASTER|BINARY LOGS AND GTIDS)(?: TO ${ITEM})?|(?:SLAVE|REPLICA)(?: ALL)?${CHANNEL}|QUERY CACHE`;
const DATABASE_OPTIONS =
  `(?:(?: DEFAULT)? (?:${CHARSET}|COLLATE|ENCRYPTION|COMMENT|READ ONLY)(?: =)? ${ITEM})*`;

const INDEX_OPTION =
  "(?:USING|TYPE|COMMENT|WITH PARSER|ON CONFLICT|KEY_BLOCK_SIZE|\\w+_ATTRIBUTE|ALGORITHM|LOCK|WAIT)(?: =)? [^ =]+";
const INDEX_OPTIONS = new RegExp(
  `^(?:(?:${INDEX_OPTION}|(?:IN)?VISIBLE|(?:NOT )?IGNORED|NOWAIT|,)(?: |$))*$`,
);

/** The actions of ALTER TABLE that contain no column or key definition. */
export const SIMPLE_ACTION: RegExp = new RegExp(`^(?:${
  [
    `DROP(?: COLUMN| INDEX| KEY| PRIMARY| FOREIGN KEY| CHECK| CONSTRAINT)? ${ITEM}(?: RESTRICT| CASCADE)?`,
    `RENAME(?:(?: COLUMN| INDEX| KEY)? ${ITEM} TO| TO| AS)? ${ITEM}`,
    `ALTER(?: COLUMN)? ${ITEM} (?:DROP DEFAULT|SET .+)`,
    `ALTER (?:INDEX|CHECK|CONSTRAINT) ${ITEM} (?:(?:IN)?VISIBLE|(?:NOT )?(?:ENFORCED|IGNORED))`,
    `(?:ALGORITHM|LOCK)(?: =)? ${ITEM}|FORCE|(?:DIS|EN)ABLE KEYS|WITH(?:OUT)? VALIDATION`,
    `ORDER BY ${ITEM}(?: ASC| DESC)?`,
  ].join("|")
})(?: (?:ALGORITHM|LOCK)(?: =)? ${ITEM})*$`);

/** Each rule has the start of a statement, and what may follow it. The first rule with a matching start applies. */
const RULES: readonly (readonly [start: RegExp, whole: RegExp])[] = [
  ["START|BEGIN", ` TRANSACTION(?: (?:${MODES}))?`],
  ["COMMIT|END|ROLLBACK", "(?: WORK)?(?: AND CHAIN(?: NO RELEASE)?|(?: AND NO CHAIN)?(?:(?: NO)? RELEASE)?)"],
  ["SAVEPOINT|USE|(?:DEALLOCATE|DROP) PREPARE", ` ${ITEM}`],
  ["RELEASE", ` SAVEPOINT ${ITEM}`],
  ["EXECUTE", ` ${ITEM}(?: USING ${list(ITEM)})?`],
  ["LOCK", ` INSTANCE FOR BACKUP| TABLES FOR BACKUP| TABLES? ${list(LOCK)}(?: NOWAIT| WAIT ${ITEM})?`],
  ["UNLOCK", " INSTANCE| TABLES?"],
  ["FLUSH", `(?: LOCAL| NO_WRITE_TO_BINLOG)? (?:${FLUSH_TABLES}|${list(FLUSH_OPTION)})`],
  ["RESET", ` PERSIST(?:(?: IF EXISTS)? ${ITEM})?| ${list(RESET_OPTION)}`],
  ["SHOW(?: COUNT \\(\\))? (?:WARNINGS|ERRORS)", `(?: LIMIT ${ITEM}(?: (?:,|OFFSET) ${ITEM})?)?`],
  ["CREATE (?:DATABASE|SCHEMA)", `(?: IF NOT EXISTS)? ${DATABASE}${DATABASE_OPTIONS}`],
  ["ALTER (?:DATABASE|SCHEMA)", `(?: ${DATABASE})?${DATABASE_OPTIONS}`],
  ["DROP (?:DATABASE|SCHEMA)", `(?: IF EXISTS)? ${DATABASE}(?: CASCADE)?`],
  ["TRUNCATE", `(?: TABLE)? ${ITEM}(?: NOWAIT| WAIT ${ITEM}|(?: RESTART IDENTITY)?(?: CASCADE| RESTRICT)?)`],
  ["RENAME TABLES?", ` ${list(`${ITEM} TO ${ITEM}`)}`],
  [
    "DROP INDEX",
    `(?: IF EXISTS)? ${ITEM}(?: ON ${ITEM})?(?: NOWAIT|(?: ,)? (?:WAIT|ALGORITHM|LOCK)(?: =)? ${ITEM})*`,
  ],
  ["KILL", `(?: QUERY| CONNECTION)? (?:\\(\\)|${ITEM}(?: \\(\\))?)(?: [+*] ${ITEM})*`],
  ["DROP USER", `(?: IF EXISTS)? ${list(ACCOUNT)}`],
  ["RENAME USER", ` ${list(`${ACCOUNT} TO ${ACCOUNT}`)}`],
  ["SHOW GRANTS", `(?: FOR ${ACCOUNT})?`],
  ["SET PASSWORD", `(?: FOR ${ACCOUNT})? = (?:_|PASSWORD \\(\\))(?: REPLACE _)?`],
  ["SET", ` ${list(`(?:NAMES|${CHARSET}) ${ITEM}(?: COLLATE ${ITEM})?|(?!(?:NAMES|${CHARSET}) )[^,]+`)}`],
].map(([start, rest]) => [new RegExp(`^(?:${start})(?= |$)`), new RegExp(`^(?:${start})(?:${rest})$`)]);
const START_TOKENS_MAX = 4;
const ORDINARY = /^(?:SELECT|INSERT|UPDATE|DELETE)$/;

/** @throws MysqlFailure if the statement starts like one of the rules, but does not match it completely */
export function requireWholeStatement(tokens: readonly Token[]): void {
  if (ORDINARY.test(tokens[0]?.word ?? "")) return;
  const head = tokens.slice(0, START_TOKENS_MAX).map(symbolOf).join(" ");
  const [start, whole] = RULES.find(([start]) => start.test(head)) ?? [];
  if (start === undefined || whole === undefined) return;
  const shape = shapeOf(tokens);
  if (whole.test(shape) || parseControl(shape) !== undefined) return;
  throw syntaxFailure(
    `Cannot parse this ${
      start.exec(head)![0]
    } statement; check its names and options, and end it with a semicolon before the next statement`,
  );
}

export function requireIndexOptions(tokens: readonly Token[]): void {
  if (INDEX_OPTIONS.test(shapeOf(tokens))) return;
  throw syntaxFailure(
    `Cannot parse the index options at ${tokens[0]!.text}; check for a missing comma or semicolon`,
  );
}

export function shapeOf(tokens: readonly Token[]): string {
  return tokens.map((token, at) => (continuesName(tokens[at - 1], token) ? "" : " ") + symbolOf(token)).join(
    "",
  ).slice(1);
}

function symbolOf({ kind, word }: Token): string {
  return kind === "group" ? "()" : word || "_";
}

/** A name may be qualified, and walraft's database names may contain hyphens and dots. */
function continuesName(previous: Token | undefined, token: Token): boolean {
  if (previous === undefined || previous.word === "," || token.word === ",") return false;
  return [previous, token].some(({ word }) => word === "." || word === "-") ||
    (token.kind === "number" && token.gap === "" && token.text.startsWith("."));
}
