import { ok, strictEqual } from "node:assert/strict";
import { isMissing } from "../../support/installed_program.ts";
import { compare } from "./compare.ts";
import { DOCUMENTED } from "./documented.ts";
import { CONCURRENCY_ROW } from "./schedules.ts";

const isMysqlMissing = await isMissing("mysqld", {
  command: "micromamba create -p DIR -c conda-forge 'mysql-server=8.*'",
  version: / Ver 8\./,
});
const isMariadbMissing = await isMissing("mariadbd", {
  command: "apt-get install mariadb-server-core",
  version: /MariaDB/,
});

Deno.test("every accepted difference is documented", async () => {
  const manual = await Deno.readTextFile(new URL("../../../docs/mysql.md", import.meta.url));
  for (const row of [...Object.keys(DOCUMENTED), CONCURRENCY_ROW]) {
    ok(manual.includes(`\n| ${row} `), row);
  }
});

Deno.test({
  name:
    "generated statements return MySQL's result inline and in executors, and fewer than 2% are unsupported",
  ignore: isMysqlMissing || isMariadbMissing,
  async fn() {
    const [runs, statements] = [[[1, { isEager: true }], [2, { isOff: true }]], 1_000] as const;
    let [report, unsupportedCount] = ["", 0];
    for (const [seed, inline] of runs) {
      const { failed, unsupported } = await compare(
        { seeds: [seed], statements, placements: 5, shrinksMax: 3, inline },
        (text) => {
          report += `${text}\n`;
        },
      );
      strictEqual(failed, 0, report);
      unsupportedCount += unsupported;
    }
    ok(unsupportedCount < 0.02 * runs.length * statements, report);
  },
});
