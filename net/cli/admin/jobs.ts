import type { Client, JobInfo, JobState } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { UsageError } from "../../common/usage_error.ts";
import { visible, visibleLines } from "../../common/visible_text.ts";
import { formatJson, JSON_OPTION } from "../terminal/json_output.ts";

const LISTED_MAX = 1_000;
const ID = /^\d+$/;

export const JOBS = clientCommand({
  name: "jobs",
  summary: "list, inspect, retry or remove jobs",
  args: [DATABASE_ARGUMENT, {
    name: "[jobs]",
    help: "a job ID, a job name, or a pattern such as 'mail.*'",
  }],
  options: [
    {
      kind: "text",
      name: "state",
      value: "STATE",
      choices: ["waiting", "running", "failed"],
      help: "select only jobs in this state",
    },
    {
      kind: "boolean",
      name: "retry",
      default: false,
      help: "retry the selected failed jobs, or release a running job",
    },
    { kind: "boolean", name: "remove", default: false, help: "remove the selected jobs" },
    JSON_OPTION,
  ],
  examples: [
    "walraft jobs shop --state failed",
    "walraft jobs shop 'mail.*' --retry",
    "walraft jobs shop 42 --retry --state running",
    "walraft jobs 'team-*'",
  ],
  notes: `Pass a job ID to see the job's data and last error. Applications add jobs with db.jobs.add().
The database may be a pattern such as 'team-*', which skips the copies that rollbacks keep.`,
  read(given) {
    if (given.database.includes("*") && ID.test(given.jobs ?? "")) {
      throw new UsageError(
        `Cannot find job ${given.jobs} in ${given.database}: IDs are per database; name one database`,
      );
    }
    if (given.retry && given.remove) throw new UsageError("Cannot combine --retry with --remove; choose one");
    const releases = given.state === "running" && ID.test(given.jobs ?? "");
    if (given.retry && (given.state ?? "failed") !== "failed" && !releases) {
      throw new UsageError(
        `Cannot combine --retry with --state ${given.state}; ${
          given.state === "running"
            ? "specify the ID of the job to release"
            : "remove --state, and specify an ID to retry a waiting job"
        }`,
      );
    }
    if (given.jobs !== undefined || !(given.retry || given.remove)) return given;
    throw new UsageError(
      "Specify the jobs to retry or remove, for example: walraft jobs shop 'mail.*' --retry",
    );
  },
  async run({ database, jobs: which = "*", state: given, retry, remove, json }, { client, output }) {
    const isPattern = database.includes("*");
    const databases = (isPattern ? await namesMatching(client, database) : [database]).map((name) =>
      client.database(name)
    );
    const state = given as JobState | undefined;
    const id = ID.test(which) ? Number(which) : undefined;
    if (retry || remove) {
      const filter = { ...(id === undefined ? { names: which } : { id }), ...(state && { state }) };
      let count = 0;
      for (const { jobs } of databases) count += retry ? await jobs.retry(filter) : await jobs.remove(filter);
      const done = retry ? "retried" : "removed";
      output.stdout(
        json ? formatJson({ [done]: count }) : `${done} ${count} ${count === 1 ? "job" : "jobs"}\n`,
      );
      if (
        retry && count === 0 && id !== undefined && (await databases[0]!.jobs.show(id))?.state === "running"
      ) {
        output.stderr(`Job ${id} is running; to take it from its worker, add --state running\n`);
      }
      return count === 0 ? EXIT.failure : EXIT.ok;
    }
    if (id !== undefined) {
      const job = await client.database(database).jobs.show(id);
      if (json) output.stdout(formatJson({ job }));
      else output.stdout(job === undefined ? `there is no job ${id} in ${database}\n` : describe(job));
      return job === undefined ? EXIT.failure : EXIT.ok;
    }
    const found: ListedJob[] = [];
    for (const { name, jobs } of databases) {
      const listed = await jobs.list({
        names: which,
        count: LISTED_MAX - found.length,
        ...(state && { state }),
      });
      for (const job of listed) found.push(isPattern ? { database: name, ...job } : job);
      if (found.length === LISTED_MAX) break;
    }
    if (json) {
      output.stdout(formatJson({ jobs: found, truncated: found.length === LISTED_MAX }));
      return EXIT.ok;
    }
    const { alignTable } = await import("../terminal/table_format.ts");
    const columns = [...isPattern ? ["database"] : [], "id", "name", "state", "due", "attempt", "error"];
    output.stdout(alignTable(columns, found.map(toRow), [!isPattern, isPattern], output.columns));
    if (found.length === LISTED_MAX) output.stdout(`showing only the first ${LISTED_MAX} jobs\n`);
    return EXIT.ok;
  },
});

/** A job in a listing. Its database is included only if a pattern selected the databases. */
type ListedJob = JobInfo & { readonly database?: string };

async function namesMatching(client: Client, pattern: string): Promise<string[]> {
  const names = (await client.databasesMatching(pattern)).map(({ name }) => name);
  if (names.length === 0) throw new Error(`No database matches ${pattern}; run walraft status to list them`);
  return names;
}

const toRow = ({ database, id, name, state, due, attempt, retries, error }: ListedJob): string[] => [
  ...database === undefined ? [] : [database],
  String(id),
  visible(name),
  state,
  due?.toISOString() ?? "-",
  `${attempt}/${retries + 1}`,
  visible(error?.split("\n")[0] ?? ""),
];

function describe(job: JobInfo & { readonly data: unknown }): string {
  const { id, name, state, priority, due, attempt, retries, added, unique, error, data } = job;
  const toText = (_name: string, value: unknown) =>
    typeof value === "bigint" ? String(value) : value instanceof Uint8Array ? `${value.length} bytes` : value;
  const lines = [
    `${id} ${name}: ${state}`,
    `added ${added.toISOString()}, priority ${priority}, attempt ${attempt} of ${retries + 1}`,
    ...(due === undefined ? [] : [`${state === "running" ? "lease until" : "due"} ${due.toISOString()}`]),
    ...(unique === undefined ? [] : [`unique: ${unique}`]),
    `data: ${JSON.stringify(data, toText, 2)}`,
    ...(error === undefined ? [] : [`error: ${error}`]),
  ];
  return visibleLines(`${lines.join("\n")}\n`);
}
