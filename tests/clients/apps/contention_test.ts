/** Frameworks do not retry, so their helpers must fail no more often with concurrent transactions than without. */
import { deepStrictEqual, match, ok } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import mysql from "mysql2";
import { DataTypes, Sequelize } from "sequelize";
import { Application, startNodes } from "../../isolation/clients.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { installPython, run } from "../foreign_programs.ts";

const [WORKERS, ROUNDS] = [8, 15];

async function countErrors(operation: (round: number) => Promise<unknown>): Promise<number> {
  let errors = 0;
  for (let round = 0; round < ROUNDS; round++) {
    for (const result of await Promise.allSettled(Array.from({ length: WORKERS }, () => operation(round)))) {
      if (result.status === "fulfilled") continue;
      // Sequelize rolls back after a conflict, and findOrCreate then fails to commit.
      match(result.reason.message, /retry the whole transaction|finished with state: rollback/);
      errors++;
    }
  }
  return errors;
}

async function runSequelize(port: number, database: string): Promise<Record<string, number>> {
  const options = {
    host: "127.0.0.1",
    port,
    dialectModule: mysql,
    logging: false,
    pool: { max: 2 * WORKERS },
  };
  const sequelize = new Sequelize(database, "root", "", { dialect: "mysql", ...options });
  const User = sequelize.define("user", { name: { type: DataTypes.STRING, unique: true } });
  const Item = sequelize.define("item", {
    id: { type: DataTypes.UUID, primaryKey: true },
    n: DataTypes.INTEGER,
  });
  await sequelize.sync();
  const items = () => [1, 2, 3].map((n) => ({ id: crypto.randomUUID(), n }));
  const errors = {
    findOrCreate: await countErrors((round) => User.findOrCreate({ where: { name: `user ${round}` } })),
    bulkUpsert: await countErrors(() =>
      sequelize.transaction((transaction) =>
        Item.bulkCreate(items(), { updateOnDuplicate: ["n"], transaction })
      )
    ),
  };
  deepStrictEqual(
    [await User.count(), await Item.count()],
    [ROUNDS, 3 * (WORKERS * ROUNDS - errors.bulkUpsert)],
  );
  await sequelize.close();
  return errors;
}

Deno.test("Django and Sequelize need no more retries with concurrent transactions", {
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  const python = await installPython("Django==6.1.4", "PyMySQL==1.2.4");
  ok(python !== undefined, "Django is installed");
  await using cluster = await startNodes();
  const port = cluster.nodes[1]!.protocolPort;
  const errorsWith = async (setting: "ON" | "OFF"): Promise<Record<string, number>> => {
    using application = await Application.create(
      cluster,
      `mode_${setting.toLowerCase()}`,
      new SeededRandom(1),
      setting,
    );
    const script = fileURLToPath(new URL("contention.py", import.meta.url));
    const django = JSON.parse(await run(python, script, String(port), application.name));
    return { ...django, ...await runSequelize(port, application.name) };
  };
  const [off, on] = [await errorsWith("OFF"), await errorsWith("ON")];
  console.table({ off, on });
  const { findOrCreate, ...others } = on;
  deepStrictEqual(Object.entries(others).filter(([, count]) => count > 0), []);
  // This helper reads before it inserts, so it conflicts in both modes. The margin is for chance.
  ok(
    findOrCreate! <= off.findOrCreate! + WORKERS,
    `${findOrCreate} errors, and ${off.findOrCreate} with the lock`,
  );
});
