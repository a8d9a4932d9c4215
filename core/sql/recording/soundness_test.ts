import { ok } from "node:assert/strict";
import { compareWithReruns } from "../../../tests/support/recording_fixture.ts";

for (const [engine, seed, steps] of [["sqlite-wasm", 4, 64], ["wa-sqlite", 1, 24]] as const) {
  Deno.test(`${engine}: a result whose marks survive random writes equals an ordinary result`, async () => {
    const { kept, reruns } = await compareWithReruns(engine, seed, steps);
    ok(kept > 2 * reruns, `${kept} results were kept, and ${reruns} were rerun`);
  });
}
