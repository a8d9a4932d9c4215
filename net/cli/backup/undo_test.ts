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
      new RegExp(`^ +${index}  \\S+ \\S+ +1  customer -1, ticket -2, stats ~1\n.*schema change`, "m"),
    );
    match(await run(`--since ${index} --table nothing`), /^No matching changes/);
    await rejects(
      run(`${index} --yes`),
      /writes to stats. Nothing was changed.\n.*--leave stats\n.*--restore stats$/,
    );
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
      await run(`${index} --restore stats --yes`),
    )!;
    deepEqual(await stateOf(db), expected);
    await run(`${revert} --yes`);
    deepEqual(await stateOf(db), mistaken);
  }));

Deno.test("undo rejects options that would have no effect", () => {
  for (const line of ["--yes", "--leave t", "7 --since 2h", "7 --yes --sql", "2h", "--until never"]) {
    throws(() => parse(line), { name: "UsageError" }, line);
  }
  equal(parse("--since 7").search.firstIndex, 7);
});
