import { deepEqual, equal, match, rejects, throws } from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { COUNTER, SHOP, STAMP, stateOf, withHistory } from "../../../tests/support/undo_scene.ts";
import { parseCommandLine } from "../arguments.ts";
import { runUndoCommand, type UndoOptions } from "./undo_command.ts";

function parse(line: string): UndoOptions {
  const parsed = parseCommandLine(["undo", "main", ...line.split(" ").filter(Boolean)], {}, () => "", "0");
  return (parsed as unknown as { options: UndoOptions }).options;
}

Deno.test("undo lists changes, rehearses one, prints it and applies it", () =>
  withHistory(1, async ({ client, db }) => {
    const run = async (line: string): Promise<string> => {
      const context = { ...capturedContext(), client };
      await runUndoCommand(parse(line), context);
      return context.output.out + context.output.err;
    };
    await db.batch([...SHOP, ...COUNTER, ...STAMP]);
    const expected = await stateOf(db);
    const { index } = await db.execute("DELETE FROM customer WHERE id = 1");
    const mistaken = await stateOf(db);
    match(
      await run(""),
      new RegExp(
        `created table customer.*\\n +${index}  \\S+ \\S+ +1  customer -1, ticket -2, stats ~1\n`,
        "m",
      ),
    );
    match(await run(`--since ${index} --table nothing`), /^No matching changes/);
    await rejects(run(`${index + 9}`), /has no change to this database at that index/);
    await rejects(run(`${index} --leave stat`), /no table stat /);
    match(
      await run(`${index} --leave stats`),
      /^Would restore 1 row of customer and restore 2 rows of ticket\./,
    );
    match(
      await run(`${index} --leave stats --sql`),
      /^PRAGMA foreign_keys = OFF;\nBEGIN;\n[^]*'lamp'[^]*COMMIT;/,
    );
    deepEqual(await stateOf(db), mistaken);
    const [, revert] = /To revert, run walraft undo main (.*)/.exec(
      await run(`${index} --yes`),
    )!;
    deepEqual(await stateOf(db), expected);
    await run(`${revert} --yes`);
    deepEqual(await stateOf(db), mistaken);

    // The advice has every option that the undo needs, and none that fails.
    const wrong = await db.batch(["UPDATE customer SET name = 'oops'", "DELETE FROM ticket"]);
    await db.batch(["UPDATE customer SET name = 'B' WHERE id = 2", "INSERT INTO ticket (id) VALUES (4)"]);
    await rejects(
      run(`${wrong.index}`),
      /name of customer \(id = 2\). Nothing was changed.\n[^\n]*pass --keep-edited --skip-conflicts$/,
    );
    match(
      await run(`${wrong.index} --keep-edited --skip-conflicts`),
      /^Would restore 1 row of ticket.*\n.*kept:\n {2}name of customer \(id = 2\)\n.*left out:\n {2}ticket \(id = 4\) is blocked/,
    );
    await db.execute("CREATE TRIGGER k BEFORE INSERT ON ticket BEGIN SELECT RAISE(ABORT, 'closed'); END");
    const added = await db.batch(["UPDATE customer SET name = 'x'", "DELETE FROM ticket"]);
    await db.execute("UPDATE customer SET name = 'y'");
    await rejects(
      run(`${added.index}`),
      /changed.\n {2}More options would not help: .*closed.*\n.*walraft rollback[^\n]*$/,
    );
  }));

Deno.test("undo rejects options that would have no effect", () => {
  for (const line of ["--yes", "--leave t", "7 --since 2h", "7 --yes --sql", "2h", "--until never"]) {
    throws(() => parse(line), { name: "UsageError" }, line);
  }
  equal(parse("--since 7").search.firstIndex, 7);
});
