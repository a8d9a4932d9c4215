/** Finds what a test needs, from its own code and its fixtures. */
import { referencesOf } from "../tidy/import_graph.ts";
import { isTest } from "../tidy/import_rules.ts";
import type { RepositoryFiles } from "../tidy/repository_files.ts";
import { isTestFile } from "./tiers.ts";

/** The programs that `.ci/install` can install for the CI tier. A test needs one if its code has the name in quotes. */
export const PROGRAMS: readonly string[] = [
  ...[
    "actionlint",
    "busybox",
    "chromium-headless-shell",
    "dqlite",
    "fusermount3",
    "haproxy",
    "initdb",
    "ip",
    "java",
    "litestream",
  ],
  ...["mariadbd", "minio", "mvn", "mysql", "mysqld", "nginx", "php", "promtool", "python3"],
  ...["python3.13", "shellcheck", "sqlite3", "strace", "weed"],
];
/** Protocols have these names too, so their packages' names are searched instead. */
const MENTIONS: Readonly<Record<string, string>> = { dqlite: "go-dqlite", mysql: "mariadb-client" };

const COMMENT_LINE = /^\s*(\/\/|\/?\*).*$/gm;
const MANUAL_PATH = /["`/}]docs\/|\.md["`]/;

/** Whether the file is only documentation. */
export function isManual(path: string): boolean {
  return path.startsWith("docs/") || path.endsWith(".md");
}

export class TestCode {
  readonly #files: RepositoryFiles;
  readonly #references = new Map<string, readonly string[]>();

  constructor(files: RepositoryFiles) {
    this.#files = files;
  }

  /** Returns the test file and the test code that it loads. The source is not followed, because most tests load most of it. */
  filesOf(test: string): Set<string> {
    const reached = new Set([test]);
    for (const path of reached) {
      const references = this.#references.get(path) ??
        referencesOf(path, this.#files.get(path) ?? "").filter(isTest);
      this.#references.set(path, references);
      for (const reference of references) reached.add(reference);
    }
    return reached;
  }

  hasTestsIn(directory: string): boolean {
    return this.#files.keys().some((path) => path.startsWith(directory) && isTestFile(path));
  }

  /** Whether the test has a matrix or a size that CI covers only in part. */
  hasMatrix(test: string): boolean {
    return this.filesOf(test).has("tests/support/rotation.ts");
  }

  readsManual(test: string): boolean {
    const files = this.filesOf(test);
    return files.has("tests/tidy/repository_files.ts") ||
      this.#codeOf(files).some((code) => MANUAL_PATH.test(code));
  }

  programsOf(tests: readonly string[]): string[] {
    const codes = this.#codeOf(new Set(tests.flatMap((test) => [...this.filesOf(test)])));
    return PROGRAMS.filter((name) => codes.some((code) => code.includes(MENTIONS[name] ?? `"${name}"`)));
  }

  #codeOf(paths: ReadonlySet<string>): string[] {
    return Array.from(paths, (path) => (this.#files.get(path) ?? "").replace(COMMENT_LINE, ""));
  }
}
