import assert from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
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

Deno.test("a real negative zero keeps its sign in a transaction", () =>
  ClientCluster.with(1, "CREATE TABLE t (exact ANY) STRICT", async ({ db }) => {
    await db.transaction(async (tx) => {
      await tx.execute("INSERT INTO t VALUES (?)", [{ real: -0 }]);
      await tx.execute("INSERT INTO t VALUES (:exact)", { exact: { real: -0 } });
      assert.deepEqual((await tx.query("SELECT exact FROM t")).rows, [{ exact: -0 }, { exact: -0 }]);
    });
    assert.deepEqual((await db.query("SELECT exact FROM t")).rows, [{ exact: -0 }, { exact: -0 }]);
  }));
