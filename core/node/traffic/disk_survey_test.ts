import { deepStrictEqual } from "node:assert/strict";
import { DiskSurvey, type DiskSurveyDeps } from "./disk_survey.ts";

Deno.test("DiskSurvey spreads a pass over several ticks, and reports only complete totals", () => {
  const all = Array.from({ length: 100 }, (_, at) => ({ name: `d${at}`, pageCount: at, pageSize: 10 }));
  const deps = { clock: { nowMs: () => 0 }, disk: { fileBytes: () => 1 }, log: { bytes: 7 } };
  const survey = new DiskSurvey({ ...deps, store: { visible: () => all } } as unknown as DiskSurveyDeps);
  for (let tick = 0; tick < 4; tick++) {
    deepStrictEqual(survey.usage(), undefined);
    survey.tick(0);
  }
  const { databaseBytes, fileBytes, largest } = survey.usage()!;
  deepStrictEqual([databaseBytes, fileBytes, largest.length, largest[0]?.name], [49_500, 300, 8, "d99"]);
});
