/** A module that uses every feature of contract 2. `contract_2.txt` is its bundle from the first version with them. */
import {
  currentUser,
  type InputSchema,
  internal,
  ProcedureError,
  procedures,
  reads,
  withInput,
} from "walraft/procedures";

const NUMBER: InputSchema<number> = {
  "~standard": {
    validate: (value) => typeof value === "number" ? { value } : { issues: [{ message: "Not a number" }] },
  },
};

// deno-lint-ignore walraft/no-default-export -- A module is a default export.
export default procedures({
  whoami: (db) => currentUser(db) ?? null,
  double: withInput(NUMBER, (_db, value) => value * 2),
  fail() {
    throw new ProcedureError("golden", "It failed", { big: 2n ** 60n });
  },
  ...internal({
    report: (db) => db.run("INSERT INTO report DEFAULT VALUES").changes,
    ...reads({ secret: () => 7 }),
  }),
}, {
  migrations: ["CREATE TABLE report(id INTEGER PRIMARY KEY)"],
  timers: { report: { cron: "0 9 1 1 *", timeZone: "Europe/Berlin" } },
});
