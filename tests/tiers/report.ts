/** Reads a job's JUnit report, and builds the commands that replay its failures. */
import type { Job } from "./jobs.ts";

export interface TestResult {
  readonly name: string;
  /** The file that calls `Deno.test`. For a contract, this is not the test file. */
  readonly file: string;
  readonly seconds: number;
  readonly outcome: "passed" | "failed" | "skipped";
  /** The errors of the test and its steps. */
  readonly errors: string[];
}

export interface ReplayOptions {
  readonly rotation?: string | undefined;
  readonly program?: string | undefined;
}

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", apos: "'", gt: ">", lt: "<", quot: '"' };
const TEST_CASE = /<testcase name="([^"]*)" classname="([^"]*)" time="([\d.]+)"[^>]*>(.*?)<\/testcase>/gs;
const FAILURE = /<failure\b[^>]*>([^<]*)/g;

function unescaped(xml: string): string {
  return xml.replace(/&(\w+);/g, (entity, key) => ENTITIES[key] ?? entity);
}

/** Returns the tests in a report. Steps are omitted, because a failed step also fails its test. */
export function parseReport(xml: string): TestResult[] {
  const results: TestResult[] = [];
  for (const [, escaped = "", file = "", seconds, body = ""] of xml.matchAll(TEST_CASE)) {
    const name = unescaped(escaped);
    const errors = Array.from(body.matchAll(FAILURE), ([, text = ""]) => unescaped(text));
    const parent = name.includes(" > ") && results.find((test) => name.startsWith(`${test.name} > `));
    if (parent) {
      parent.errors.push(...errors);
      continue;
    }
    const outcome = /<(failure|error)\b/.test(body)
      ? "failed"
      : body.includes("<skipped")
      ? "skipped"
      : "passed";
    results.push({ name, file: file.replace(/^\.\//, ""), seconds: Number(seconds), outcome, errors });
  }
  return results;
}

/**
 * Returns a shell command that runs a test again with the same seeds and releases.
 * @param test undefined if the job failed outside a test, for example while loading a file
 */
export function replayCommand(
  job: Job,
  test: Pick<TestResult, "name" | "file"> | undefined,
  { rotation, program }: ReplayOptions,
): string {
  const files = test !== undefined && job.files.includes(test.file) ? [test.file] : job.files;
  const { TEST_ROTATION: ownRotation = rotation, ...environment } = job.environment;
  return [
    ...Object.entries(environment).map(([name, value]) => `${name}=${value}`),
    "deno task test",
    ...files,
    ...!ownRotation ? [] : ["--rotation", ownRotation],
    ...program === undefined ? [] : ["--bundle"],
    ...test === undefined ? [] : [`--filter='${test.name.replaceAll("'", "'\\''")}'`],
  ].join(" ");
}
