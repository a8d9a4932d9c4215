import { deepEqual, equal } from "node:assert/strict";
import type { Diff, PastChange, TableDiff } from "../../client/mod.ts";
import { openingChange, summarize, summarizeEntries, type Summary, toEntries } from "./change_summary.ts";

const SIDE = { time: undefined, index: 1, source: "log", damagedFiles: [] } as const;
const SAME: Diff = { from: SIDE, to: SIDE, schema: [], tables: [] };

function table(name: string, counts: Partial<TableDiff>): TableDiff {
  return { table: name, columns: [], key: [], rows: [], added: 0, changed: 0, removed: 0, ...counts };
}

const DELETION: Diff = { ...SAME, tables: [table("event", { added: 6 }), table("task", { removed: 6 })] };

/** Entries with the indexes 1 to `count`. */
function entriesOf(count: number) {
  const change = (index: number): PastChange => ({
    index,
    time: new Date(index),
    bytes: 4096,
    source: "log",
  });
  return toEntries(Array.from({ length: count }, (_, i) => change(i + 1)));
}

async function runPass(
  count: number,
  diffAt: (index: number) => Diff | Error,
  databaseBytes = 4096,
  known = new Map<string, Summary>(),
) {
  const entries = entriesOf(count);
  const compared: unknown[] = [];
  const pass = summarizeEntries({
    entries,
    known,
    databaseBytes,
    signal: new AbortController().signal,
    compare: ({ fromAsOf, asOf }) => {
      equal(fromAsOf, Number(asOf) - 1);
      compared.push(asOf);
      const diff = diffAt(Number(asOf));
      return diff instanceof Error ? Promise.reject(diff) : Promise.resolve(diff);
    },
  });
  for await (const [key, summary] of pass) known.set(key, summary);
  return { compared, known, opening: openingChange(entries, known)?.index };
}

Deno.test("summarize() counts rows by table, and does not trust a corrupt archive", () => {
  deepEqual(summarize(DELETION), ["task −6", "event +6"]);
  const schema = [{ type: "index", name: "by_due", before: "CREATE INDEX", after: null }] as const;
  deepEqual(summarize({ ...SAME, schema, tables: [table("task", { added: 1200, changed: 2 })] }), [
    "dropped index by_due",
    "task +1,200 (2 changed)",
  ]);
  deepEqual(summarize(SAME), []);
  equal(summarize({ ...SAME, to: { ...SIDE, damagedFiles: ["1.ltx"] } }), null);
});

Deno.test("the timeline opens on the newest change to rows, or on the present if it found none", async () => {
  equal((await runPass(30, (index) => index === 4 ? DELETION : SAME)).opening, 4);
  equal((await runPass(30, () => SAME)).opening, undefined);
  equal((await runPass(300, () => SAME)).opening, undefined);
  equal(openingChange(entriesOf(1), new Map()), undefined);
  equal(openingChange(entriesOf(5), new Map())?.index, 5, "a large database has no summaries");
});

Deno.test("summarizeEntries() bounds its requests, and a later pass continues with older entries", async () => {
  const idle = await runPass(300, () => SAME);
  equal(idle.compared.length, 100);
  equal((await runPass(300, () => SAME, 4096, idle.known)).compared[0], 200);
  equal((await runPass(300, () => DELETION)).compared.length, 20);
  equal((await runPass(300, () => new Error("unavailable"))).compared.length, 3);
  equal((await runPass(300, () => SAME, 64 * 1024 * 1024)).compared.length, 4);
  equal((await runPass(300, () => SAME, Infinity)).compared.length, 1);
});
