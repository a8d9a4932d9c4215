/**
 * After a confirmed erasure, a mark is in no file, archived page or unfinished upload. Every database that a command
 * can restore consists of those. The user follows the report, and does nothing else.
 */
import { deepStrictEqual, ok } from "node:assert/strict";
import { mark, start } from "../../../tests/support/erasure_scene.ts";
import { sized } from "../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";

const MARK = mark("row");
/** An R-Tree stores this row's ID and first coordinate as bytes that spell the mark. */
const SPOT = `0x${new TextEncoder().encode(MARK.slice(0, 8)).toHex()}`;
const SPOT_X = new DataView(new TextEncoder().encode(`${MARK.slice(8)} `).buffer).getInt32(0);

/** The primary and foreign keys that Drizzle, Prisma and Django write. */
const KEYS = [
  {
    key: "text PRIMARY KEY NOT NULL",
    parent: "text REFERENCES person (id) ON UPDATE no action ON DELETE cascade",
  },
  {
    key: "INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT",
    parent: "INTEGER NOT NULL REFERENCES person (id) ON DELETE CASCADE ON UPDATE CASCADE",
  },
  {
    key: "integer NOT NULL PRIMARY KEY AUTOINCREMENT",
    parent: "bigint NOT NULL REFERENCES person (id) DEFERRABLE INITIALLY DEFERRED",
  },
];

function schemaOf(random: SeededRandom): string[] {
  const { key, parent } = random.pick(KEYS);
  const options = random.pick([
    "",
    ", tokenize = porter",
    ", prefix = 2",
    ", detail = none",
    ", columnsize = 0",
  ]);
  const isExternal = random.chance(0.7);
  const onlySome = random.chance(0.4) ? (row: string) => `WHERE ${row}.id % 3 > 0` : () => "";
  const add = `INSERT INTO words (rowid, body) SELECT new.rowid, new.body ${onlySome("new")};`;
  const remove = isExternal
    ? `INSERT INTO words (words, rowid, body) SELECT 'delete', old.rowid, old.body ${onlySome("old")};`
    : "DELETE FROM words WHERE rowid = old.rowid;";
  const count = (row: string, sign: string) =>
    `UPDATE person SET notes = notes ${sign} 1 WHERE id = ${row}.person;`;
  return [
    `CREATE TABLE person (id ${key}, email text UNIQUE, notes integer DEFAULT 0)`,
    `CREATE TABLE note (id ${key}, person ${parent}, body text)`,
    "CREATE INDEX note_body ON note (body)",
    "CREATE VIRTUAL TABLE places USING rtree_i32(id, x0, x1)",
    `CREATE VIRTUAL TABLE words USING fts5(body${isExternal ? ", content = note" : ""}${options})`,
    `CREATE TRIGGER added AFTER INSERT ON note BEGIN ${add} ${count("new", "+")} END`,
    `CREATE TRIGGER removed AFTER DELETE ON note BEGIN ${remove} ${count("old", "-")} END`,
    `CREATE TRIGGER edited AFTER UPDATE ON note BEGIN ${remove} ${add} END`,
    `INSERT INTO person (id, email) VALUES (1, '${MARK}'), (2, 'stays')`,
    `INSERT INTO note VALUES (1, 1, '${MARK}'), (2, 2, 'common')`,
    `INSERT INTO places VALUES (${SPOT}, ${SPOT_X}, ${SPOT_X})`,
    // This leaves a stale word in the index, because SQLite runs no trigger for the replaced row.
    ...isExternal && random.chance(0.3) ? ["INSERT OR REPLACE INTO note VALUES (1, 1, 'edited')"] : [],
  ];
}

function writeOf(random: SeededRandom, id: number): string {
  const person = random.integer(1, 2);
  const body = `'common w${id} ${person === 1 ? MARK : ""} ' || hex(zeroblob(${random.pick([1, 3_000])}))`;
  return random.pick([
    `INSERT INTO note VALUES (${id}, ${person}, ${body}) RETURNING body`,
    `UPDATE note SET body = ${body} WHERE person = ${person} AND id % 2 = ${id % 2}`,
    `DELETE FROM note WHERE id = ${random.integer(3, id)} RETURNING body`,
    `INSERT INTO places VALUES (${id}, ${id}, ${id + 1})`,
  ]);
}

async function checkErasure(seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const hasArchive = random.chance(0.7);
  await using scene = await start(1, { hasArchive });
  const { cluster, client, store } = scene;
  const database = random.pick(["acme", "tenant-0b9f6c1e-52a4-4c1b-9d0e-7f3a2b1c4d5e"]);
  const [db, neighbor] = [client.database(database), `${database}-eu`];
  await scene.erase();
  await scene.run("CREATE TABLE other (a)", neighbor);
  const others = ["shop", neighbor, await scene.rollBack(neighbor)];
  await cluster.finish(db.batch(schemaOf(random)));

  const copies: string[] = [];
  const everyCopy = new Set<string>();
  for (let id = 3; id < 20; id++) {
    const event = random.integer(0, 15);
    if (event < 2) copies.push(await scene.rollBack(database));
    else if (event === 2 && copies.length > 0) await cluster.finish(client.dropDatabase(copies.pop()!));
    else if (event === 3 && copies.length > 0) {
      copies.push((await cluster.finish(db.rollback({ to: copies.pop()! }))).keptAs);
    } else if (event === 4) await cluster.advance(2_000, 100);
    else if (event === 5) {
      if (hasArchive) store.unfinished.set(database, new TextEncoder().encode(MARK));
      await scene.restart();
    } else await cluster.finish(db.execute(writeOf(random, id)));
    for (const copy of copies) everyCopy.add(copy);
  }

  const isDropped = random.chance(0.3);
  const removal = ["DELETE FROM note WHERE person = 1", "DELETE FROM person WHERE id = 1"];
  await cluster.finish<unknown>(
    isDropped
      ? client.dropDatabase(database)
      : db.batch([...removal, `DELETE FROM places WHERE id = ${SPOT}`]),
  );
  const liveRows = (): Promise<unknown> =>
    isDropped ? Promise.resolve() : cluster.finish(Promise.all(
      ["person", "note", "places", "words('common')"].map(async (from) =>
        (await db.query(`SELECT rowid AS id, * FROM ${from} ORDER BY 1`)).rows
      ),
    ));
  let before = await liveRows();
  let { code, text } = await scene.erase({ database });
  for (let round = 0; code !== 0; round++) {
    ok(round < 5, text);
    const repair = /; run (INSERT .*'\))/.exec(text)?.[1];
    if (repair !== undefined) {
      await scene.run(repair, database);
      before = await liveRows();
    }
    await scene.follow(text);
    for (const [, name] of text.matchAll(/NOT ERASED: (\S+) \(dropped\) may be a copy/g)) {
      ok(everyCopy.has(name!), text);
      await scene.erase({ database: name });
    }
    await scene.expireLog();
    ({ code, text } = await scene.erase({ database, status: repair === undefined }));
  }
  deepStrictEqual(
    [scene.inFiles(), scene.inLogs(), scene.inArchive(), store.unfinished.size],
    [[], [], [], 0],
    text,
  );
  deepStrictEqual(await liveRows(), before);
  const names = (await cluster.finish(client.databases())).map(({ name }) => name);
  deepStrictEqual(others.filter((name) => !names.includes(name)), []);
}

Deno.test("a confirmed erasure leaves no mark, whatever the schema and the history", async () => {
  for (let seed = 1; seed <= sized(6, 100); seed++) {
    await checkErasure(seed).catch((cause) => {
      throw new Error(`Seed ${seed} failed`, { cause });
    });
  }
});
