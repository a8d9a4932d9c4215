/** The results of SQL functions. A function that is not listed can return anything. */
import { ANY, BLOB, INTEGER, NONE, NULL, NUMBER, REAL, TEXT, union, type Values } from "./value_sets.ts";

/**
 * @param args the arguments
 * @param first the storage classes of the first argument
 */
type Result = (args: readonly Values[], first: Values) => Values;

/** Builds a table whose keys are given as lists of words. */
export function byWords<T>(groups: Readonly<Record<string, T>>): ReadonlyMap<string, T> {
  return new Map(
    Object.entries(groups).flatMap(([words, value]) => words.split(" ").map((word) => [word, value])),
  );
}

const nullIn = (args: readonly Values[]): Values => union(args) & NULL;

/** Returns the result of arithmetic on these storage classes, without overflow. */
export function numeric(classes: Values): Values {
  return classes & (NULL | REAL) | (classes & INTEGER && INTEGER) | (classes & (TEXT | BLOB) && NUMBER);
}

const SCALARS = byWords<Result>({
  "random changes total_changes last_insert_rowid": () => INTEGER,
  "typeof hex quote char concat current_date current_time current_timestamp sqlite_version": () => TEXT,
  "json_array json_object json_quote uuid uuid7": () => TEXT,
  "randomblob zeroblob": () => BLOB,
  "bm25 pi": () => REAL,
  "length octet_length instr like glob regexp json_valid": (args) => INTEGER | nullIn(args),
  "lower upper trim ltrim rtrim replace json at_time_zone": (args) => TEXT | nullIn(args),
  "text_casefold": (_, first) => first & (NULL | TEXT | BLOB) | (first & NUMBER && NUMBER),
  "concat_ws": (_, first) => TEXT | first & NULL,
  "round": (args) => REAL | nullIn(args),
  // Part of an empty blob is NULL.
  "substr substring": (args, first) => (first & ~BLOB && TEXT) | (first & BLOB && BLOB | NULL) | nullIn(args),
  "abs": (_, first) => numeric(first),
  "ceil ceiling floor trunc": (_, first) => numeric(first) | (first & (TEXT | BLOB) && NULL),
  "min max": (args) => union(args),
  "nullif": ([value]) => value! | NULL,
  "sign unicode json_array_length": () => INTEGER | NULL,
  "unixepoch": (args) => args.length === 0 ? INTEGER : NUMBER | NULL,
  "julianday sqrt pow power exp ln log log2 log10 mod sin cos tan radians degrees": () => REAL | NULL,
  "vector_distance_cos vector_distance_l2": () => REAL | NULL,
  "date time datetime strftime timediff printf format highlight snippet vector_extract": () => TEXT | NULL,
  "-> json_type json_set json_insert json_replace json_remove json_patch": () => TEXT | NULL,
  "->> json_extract": () => ANY & ~BLOB,
});

/** These aggregates ignore NULL, and return NULL if they receive no other value. */
const ACCUMULATED = byWords<Result>({
  "min max": ([value]) => value!,
  "sum": (_, first) => numeric(first),
  "avg median": () => REAL,
  "group_concat string_agg": () => TEXT,
});

const FIXED = byWords({
  "count row_number rank dense_rank ntile": INTEGER,
  "total percent_rank cume_dist": REAL,
  "json_group_array json_group_object": TEXT,
});

export function scalarResult(name: string, args: readonly Values[], first: Values): Values {
  return SCALARS.get(name)?.(args, first) ?? ANY;
}

/** Returns the result that an aggregate would have after one more row. */
export function aggregateStep(name: string, before: Values, args: readonly Values[], first: Values): Values {
  if (/^(?:first|last|nth)_value$/.test(name)) return before | args[0]! | NULL;
  const added = ACCUMULATED.get(name)?.(args, first);
  return added === undefined ? ANY : (before | added) & ~NULL | before & first & NULL;
}

export function aggregateResult(name: string, accumulated: Values): Values {
  const isKnown = accumulated !== NONE && (ACCUMULATED.has(name) || name.endsWith("_value"));
  return FIXED.get(name) ?? (isKnown ? accumulated : ANY);
}
