/** A later write can fire a trigger that does nothing, but that would have done something without the mistake. */
import { deepEqual, ok, rejects } from "node:assert/strict";
import { SHOP, stateOf, undo, withHistory } from "../../../tests/support/undo_scene.ts";
import { findNextSteps } from "./next_steps.ts";
import { UndoPlanner } from "./plan_undo.ts";
import { UndoRefused } from "./refusal.ts";
import { runUndo } from "./run_undo.ts";
import type { UndoChoices } from "./undo_choices.ts";

interface Case {
  readonly schema: readonly string[];
  readonly mistake: string;
  /** Writes after which the undo must refuse, separated by semicolons. */
  readonly related: string;
  /** A write after which the undo needs no options. */
  readonly unrelated: string;
}

function trigger(name: string, event: string, statement: string): string {
  return `CREATE TRIGGER ${name} AFTER ${event} BEGIN ${statement}; END`;
}

function add(id: number, customer: number, title = "rug"): string {
  return `INSERT INTO ticket (id, customer, title) VALUES (${id}, ${customer}, '${title}')`;
}

const NUMBER = "ALTER TABLE customer ADD n DEFAULT 0";
const COUNT = [
  NUMBER,
  "UPDATE customer SET n = (SELECT count(*) FROM ticket WHERE customer = customer.id)",
  trigger("added", "INSERT ON ticket", "UPDATE customer SET n = n + 1 WHERE id = new.customer"),
];
const TAGS = [
  "CREATE TABLE tag (name TEXT COLLATE NOCASE PRIMARY KEY)",
  "INSERT INTO tag SELECT title FROM ticket",
  trigger("added", "INSERT ON ticket", "INSERT OR IGNORE INTO tag VALUES (new.title)"),
  trigger(
    "removed",
    "DELETE ON ticket",
    "DELETE FROM tag WHERE name = old.title AND NOT EXISTS (SELECT 1 FROM ticket WHERE title = old.title)",
  ),
];
const NOTES = [
  "CREATE TABLE note (id INTEGER PRIMARY KEY, customer TEXT, name)",
  "INSERT INTO note SELECT id, id, name FROM customer",
];
const COPY_NAME = trigger(
  "renamed",
  "UPDATE OF name ON customer",
  "UPDATE note SET name = new.name WHERE note.customer = new.id",
);
const MAXIMUM: Case = {
  schema: [
    NUMBER,
    trigger("added", "INSERT ON ticket", "UPDATE customer SET n = max(n, new.id) WHERE id = new.customer"),
  ],
  mistake: add(100, 1),
  related: add(50, 1),
  unrelated: add(50, 2),
};

