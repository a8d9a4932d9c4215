import { ValueType } from "./tuple.ts";

/** SQLite's numeric codes for its storage classes. */
export const StorageClass = { integer: 1, float: 2, text: 3, blob: 4, null: 5 } as const;
export type StorageClass = (typeof StorageClass)[keyof typeof StorageClass];

/** The categories of declared column types that affect how values are encoded. */
export type DeclaredType = "plain" | "time" | "boolean";

const SPECIAL: ReadonlyMap<string, DeclaredType> = new Map([
  ["DATETIME", "time"],
  ["DATE", "time"],
  ["TIMESTAMP", "time"],
  ["BOOLEAN", "boolean"],
]);

/**
 * Classifies a declared type. As in dqlite, the whole name must match, ignoring case, so `DATETIME(6)` is
 * plain.
 * @param text the type reported by SQLite; undefined or null for an expression
 */
export function declaredTypeOf(text: string | null | undefined): DeclaredType {
  return SPECIAL.get((text ?? "").toUpperCase()) ?? "plain";
}

/**
 * Returns the wire type for a value. If the value does not match its declared type, the storage class
 * determines the wire type; dqlite crashes in this case. NULL is always sent as NULL, although dqlite sends
 * "" or false.
 */
export function wireTypeOf(storageClass: StorageClass, declaredType: DeclaredType): ValueType {
  if (declaredType === "plain") return storageClass;
  if (declaredType === "boolean") {
    return storageClass === StorageClass.integer ? ValueType.boolean : storageClass;
  }
  if (storageClass === StorageClass.integer) return ValueType.unixTime;
  return storageClass === StorageClass.text ? ValueType.iso8601 : storageClass;
}

const TIME = /^\d{4}-(\d\d)-(\d\d)(?:[ T](\d\d?):(\d\d)(?::(\d\d)(?:[.,]\d+)?(?:[+-](\d\d):(\d\d))?)?)?Z?$/;

/**
 * Whether go-dqlite can parse `text` as a time. An invalid time would make go-dqlite fail on the whole row,
 * so such values are sent as plain text.
 */
export function isIso8601(text: string): boolean {
  const match = TIME.exec(text);
  if (match === null) return false;
  const [month = 0, day = 0, hour = 0, minute = 0, second = 0, offsetHour = 0, offsetMinute = 0] = match
    .slice(1)
    .map((part) => Number(part ?? 0));
  if (month < 1 || month > 12 || day < 1 || day > daysOf(Number(text.slice(0, 4)), month)) return false;
  return hour < 24 && minute < 60 && second < 60 && offsetHour < 24 && offsetMinute < 60;
}

function daysOf(year: number, month: number): number {
  if (month === 2) return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
  return month === 4 || month === 6 || month === 9 || month === 11 ? 30 : 31;
}
