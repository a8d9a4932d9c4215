/** A repository-wide rule. It returns one line per problem, with the location and a fix. */
import { isTest, isTestRun, resolvePath } from "./import_rules.ts";
import { reachableFrom } from "./import_graph.ts";
import { directoryOf, type RepositoryFiles } from "./repository_files.ts";

export type Check = (files: RepositoryFiles) => string[];

const PROMISE_COUNT = 7;

const BANNED_NAMES: ReadonlySet<string> = new Set(["utils", "util", "helpers", "common", "manager", "misc"]);

const isSource = (path: string): boolean => /\.tsx?$/.test(path) && !isTest(path);
/** The entry points. The console runs in the browser, and the AWS SDK in its own process. */
const PROGRAMS = ["main.ts", "net/console/main.tsx", "net/common/object_stores/s3/sdk_main.ts"];

export const linksAlive: Check = (files) => {
  const problems: string[] = [];
  const known = new Set([...files.keys()].flatMap((path) => [path, ...parentDirectories(path)]));
  for (const [path, text] of files) {
    if (!path.endsWith(".md")) continue;
    for (const [, target = ""] of withoutCode(text).matchAll(/\]\(([^()\s]+)\)/g)) {
      if (/^(https?:|mailto:)/.test(target)) continue;
      const [file = "", anchor] = target.split("#");
      const to = file === "" ? path : resolvePath(path, file).replace(/\/$/, "");
      const page = files.get(to) ?? "";
      if (!known.has(to)) problems.push(`${path}: link to ${target} is dead; there is no ${to}`);
      else if (anchor !== undefined && to.endsWith(".md") && !anchorsOf(page).includes(anchor)) {
        problems.push(`${path}: link to ${target} is dead; ${to} has no such heading`);
      }
    }
  }
  return problems;
};

/** Returns the anchors that GitHub generates from the headings. */
const anchorsOf = (markdown: string): string[] =>
  [...markdown.matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) =>
    heading.toLowerCase().replace(/[^\w\- ]/g, "").replaceAll(" ", "-")
  );

/**
 * Checks that every file in the first column of a Markdown table exists. Paths are relative to the page or to
 * the repository root.
 */
export const listedFilesExist: Check = (files) => {
  const problems: string[] = [];
  for (const [path, text] of files) {
    if (!path.endsWith(".md")) continue;
    for (const [, cell = ""] of text.matchAll(/^\|([^|\n]+)\|/gm)) {
      for (const [, name = ""] of cell.matchAll(/`([\w./]+\.tsx?)`/g)) {
        const to = resolvePath(path, name);
        if (!files.has(to) && !files.has(name)) problems.push(`${path} lists ${name}, but there is no ${to}`);
      }
    }
  }
  return problems;
};

/** Golden files are binary, so `RepositoryFiles` does not include them. */
const GOLDEN = /^tests\/formats\/v\d+\//;
/** A single-letter name such as `x.ts` is a placeholder. */
const PLACEHOLDER = /(^|\/)[a-z](_test|_soak)?(\.d)?\.ts$/;

/**
 * Checks that every file or directory mentioned in a Markdown page or a comment exists. A mention is either a
 * full path or a name in backticks.
 */
