/** Compares functions with the MariaDB results that `ask_mariadb.ts` recorded in `mariadb_answers.json`. */
import { deepStrictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

type ResponseText = string | null;

const RESPONSES = JSON.parse(
  Deno.readTextFileSync(new URL("mariadb_answers.json", import.meta.url)),
) as Record<string, ResponseText | number>;

const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.(\d+))?$/;

/** Ignores formatting differences: MariaDB pads numbers to their type's scale and adds spaces to JSON. */
function isSame(given: ResponseText, expected: ResponseText): boolean {
  if (given === null || expected === null) return given === expected;
  const [isNumber, decimals = ""] = NUMBER.exec(expected) ?? [];
  if (isNumber !== undefined && !Number.isNaN(Number(given))) {
    return Number(Number(given).toFixed(Math.min(decimals.length, 12))) ===
      Number(Number(expected).toFixed(12));
  }
  const [own, other] = /^[[{]/.test(expected)
    ? [given, expected].map((text) => text.replaceAll(" ", ""))
    : [given, expected];
  return own === other;
}

Deno.test("functions return the same results as in MariaDB", async () => {
  await withClient(async (client) => {
    const different: Record<string, unknown> = {};
    for (const [expression, expected] of Object.entries(RESPONSES)) {
      if (typeof expected === "number") continue;
      const response = await client.query(`SELECT ${expression}`);
      const given = "rows" in response ? response.rows[0]![0]! : response;
      if ((typeof given === "object" && given !== null) || !isSame(given, expected)) {
        different[expression] = [expected, given];
      }
    }
    deepStrictEqual(different, {});
  });
});
