import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { UsageSurvey, type UsageSurveyDeps } from "./usage_survey.ts";

Deno.test("UsageSurvey shares, reuses and expires a slow measurement", async () => {
  const clock = new ManualClock();
  const all = Array.from({ length: 100 }, (_, at) => ({ name: `d${at}`, pageCount: at, pageSize: 10 }));
  let count = 0;
  const measureHost = () => {
    const usage = { directory: {}, residentBytes: ++count };
    return new Promise((resolve) => clock.after(1_000, () => resolve(usage)));
  };
  const deps = { clock, disk: {}, store: { visible: () => all }, measureHost };
  const survey = new UsageSurvey(deps as unknown as UsageSurveyDeps);
  const read = async () => {
    const refreshed = survey.refresh(600);
    clock.advance(600);
    await refreshed;
    return survey.latest.residentBytes;
  };
  deepStrictEqual([await read(), await read()], [undefined, 1]);
  const { databaseBytes, largest } = survey.latest.disk!;
  deepStrictEqual([databaseBytes, largest.length, largest[0]?.name], [49_500, 8, "d99"]);
  clock.advance(20_000);
  deepStrictEqual([await read(), count], [1, 1]);
  clock.advance(20_000);
  deepStrictEqual([await read(), await read()], [1, 2]);
  clock.advance(3_600_000);
  strictEqual(await read(), undefined);
});
