import type { Client, Erasure, ErasureStep } from "../../client/mod.ts";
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

The exit code is 0 once every node and the archive have confirmed, and 3 while only the Raft log is left.`,
  needsNamedDatabase: true,
  run: (options, context) => runErase(options, context, sleep),
});

interface EraseOptions {
  readonly database: string;
  readonly yes: boolean;
  readonly status: boolean;
  readonly timeoutMs: number;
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
  const copies = await copyLines(client, name);
  const lines = [
    `Erasure of ${what}, begun at ${erasure.began.toISOString()}`,
    ...stepLines(erasure),
    ...copies,
    "Not checked: branches, backups, exports, replicas, removed nodes, former clusters and old bucket versions.",
  ];
  output.stdout(`${lines.join("\n")}\n`);
  if (erasure.done) {
    output.stdout(copies.length === 0 ? "Erased.\n" : "Erased, but its copies still have the data.\n");
    return EXIT.ok;
  }
  output.stdout(`Not finished. The cluster continues; check with walraft erase ${name} --status\n`);
  return stepsBeforeLog(erasure).every(({ state }) => state === "done") ? EXIT.pending : EXIT.failure;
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

/** Lists the paused copies that a rollback, a replacement or a branch named after the database. */
async function copyLines(client: Client, name: string): Promise<string[]> {
  const copies = (await client.databases({ prefix: `${name}-` })).filter(({ paused }) => paused);
  return copies.map((copy) => line("copy", `NOT ERASED: ${copy.name}; drop it, and erase it too`));
}

function text({ state, reason }: ErasureStep): string {
  const label = state === "blocked" ? "NOT ERASED" : state;
  return reason === undefined ? label : `${label}: ${reason}`;
}

function line(place: string, status: string): string {
  return `  ${place.padEnd(14)}${status}`;
}