export const namedFilesExist: Check = (files) => {
  const known = new Set([...files.keys()].flatMap((path) => [path, ...parentDirectories(path)]));
  const ends = new Set(
    [...files.keys()].flatMap((path) => path.split("/").map((_, at, all) => all.slice(at).join("/"))),
  );
  const problems: string[] = [];
  for (const [path, text] of files) {
    if (path === "CHANGELOG.md" || !/\.(md|tsx?)$/.test(path)) continue;
    const prose = path.endsWith(".md") ? text : text.match(/^\s*(\/\/|\/?\*).*$/gm)?.join("\n") ?? "";
    const paths = prose.matchAll(/(?<![\w./-])(?:core|net|tests|bench)\/[\w./-]*\w(?![\w*<{])/g);
    const dead = [...paths].map(([name]) => name).filter((name) =>
      !known.has(name) && !known.has(`${name}.ts`) && !GOLDEN.test(name)
    );
    // Skip the manual, because it mentions files that the reader creates.
    for (
      const [, name = ""] of path.startsWith("docs/") ? [] : prose.matchAll(/`(?:\.*\/)*([\w./-]+\.tsx?)`/g)
    ) {
      if (!ends.has(name)) dead.push(name);
    }
    for (const name of new Set(dead)) {
      if (!PLACEHOLDER.test(name)) problems.push(`${path} mentions ${name}, which does not exist`);
    }
  }
  return problems;
};

function parentDirectories(path: string): string[] {
  const parts = path.split("/").slice(0, -1);
  return parts.map((_, at) => parts.slice(0, at + 1).join("/"));
}

function withoutCode(markdown: string): string {
  return markdown.replace(/^```.*?^```/gms, "").replace(/`[^`\n]*`/g, "");
}

/** @param names the keys of LIMITS */
export const limitsUsed = (names: readonly string[]): Check => (files) => {
  const sources = [...files].filter(([path]) => isSource(path) && !path.startsWith("core/base/limits"));
  const used = new Set(sources.flatMap(([, text]) => text.match(/\b[a-z][A-Za-z]+\b/g) ?? []));
  return names.filter((name) => !used.has(name)).map((name) =>
    `core/base/limits: ${name} is unused; enforce it or remove it`
  );
};

export const noOrphans: Check = (files) => {
  // Task scripts and package exports are entry points too.
  const named = [...(files.get("deno.json") ?? "").matchAll(/\w[\w/]*\.ts\b/g)].map(([path]) => path);
  const crossTests = [...files.keys()].filter((path) => /^(tests|bench)\/.*\.ts$/.test(path));
  const reached = reachableFrom([...PROGRAMS, ...named, ...crossTests], files);
  return [...files.keys()].filter((path) => isSource(path) && !reached.has(path)).map((path) =>
    `${path}: no entry point imports it (unit tests do not count); use it or remove it`
  );
};

export const promisesCited: Check = (files) => {
  const problems: string[] = [];
  const listed = promisesIn(files.get("core/README.md") ?? "");
  const tests = [...files].filter(([path]) => isTestRun(path) && !path.startsWith("tests/tidy/"));
  const cited = promisesIn(tests.map(([, text]) => text).join("\n"));
  for (let number = 1; number <= PROMISE_COUNT; number++) {
    if (!listed.has(number)) problems.push(`core/README.md does not list promise ${number}`);
    if (!cited.has(number)) {
      problems.push(
        `no test cites promise ${number}; write "promise ${number}" into the name of the test that guards it`,
      );
    }
  }
  for (const number of cited) {
    if (number > PROMISE_COUNT) {
      problems.push(`a test cites promise ${number}, but there are only ${PROMISE_COUNT}`);
    }
  }
  return problems;
};

/** Checks that every file that declares tests is run by some task, either directly or through an import. */
export const testsRun: Check = (files) => {
  const run = reachableFrom([...files.keys()].filter(isTestRun), files);
  return [...files].filter(([path, text]) =>
    path.endsWith("_soak_test.ts") || (/\bDeno\.test\(/.test(text) && path.endsWith(".ts") && !run.has(path))
  ).map(([path]) =>
    `${path}: name it x_test.ts, or x_soak.ts if it is a long search, so that a tier runs it`
  );
};

/** Returns the numbers cited in forms such as `promise 4`, `promises 2 and 3` or `promises 1, 5`. */
function promisesIn(text: string): Set<number> {
  const groups = [...text.matchAll(/\bpromises?\s+(\d+(?:(?:,|,? and)\s+\d+)*)/gi)];
  return new Set(groups.flatMap(([, numbers = ""]) => (numbers.match(/\d+/g) ?? []).map(Number)));
}

export const namesKept: Check = (files) =>
  [...files.keys()].filter((path) => /\.tsx?$/.test(path)).flatMap((path) => {
    const name = path.slice(directoryOf(path).length).replace(/\.tsx?$/, "");
    if (!/^[a-z][a-z0-9]*(_[a-z0-9]+)*$/.test(name)) return [`${path}: use snake_case for file names`];
    if (BANNED_NAMES.has(name)) {
      return [`${path}: "${name}" is too vague; name the file after its main export`];
    }
    return [];
  });

/** @param tasks the task names in deno.json */
export const tasksExist = (tasks: readonly string[]): Check => (files) => {
  const problems: string[] = [];
  for (const [path, text] of files) {
    if (!path.endsWith(".md")) continue;
    for (const [command, name = ""] of text.matchAll(/\b(?:deno(?:@[\d.]+)?) task ([a-z][a-z:]*)/g)) {
      if (!tasks.includes(name)) {
        problems.push(`${path}: "${command}" is not a task in deno.json`);
      }
    }
  }
  return problems;
};

/** Checks that the README contains each of `commands`. A user who has only Node installed needs these commands. */
export const readmeCommands = (commands: readonly string[]): Check => (files) =>
  commands.filter((command) => !(files.get("README.md") ?? "").includes(command)).map((command) =>
    `README.md does not give the command "${command}"`
  );
