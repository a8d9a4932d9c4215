/** Connections of two SQLite versions: the system's shell, which is usually older, and the one in Deno. */
import { DatabaseSync } from "node:sqlite";
import { within } from "../support/waits.ts";

export interface Connection extends AsyncDisposable {
  /** Runs statements, which `; ` separates, until one fails. Returns their rows as the shell prints them. */
  run(sql: string): Promise<string>;
}

const END = "end of output\n";

export function insertRows(count: number, bytes = 2_000) {
  return `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${count}) ` +
    `INSERT INTO t SELECT i, randomblob(${bytes}) FROM s`;
}

export class NativeConnection implements Connection {
  readonly database: DatabaseSync;

  constructor(path: string) {
    this.database = new DatabaseSync(path);
  }

  run(sql: string) {
    const rows = () => sql.split("; ").flatMap((statement) => this.database.prepare(statement).all());
    return Promise.try(() => rows().map((row) => Object.values(row).join("|")).join("\n"));
  }

  [Symbol.asyncDispose]() {
    return Promise.resolve(this.database.close());
  }
}

export class ShellConnection implements Connection {
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #output: ReadableStreamDefaultReader<string>;

  /** @param shell a program that takes the path, and behaves like the sqlite3 shell */
  constructor(path: string, shell = ["sqlite3", "-batch", "-init", "/dev/null"]) {
    const args = ["-c", 'exec "$@" 2>&1', "sh", ...shell, path];
    this.#child = new Deno.Command("sh", { args, stdin: "piped", stdout: "piped" }).spawn();
    this.#input = this.#child.stdin.getWriter();
    this.#output = this.#child.stdout.pipeThrough(new TextDecoderStream()).getReader();
  }

  async run(sql: string) {
    const input = `${sql}${sql.startsWith(".") ? "" : ";"}\n.print ${END}`;
    // If the shell has exited, its output gives the reason.
    await this.#input.write(new TextEncoder().encode(input)).catch(() => {});
    let text = "";
    while (!text.endsWith(END)) {
      const { value } = await within(this.#output.read(), `sqlite3 to run ${sql.slice(0, 100)}`);
      if (value === undefined) throw new Error(`sqlite3 exited: ${text}`);
      text += value;
    }
    if (/error/i.test(text)) throw new Error(text);
    return text.slice(0, -END.length).trim();
  }

  kill() {
    this.#child.kill("SIGKILL");
    return within(this.#child.status, "sqlite3 to die");
  }

  async [Symbol.asyncDispose]() {
    const closed = this.#input.close().catch(() => {});
    await within(Promise.all([closed, this.#child.status]), "sqlite3 to exit").catch((error) => {
      this.#child.kill("SIGKILL");
      throw error;
    });
    await this.#output.cancel();
  }
}

/** Runs statements in a new process. */
export async function sqlite(path: string, sql: string) {
  await using connection = new ShellConnection(path);
  return await connection.run(sql);
}

/** Runs a shell script, and returns its output. */
export async function script(directory: string, text: string) {
  const args = ["-ec", `exec 2>&1; cd "$0"; ${text}`, directory];
  const command = new Deno.Command("sh", { args, env: { LC_ALL: "C" } });
  const { success, stdout } = await within(command.output(), `the script ${text.slice(0, 100)}`);
  const output = new TextDecoder().decode(stdout).trim();
  if (!success) throw new Error(output);
  return output;
}