const CASES: Readonly<Record<string, Case>> = {
  "a maximum": MAXIMUM,
  "a maximum that a view's trigger maintains": {
    schema: [
      NUMBER,
      "CREATE VIEW latest AS SELECT 0 AS id",
      "CREATE TRIGGER seen INSTEAD OF UPDATE ON latest BEGIN UPDATE customer SET n = max(n, new.id); END",
      trigger("added", "INSERT ON ticket", "UPDATE latest SET id = new.id"),
    ],
    mistake: add(100, 1),
    related: add(50, 1),
    unrelated: "DELETE FROM ticket WHERE id = 1",
  },
  "INSERT OR IGNORE": {
    schema: TAGS,
    mistake: add(8, 1),
    related: add(9, 2, "RUG"),
    unrelated: add(9, 2, "bed"),
  },
  "a table that ignores conflicts": {
    schema: TAGS.map((sql) => sql.replace(" OR IGNORE", "").replace("KEY)", "KEY ON CONFLICT IGNORE)")),
    mistake: add(8, 1),
    related: add(9, 2),
    unrelated: add(9, 2, "bed"),
  },
  "the removal of an unused row": {
    schema: [...TAGS, add(8, 1, "lamp")],
    mistake: "DELETE FROM ticket WHERE id = 8",
    related: "DELETE FROM ticket WHERE id = 1",
    unrelated: "DELETE FROM ticket WHERE id = 2",
  },
  "a flag in another table": {
    schema: [
      "CREATE TABLE cache AS SELECT 0 AS dirty",
      trigger("edited", "UPDATE OF title ON ticket", "UPDATE cache SET dirty = 1"),
    ],
    mistake: "UPDATE ticket SET title = 'x' WHERE id = 1",
    related: "UPDATE ticket SET title = 'y' WHERE id = 2",
    unrelated: "UPDATE ticket SET state = 'won'",
  },
  "a flag in the same row": {
    schema: [
      trigger(
        "edited",
        "UPDATE ON ticket WHEN new.customer = old.customer",
        "UPDATE ticket SET stamp = 1 WHERE rowid = new.rowid",
      ),
    ],
    mistake: "UPDATE ticket SET title = 'x' WHERE id = 1",
    related: "UPDATE ticket SET state = 'won'",
    unrelated: "UPDATE ticket SET customer = 2",
  },
  "a flag whose row is found with IS, in parentheses": {
    schema: [trigger("edited", "UPDATE ON ticket", "UPDATE ticket SET stamp = 1 WHERE (id IS new.id)")],
    mistake: "UPDATE ticket SET title = 'x' WHERE id = 1",
    related: "UPDATE ticket SET state = 'won'",
    unrelated: "UPDATE ticket SET state = 'won' WHERE id = 2",
  },
  "a flag whose row was changed and changed back": {
    schema: [trigger("edited", "UPDATE ON ticket", "UPDATE ticket SET stamp = 1 WHERE rowid = new.rowid")],
    mistake: "UPDATE ticket SET title = 'x' WHERE id = 1",
    related: "UPDATE ticket SET state = 'won';UPDATE ticket SET state = 'open'",
    unrelated: "UPDATE ticket SET state = 'won' WHERE id = 2",
  },
  "a flag whose key is NULL": {
    schema: [
      "CREATE TABLE cache AS SELECT NULL AS state, 0 AS dirty",
      trigger("added", "INSERT ON ticket", "UPDATE cache SET dirty = 1 WHERE state IS new.state"),
    ],
    mistake: add(8, 1),
    related: add(9, 1),
    unrelated: "INSERT INTO ticket (id, state) VALUES (9, 'new')",
  },
  ...Object.fromEntries(([
    ["a hidden rowid", "ticket = new.rowid"],
    ["invalid text", "ticket = new.title"],
  ] as const).map(([key, condition]) => [`a flag whose key is ${key}`, {
    schema: [
      "UPDATE ticket SET title = x'ff' || '' WHERE id = 1",
      "CREATE TABLE cache AS SELECT 1 AS ticket, 0 AS dirty UNION SELECT x'ff' || '', 0",
      trigger("edited", "UPDATE OF state, stamp ON ticket", `UPDATE cache SET dirty = 1 WHERE ${condition}`),
    ],
    mistake: "UPDATE ticket SET state = 'won' WHERE id = 1",
    related: "UPDATE ticket SET stamp = 1 WHERE id = 1",
    unrelated: "UPDATE ticket SET customer = 2",
  }])),
  ...Object.fromEntries([
    "EXISTS (SELECT 1 FROM customer WHERE name = 'a')",
    "new.rowid > 0 AND typeof(new.title) <> 'title'",
  ].map((condition) => [`a flag in the same row, if ${condition}`, {
    schema: [
      "ALTER TABLE ticket ADD typeof",
      trigger(
        "edited",
        `UPDATE OF title, state ON ticket WHEN ${condition}`,
        "UPDATE ticket SET stamp = 1 WHERE id = new.id",
      ),
    ],
    mistake: "UPDATE ticket SET title = 'x' WHERE id = 1",
    related: "UPDATE ticket SET state = 'won'",
    unrelated: "UPDATE ticket SET customer = 2",
  }])),
  "a flag that a counter sets": {
    schema: [
      ...COUNT,
      "ALTER TABLE customer ADD dirty",
      trigger("edited", "UPDATE OF n ON customer", "UPDATE customer SET dirty = 1 WHERE id = new.id"),
    ],
    mistake: add(8, 1),
    related: add(9, 1),
    unrelated: "UPDATE customer SET name = 'x'",
  },
  "a flag that depends on a counter": {
    schema: [
      ...COUNT,
      "ALTER TABLE customer ADD busy DEFAULT 0",
      trigger("edited", "UPDATE OF n ON customer", "UPDATE customer SET busy = new.n > 2 WHERE id = new.id"),
    ],
    mistake: add(8, 1),
    related: add(9, 1),
    unrelated: add(9, 2),
  },
  "a condition on two columns": {
    schema: [
      trigger(
        "edited",
        "UPDATE ON ticket WHEN new.state = 'won' AND new.title = 'lamp'",
        "UPDATE ticket SET stamp = 1 WHERE id = new.id",
      ),
    ],
    mistake: "UPDATE ticket SET title = 'x' WHERE id = 1",
    related: "UPDATE ticket SET state = 'won'",
    unrelated: "UPDATE ticket SET customer = 2",
  },
  "a value that is set only once": {
    schema: [
      "ALTER TABLE ticket ADD seen",
      trigger(
        "edited",
        "UPDATE OF title, state ON ticket",
        "UPDATE ticket SET seen = coalesce(seen, 1) WHERE id = new.id",
      ),
    ],
    mistake: "UPDATE ticket SET title = 'x' WHERE id = 1",
    related: "UPDATE ticket SET state = 'won'",
    unrelated: "UPDATE ticket SET customer = 2",
  },
  "a maximum that is read from a view": {
    schema: [
      NUMBER,
      "UPDATE customer SET n = 2 WHERE id = 1",
      "CREATE VIEW newest AS SELECT customer AS owner, max(id) AS n FROM ticket GROUP BY 1",
      trigger(
        "removed",
        "DELETE ON ticket",
        "UPDATE customer SET n = (SELECT n FROM newest WHERE owner = old.customer) WHERE id = old.customer",
      ),
    ],
    mistake: "DELETE FROM ticket WHERE id = 1",
    related: "DELETE FROM ticket WHERE id = 2",
    unrelated: add(9, 2),
  },
  "a flag for a parent without children": {
    schema: [
      NUMBER,
      trigger(
        "removed",
        "DELETE ON ticket WHEN NOT EXISTS (SELECT 1 FROM ticket WHERE customer = old.customer)",
        "UPDATE customer SET n = 1 WHERE id = old.customer",
      ),
    ],
    mistake: "UPDATE ticket SET customer = 2 WHERE id = 1",
    related: "DELETE FROM ticket WHERE id = 4",
    unrelated: "DELETE FROM ticket WHERE id = 3",
  },
  "a flag whose condition reads a view": {
    schema: [
      NUMBER,
      "CREATE VIEW owner AS SELECT customer AS id FROM ticket",
      trigger(
        "removed",
        "DELETE ON ticket WHEN old.customer NOT IN (SELECT id FROM owner)",
        "UPDATE customer SET n = 1 WHERE id = old.customer",
      ),
    ],
    mistake: "UPDATE ticket SET customer = 2 WHERE id = 1",
    related: "DELETE FROM ticket WHERE id = 4",
    unrelated: "UPDATE customer SET name = 'x'",
  },
  ...Object.fromEntries(([
    ["a sum with an offset", "(SELECT total(id) FROM ticket WHERE customer = customer.id) + 5", "1"],
    ["a sum that becomes NULL", "(SELECT sum(id) FROM ticket WHERE customer = customer.id)", "1"],
    ["a count that was out of date", "(SELECT count(*) FROM ticket WHERE customer = customer.id)", "0"],
  ] as const).map(([name, value, isFilled]) => [name, {
    schema: [
      NUMBER,
      `UPDATE customer SET n = ${value} WHERE ${isFilled}`,
      trigger("added", "INSERT ON ticket", `UPDATE customer SET n = ${value} WHERE id = new.customer`),
      trigger("removed", "DELETE ON ticket", `UPDATE customer SET n = ${value} WHERE id = old.customer`),
    ],
    mistake: add(8, 2),
    related: "DELETE FROM ticket WHERE id = 4",
    unrelated: add(9, 1),
  }])),
  "a count of distinct values": {
    schema: [
      NUMBER,
      trigger(
        "added",
        "INSERT ON ticket WHEN NOT EXISTS (SELECT 1 FROM ticket WHERE title = new.title AND id <> new.id)",
        "UPDATE customer SET n = n + 1 WHERE id = new.customer",
      ),
    ],
    mistake: add(8, 1),
    related: add(9, 1),
    unrelated: "UPDATE ticket SET state = 'won' WHERE id = 1",
  },
  "a counter that stops at zero": {
    schema: [
      ...COUNT,
      trigger("removed", "DELETE ON ticket", "UPDATE customer SET n = max(n - 1, 0) WHERE id = old.customer"),
    ],
    mistake: "UPDATE customer SET n = n - 1",
    related: "DELETE FROM ticket WHERE id = 4",
    unrelated: "DELETE FROM ticket WHERE id = 1",
  },
  "a counter with an upper limit": {
    schema: [
      NUMBER,
      trigger("added", "INSERT ON ticket", "UPDATE customer SET n = n + 1 WHERE id = new.customer AND n < 1"),
    ],
    mistake: add(8, 1),
    related: add(9, 1),
    unrelated: add(9, 2),
  },
  "a table that is copied with SELECT *": {
    schema: [
      "CREATE TABLE mirror AS SELECT * FROM customer WHERE 0",
      trigger("added", "INSERT ON customer", "INSERT INTO mirror SELECT * FROM customer WHERE id < new.id"),
    ],
    mistake: "UPDATE customer SET name = 'x' WHERE id = 1",
    related: "INSERT INTO customer VALUES (9, 'z')",
    unrelated: add(9, 2),
  },
  "a counter that another trigger resets": {
    schema: [
      ...COUNT,
      ...NOTES,
      trigger("seen", "DELETE ON note", "UPDATE customer SET n = 0 WHERE id = old.customer"),
    ],
    mistake: "UPDATE customer SET n = 0 WHERE id = 1",
    related: "DELETE FROM note WHERE id = 1",
    unrelated: add(9, 1),
  },
  "a copy in a deleted row": {
    schema: [...NOTES, COPY_NAME],
    mistake: "DELETE FROM note WHERE id = 1",
    related: "UPDATE customer SET name = 'x' WHERE id = 1",
    unrelated: "UPDATE customer SET name = 'x' WHERE id = 2",
  },
  ...Object.fromEntries(([
    ["whose counter is NULL", "NULL", "INSERT ON ticket"],
    ["whose counter is text", "'5'", "INSERT ON ticket"],
    ["by a trigger for deletions", "5", "DELETE ON ticket"],
  ] as const).map(([name, value, event]) => {
    const isInsert = event.startsWith("INSERT");
    const update = `UPDATE tally SET n = coalesce(n, 0) + 1 WHERE id = ${isInsert ? "new" : "old"}.customer`;
    return [`an addition to a deleted row ${name}`, {
      schema: [
        "CREATE TABLE tally (id INTEGER PRIMARY KEY, n)",
        `INSERT INTO tally SELECT id, ${value} FROM customer`,
        trigger("counted", event, update),
      ],
      mistake: "DELETE FROM tally WHERE id = 1",
      related: isInsert ? add(9, 1) : "DELETE FROM ticket WHERE id = 1",
      unrelated: isInsert ? add(9, 2) : "DELETE FROM ticket WHERE id = 4",
    }];
  })),
  "an addition to a value that became NULL": {
    schema: [
      NUMBER,
      trigger("removed", "DELETE ON ticket", "UPDATE customer SET n = n + 1 WHERE id = old.customer"),
    ],
    mistake: "UPDATE customer SET n = NULL WHERE id = 1",
    related: "DELETE FROM ticket WHERE id = 1",
    unrelated: "DELETE FROM ticket WHERE id = 4",
  },
  "a copy in a later row": {
    schema: [
      ...NOTES,
      COPY_NAME,
      trigger(
        "noted",
        "INSERT ON note",
        "UPDATE note SET name = (SELECT name FROM customer WHERE id = new.customer) WHERE id = new.id",
      ),
    ],
    mistake: "UPDATE customer SET name = 'x' WHERE id = 1",
    related: "INSERT INTO note (customer) VALUES (1)",
    unrelated: "UPDATE customer SET name = 'y' WHERE id = 2",
  },
  "a cascade by a trigger": {
    schema: [...NOTES, trigger("removed", "DELETE ON customer", "DELETE FROM note WHERE old.id = customer")],
    mistake: "DELETE FROM note WHERE id = 1",
    related: "DELETE FROM customer WHERE id = 1",
    unrelated: "DELETE FROM customer WHERE id = 2",
  },
};

