/** The form of a generated script, and its text for each kind of entry point. */

/**
 * Each element is a statement with its terminator, or a marker for the shell: `.read` and `.end` enclose a
 * nested file, `.output` and `.stdout` enclose a redirection, and `.once` redirects the next statement. Every
 * subsequence of a script is a script, which keeps shrinking simple.
 */
export type Script = readonly string[];

export function statementsIn(script: Script): string[] {
  return script.filter((line) => !line.startsWith("."));
}

export interface ShellInput {
  readonly lines: readonly string[];
  /** The lines of each nested file, by path. */
  readonly files: ReadonlyMap<string, readonly string[]>;
  /** For each statement, the name of the file that receives its output, or "" for standard output. */
  readonly targets: readonly string[];
}

/** Converts the markers to dot commands that name files in `directory`. */
export function toShellInput(script: Script, directory: string): ShellInput {
  const stack: string[][] = [[]];
  const files = new Map<string, string[]>();
  const targets: string[] = [];
  let target = "";
  for (const [i, line] of script.entries()) {
    const lines = stack.at(-1)!;
    if (line === ".read") {
      const path = `${directory}/${i}.sql`;
      lines.push(`.read ${path}`);
      stack.push([]);
      files.set(path, stack.at(-1)!);
    } else if (line === ".end") {
      if (stack.length > 1) stack.pop();
    } else if (line === ".output") {
      target = `${i}.txt`;
      lines.push(`.output ${directory}/${target}`);
    } else if (line === ".stdout") {
      target = "";
      lines.push(".output stdout");
    } else if (line !== ".once") {
      const isOnce = script[i - 1] === ".once" && target === "";
      if (isOnce) lines.push(`.once ${directory}/${i}.txt`);
      lines.push(line);
      targets.push(isOnce ? `${i}.txt` : target);
    }
  }
  return { lines: stack[0]!, files, targets };
}

/** Returns the script as plain SQL. */
export function textOf(script: Script): string {
  return statementsIn(script).join("\n");
}

/** Extracts the result rows of generated statements from text in any format. */
export function outputIn(text: string): string[] {
  return text.match(/<[-\d ]+>/g) ?? [];
}

export function returnsRows(sql: string): boolean {
  return /^SELECT|RETURNING|^PRAGMA \w+ ?$/.test(sql);
}
