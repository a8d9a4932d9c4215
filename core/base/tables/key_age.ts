/** SQL expressions that date and expire idempotency keys without trusting the wall clock. */

export const HOUR_MS = 3_600_000;

/**
 * Returns the timestamp for a new key, which never precedes the newest one. If a fast clock left that key far in
 * the future, timestamps advance with the minutes of the current clock, so that keys still expire.
 * @param wallMs a SQL expression
 */
export function nextKeyTime(table: string, column: string, wallMs: string): string {
  const passedMs = `((${wallMs} - ms) % ${HOUR_MS} + ${HOUR_MS}) % ${HOUR_MS}`;
  const isFarAhead = `ms - ${wallMs} > ${HOUR_MS}`;
  return `(SELECT CAST(iif(${isFarAhead} AND ${passedMs} < ${
    HOUR_MS / 2
  }, ms + ${passedMs}, max(ms, ${wallMs})) AS INT)
    FROM (SELECT coalesce((SELECT max(${column}) FROM ${table}), 0) AS ms))`;
}

/**
 * Returns the timestamp of the newest expired key, or NULL. The gap between two keys counts as at most one hour,
 * because it could be a clock jump rather than an idle period.
 * @param nowMs a SQL expression, like `hours`
 */
export function expiredKeyTime(table: string, column: string, nowMs: string, hours: string): string {
  const earlierMs = `SELECT max(${column}) FROM ${table} WHERE ${column} <= ms - ${HOUR_MS}`;
  return `(WITH RECURSIVE walraft_hour(count, ms) AS (SELECT 0, ${nowMs} UNION ALL
    SELECT count + 1, (${earlierMs}) FROM walraft_hour WHERE count < ${hours} AND ms IS NOT NULL)
    SELECT ms FROM walraft_hour WHERE count = ${hours})`;
}
