import assert from "node:assert/strict";
import { local, type ProcedureDatabase, procedures } from "../procedures/mod.ts";

const INSERT = "INSERT INTO ledger VALUES (?, ?)";
const VALUES = [Math.round(-0.2), { real: -0 }];

Deno.test("a negative zero is bound as the integer 0, unless it is marked as real", async () => {
  const add = (db: ProcedureDatabase) => void db.run(INSERT, VALUES);
  const migrations = ["CREATE TABLE ledger (cents INTEGER, exact ANY) STRICT"];
  const db = local({ ledger: procedures({ add }, { migrations }) });
  await db.execute(INSERT, VALUES);
  await db.module("ledger").add!(null);
  await db.transaction((tx) => tx.execute(INSERT, [-0, -0]));
  const { rows } = await db.query("SELECT cents, exact FROM ledger", [], { rows: "arrays" });
  assert.deepEqual(rows, [[0, -0], [0, -0], [0, 0]]);
});
