import { deepStrictEqual, equal, rejects, throws } from "node:assert/strict";
import { runInNewContext } from "node:vm";
import { pack } from "../../common/packed_json.ts";
import { toJobInput } from "../jobs/call_inputs.ts";
import { local } from "../procedures/local/local.ts";
import { procedures } from "../procedures/mod.ts";
import { toPointInTime } from "./call_arguments.ts";
import { DATE_FORMATS } from "./dates.ts";
import { sql } from "./sql_tag.ts";

const ISO = "2026-03-01T10:00:00.000Z";

/** Like `TZDate` from date-fns. */
class NewYorkDate extends Date {
  override toISOString(): string {
    return "2026-03-01T05:00:00.000-05:00";
  }
}

class ShiftedDate extends Date {
  readonly [Symbol.toStringTag] = "ShiftedDate";

  override getTime(): number {
    return super.getTime() - 3_600_000;
  }

  override toJSON(): string {
    return new Date(this.getTime()).toISOString();
  }
}

/** Returns dates with the same instant. */
function variantsOf(text: string): Date[] {
  const proxy = new Proxy(new Date(text), { get: (date, name) => Reflect.get(date, name)?.bind(date) });
  return [new NewYorkDate(text), new ShiftedDate(text), runInNewContext(`new Date("${text}")`), proxy];
}

Deno.test("a Date of any subclass or realm is bound like a plain one", async () => {
  for (const dates of DATE_FORMATS) {
    const db = local({}, ":memory:", { dates });
    const expected = await db.first(sql`SELECT ${new Date(ISO)} AS a`);
    for (const date of variantsOf(ISO)) deepStrictEqual(await db.first(sql`SELECT ${date} AS a`), expected);
    for (const date of variantsOf("")) await rejects(db.query("SELECT ?", [date]), /invalid Date/);
    await rejects(db.query("SELECT ?", [{ getTime: () => 0 } as Date]), /object is not a SQLite value/);
    db.close();
  }
  const db = local();
  for (const date of variantsOf(ISO)) await rejects(db.query("SELECT ?", [date]), /client option dates/);
  db.close();
});

Deno.test("asOf, runAt, JSON and procedures take a Date as its instant", async () => {
  const m = procedures({ echo: (_db, input: object) => ({ input, own: new NewYorkDate(ISO) as object }) });
  const db = local({ m });
  for (const date of variantsOf(ISO)) {
    equal(toPointInTime(date), ISO);
    deepStrictEqual(sql.json([date]).params, [`["${ISO}"]`]);
    deepStrictEqual(await db.module("m").echo!({ date }), { input: { date: ISO }, own: ISO });
    await db.cache.set("k", date);
    equal(await db.cache.get("k"), ISO);
    await rejects(db.jobs.add("a", null, date as never), /must be an object/);
  }
  for (const date of variantsOf("")) {
    throws(() => toPointInTime(date), { code: "invalid_argument" });
    throws(() => sql.json(date), /invalid Date/);
    await rejects(db.jobs.add("a", null, { runAt: date }), /runAt is an invalid Date/);
  }
  db.close();
});

Deno.test("JSON keeps a Date's own format if it is exact or has no time zone, but runAt does not", () => {
  for (
    const json of [
      "2026-03-01",
      "2026-03-01T05:00",
      "2026-03-01T05:00:00.000",
      "2026-03-01T10:00:00Z",
      "2026-03-01T10:00:00.000000123Z",
      7,
    ]
  ) {
    const date = Object.assign(new Date(ISO), { toJSON: () => json });
    const { data, run_at } = pack(toJobInput("a", date, { runAt: date })) as Record<string, unknown>;
    deepStrictEqual([data, run_at], [json, ISO]);
  }
});
