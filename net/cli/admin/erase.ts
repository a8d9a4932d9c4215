import { isUndoneName } from "../../../core/base/names/undone_name.ts";
import type { Erasure, ErasureStep } from "../../client/mod.ts";
import { shellQuote } from "../backup/shell_word.ts";
import { sleep } from "../cluster/development_cluster.ts";
import { EXIT } from "../command.ts";
import { clientCommand, type ClientContext } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { isConfirmed } from "../terminal/confirmation.ts";

const POLL_MS = 1_000;
/** An election or a consumer's next acknowledgment ends most obstacles within this many polls. */
const BLOCKED_POLLS_MAX = 15;

export const ERASE = clientCommand({
  name: "erase",
  summary: "destroy a database's deleted data and history, or all of a dropped one",
  args: [DATABASE_ARGUMENT],
  options: [
    { kind: "boolean", name: "yes", default: false, help: "do not ask for confirmation" },
    { kind: "boolean", name: "status", default: false, help: "only report on the latest erasure" },
  ],
  timeout: { defaultMs: 600_000, help: "time to wait for the nodes' files and the archive" },
  examples: ["walraft erase shop", "walraft erase shop --status"],
  notes:
    `Delete the rows or drop the database first. All earlier restore points of the name are lost, and no live row changes.
The database's writes wait while it is rewritten. It needs the admin role, and continues if you interrupt it.

The exit code is 0 once every node and the archive have confirmed, and the database's rollback copies are erased too.
It is 3 while the erasure only has to wait for the Raft log, or for the erasure of a copy.`,
  needsNamedDatabase: true,
  run: (options, context) => runErase(options, context, sleep),
});

interface EraseOptions {
  readonly database: string;
  readonly yes: boolean;
  readonly status: boolean;
  readonly timeoutMs: number;
  readonly urls: readonly string[];
}

export async function runErase(
  options: EraseOptions,
  context: ClientContext,
  pause: typeof sleep,
): Promise<number> {
  const { client, output, signal } = context;
  const { database: name, status } = options;
  const erasure = status
    ? await client.database(name).erasure({ signal })
    : await erase(options, context, pause);
  const what = erasure.dropped ? `the dropped database ${name}` : `what was deleted from ${name}`;
  const command = (words: string): string => `walraft ${words} --url ${shellQuote(options.urls.join(","))}`;
  const lines = [
    `Erasure of ${what}, begun at ${erasure.began.toISOString()}`,
    ...stepLines(erasure),
    ...erasure.copies.flatMap((copy) => copyLines(copy, erasure, command)),
    "walraft cannot know your own branches, backups and exports, or a named copy that left no record.",
    "Not checked either: replicas, removed nodes, former clusters and old bucket versions.",
  ];
  output.stdout(`${lines.join("\n")}\n`);
  if (erasure.done) {
    output.stdout("Erased.\n");
    return EXIT.ok;
  }
  const hasCopy = erasure.copies.some(({ state }) => state === "blocked");
  const next = hasCopy ? "Erase the copies, and then" : "The cluster continues;";
  output.stdout(`Not finished. ${next} check with ${command(`erase ${name} --status`)}\n`);
  return !hasCopy && stepsBeforeLog(erasure).every(({ state }) => state === "done")
    ? EXIT.pending
    : EXIT.failure;
}

/** Begins the erasure, and follows it until only the Raft log is left, or until it makes no progress. */
async function erase(
  { database: name, yes, timeoutMs }: EraseOptions,
  { client, input, output, signal }: ClientContext,
  pause: typeof sleep,
): Promise<Erasure> {
  const warning = `Erasing ${name} destroys all of its earlier restore points, also in the archive.`;
  if (yes) output.stderr(`${warning}\n`);
  else if (!input.isTerminal || !output.isErrorTerminal) {
    throw new Error(`${warning} Nothing was erased; pass --yes to confirm`);
  } else {
    output.stderr(`${warning} Continue? [y/N] `);
    if (!await isConfirmed(input)) throw new Error("Nothing was erased");
  }
  const db = client.database(name);
  let erasure = await db.erase({ signal });
  let [blockedPolls, announced] = [0, false];
  for (let polls = 0; polls * POLL_MS < timeoutMs && blockedPolls < BLOCKED_POLLS_MAX; polls++) {
    const open = stepsBeforeLog(erasure).filter(({ state }) => state !== "done");
    if (open.length === 0) break;
    const isBlocked = erasure.database.state === "blocked" || open.every(({ state }) => state === "blocked");
    blockedPolls = isBlocked ? blockedPolls + 1 : 0;
    const { archive } = erasure;
    if (!announced && archive?.state === "waiting" && archive.reason !== undefined) {
      output.stderr(`Waiting for the archive: ${archive.reason}\n`);
      announced = true;
    }
    await pause(POLL_MS, signal);
    erasure = await db.erasure({ signal });
  }
  return erasure;
}

function stepsBeforeLog({ database, archive, members }: Erasure): ErasureStep[] {
  return [database, ...archive === null ? [] : [archive], ...members.map(({ files }) => files)];
}

function stepLines({ database, archive, members, logExpires }: Erasure): string[] {
  const expiry = `expires by ${logExpires?.toISOString()}`;
  return [
    line("database", text(database)),
    ...archive === null ? [] : [line("archive", text(archive))],
    ...members.flatMap(({ id, files, log }) => [
      line(`node ${id} files`, text(files)),
      line(`node ${id} log`, text(log.state === "waiting" ? { ...log, reason: expiry } : log)),
    ]),
  ];
}

/** Describes a copy. It suggests commands only for a certain one, because another may belong to a different database. */
function copyLines(
  copy: Erasure["copies"][number],
  original: Erasure,
  command: (words: string) => string,
): string[] {
  const { name, state, reason, dropped, certain, foreign } = copy;
  const subject = dropped ? `${name} (dropped)` : name;
  const describe = (text: string, ...details: string[]): string[] => [
    line("copy", `${state === "blocked" ? "NOT ERASED" : state}: ${subject}${text}`),
    ...details.map((detail) => line("", detail)),
  ];
  const cause = isUndoneName(name) ? "its name is truncated" : "its original is uncertain";
  const doubt = certain ? "" : ` may be a copy, but ${cause}`;
  if (state === "done") {
    return describe(`${doubt}; it was erased too${dropped ? "" : ", but keeps its live rows"}`);
  }
  if (state === "waiting") return describe(`${doubt}; its own erasure continues`);
  if (reason !== undefined) return describe(`${doubt}; its own erasure is blocked: ${reason}`);
  if (foreign) {
    const advice = "This cluster did not drop it. If it is a copy, delete its directory from the archive.";
    return describe(doubt, advice);
  }
  if (!certain) {
    const action = original.dropped && !dropped ? "dropped and erased" : "erased";
    const advice = `Check whose data it has. The erasure is not confirmed until it is ${action} too.`;
    const warning = "If its name is in use again, that also destroys the present database's restore points.";
    return describe(doubt, advice, ...dropped ? [warning] : []);
  }
  const erase = command(`erase ${name} --yes`);
  return dropped ? describe("; run", erase) : describe("; run", command(`drop ${name} --yes`), erase);
}

function text({ state, reason }: ErasureStep): string {
  const label = state === "blocked" ? "NOT ERASED" : state;
  return reason === undefined ? label : `${label}: ${reason}`;
}

function line(place: string, status: string): string {
  return `  ${place.padEnd(14)}${status}`;
}
