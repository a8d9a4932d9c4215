/** Classifies MySQL's collations, and records them in a column definition. */
import { unsupported } from "../../failure.ts";
import { type MysqlType, type TextOrder, typeOfDeclared } from "../../values/types.ts";
import { plainName } from "../literals.ts";
import type { ColumnText } from "./table_text.ts";

/** Collations that walraft does not distinguish from each other. */
export type DeclaredCollation = "binary" | "unicode" | TextOrder;

/** The name that SHOW CREATE prints for each collation. */
export const COLLATION_NAMES: Readonly<Record<DeclaredCollation, string>> = {
  binary: "utf8mb4_bin",
  unicode: "utf8mb4_unicode_ci",
  general: "utf8mb4_general_ci",
  latin1: "latin1_swedish_ci",
  accents: "utf8mb4_0900_as_ci",
};

/** The collations that sort ASCII exactly or approximately like `utf8mb4_general_ci`. */
const SORTS_BY_CODE = new RegExp([
  "^(?:utf8|utf8mb3|utf16|utf16le|utf32|ucs2)$",
  "^(?:ascii|armscii8|big5|cp\\d+|dec8|euc\\w+|gbk?\\d*|geostd8|greek|hebrew|hp8|keybcs2|koi8.|latin\\d|mac\\w+|[su]jis|swe7|tis620)(?:$|_(?!unicode))",
  "_general(?:_mysql500)?_ci$",
].join("|"));

/** @param given the name of a collation, or of a character set, which stands for its default collation in MySQL 8 */
export function collationNamed(given: string): DeclaredCollation {
  const name = plainName(given).toLowerCase();
  if (/(?:^binary|_bin|_cs|_cs_ks)$/.test(name)) return "binary";
  if (name.endsWith("_as_ci")) return "accents";
  if (/^latin1(?:_swedish_ci)?$/.test(name)) return "latin1";
  return SORTS_BY_CODE.test(name) ? "general" : "unicode";
}

/** The character sets whose default collation is a language's. */
const OF_LANGUAGE = /^(?:big5|cp932|dec8|euc(?:jpms|kr)|gb(?:k|\d+)|hp8|latin5|[su]jis|swe7|tis620)$/i;

/**
 * Like `collationNamed`, for a column, table or database.
 * @throws MysqlFailure if walraft would sort the text in another order
 */
export function declaredCollation(given: string): DeclaredCollation {
  const name = plainName(given);
  if (/_cs(?:_ks)?$/i.test(name)) {
    throw unsupported(
      `The order of ${name} (declare utf8mb4_bin, which also distinguishes case and accents)`,
    );
  }
  if (!hasLanguageRules(name) && !OF_LANGUAGE.test(name)) return collationNamed(name);
  throw unsupported(`The order of ${name} (declare utf8mb4_unicode_ci, which has no rules for a language)`);
}

/** Whether a case-insensitive collation has rules for a language, such as Swedish, that walraft lacks. */
export function hasLanguageRules(name: string): boolean {
  return /_ci$/i.test(name) &&
    !/^(?:[^_]+_(?:general|unicode|0900|uca1400_a[is]|uca1400_nopad)|latin1_swedish|uca1400_a[is])_/i.test(
      name,
    );
}

export function orderIn(collation: DeclaredCollation): TextOrder | undefined {
  return collation === "binary" || collation === "unicode" ? undefined : collation;
}

/** Like `typeOfDeclared`. */
export function collatedType(declared: string, collation: DeclaredCollation): MysqlType {
  return typeOfDeclared(declared, collation === "binary" ? "sensitive" : "insensitive", orderIn(collation));
}

/** Returns the COLLATE clause of a column. A comment records the order. */
export function collateClause(collation: DeclaredCollation): string {
  if (collation === "binary") return "COLLATE BINARY";
  return collation === "unicode" ? "COLLATE NOCASE" : `COLLATE /* walraft order 1 ${collation} */ NOCASE`;
}

/** Returns the collation that `collateClause` recorded. */
export function collationOfColumn({ parts }: ColumnText): DeclaredCollation {
  const clause = parts.findLast(({ kind }) => kind === "COLLATE")?.text ?? "";
  if (!/NOCASE/i.test(clause)) return "binary";
  return /\* walraft order 1 (general|latin1|accents) \*/.exec(clause)?.[1] as TextOrder | undefined ??
    "unicode";
}

export function isText({ type }: ColumnText): boolean {
  return /CHAR|TEXT|CLOB/i.test(type);
}