for (const [name, { schema, mistake, related, unrelated }] of Object.entries(CASES)) {
  Deno.test(`an undo refuses if its result depends on a later write's trigger: ${name}`, () =>
    withHistory(1, async ({ client }) => {
      const [db, control] = [client.database("db"), client.database("control")];
      await control.batch([...SHOP, ...schema, unrelated]);
      await db.batch([...SHOP, ...schema]);
      const { index } = await db.execute(mistake);
      await db.execute(unrelated);
      await undo(db, index);
      deepEqual(await stateOf(db), await stateOf(control));

      const refused = client.database("refused");
      await refused.batch([...SHOP, ...schema]);
      const planner = new UndoPlanner(refused, (await refused.execute(mistake)).index);
      for (const sql of related.split(";")) await refused.execute(sql);
      const rehearse = async (choices: UndoChoices): Promise<unknown> =>
        await runUndo(refused, await planner.plan(choices), true);
      const refusal = await rehearse({}).catch((error) => error);
      ok(refusal instanceof UndoRefused, "the undo must refuse");
      const { alternatives } = await findNextSteps(refusal, {}, rehearse);
      ok(alternatives.length > 0, refusal.message);
    }));
}

Deno.test("an undo notices a trigger that fired after it was planned", () =>
  withHistory(1, async ({ db }) => {
    await db.batch([...SHOP, ...MAXIMUM.schema]);
    const plan = await new UndoPlanner(db, (await db.execute(MAXIMUM.mistake)).index).plan();
    await db.execute(MAXIMUM.related);
    const before = await stateOf(db);
    await rejects(runUndo(db, plan, false), /fired the trigger added.*: customer \(id = 1\)$/);
    deepEqual(await stateOf(db), before);
  }));

Deno.test("an undo assumes that an entry whose rows it cannot read has fired a trigger", () =>
  withHistory(1, async ({ db }) => {
    await db.batch([...SHOP, ...NOTES, COPY_NAME]);
    const { index } = await db.execute("DELETE FROM note WHERE id = 1");
    await db.batch([
      "UPDATE customer SET name = 'x' WHERE id = 1",
      "ALTER TABLE customer RENAME id TO number",
    ]);
    await rejects(undo(db, index), /fired the trigger renamed/);
  }));
