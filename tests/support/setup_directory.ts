import { equal } from "node:assert/strict";
import { readdirSync } from "node:fs";
import { dirname } from "node:path";
import { runCommand } from "./run_command.ts";

/** A temporary directory for tests of `init` and `install`. The cluster's files are in `prod`. */
export class SetupDirectory implements Disposable {
  readonly root = Deno.realPathSync(Deno.makeTempDirSync({ prefix: "walraft-setup-" }));

  /** `~` in the options stands for this directory. */
  tryInit(options: string): ReturnType<typeof runCommand> {
    const words = options.split(" ").filter(Boolean).map((word) => word.replace("~", this.root));
    return runCommand("init", `${this.root}/prod`, ...words);
  }

  async init(options: string): Promise<string> {
    const { code, out, err } = await this.tryInit(options);
    equal(code, 0, err);
    return out + err;
  }

  read(path: string): string {
    return Deno.readTextFileSync(`${this.root}/${path}`);
  }

  json(path: string): Record<string, unknown> {
    return JSON.parse(this.read(path));
  }

  write(path: string, text: string): void {
    Deno.mkdirSync(dirname(`${this.root}/${path}`), { recursive: true });
    Deno.writeTextFileSync(`${this.root}/${path}`, text);
  }

  edit(path: string, changes: object): void {
    this.write(path, JSON.stringify({ ...this.json(path), ...changes }));
  }

  remove(path: string): void {
    Deno.removeSync(`${this.root}/${path}`, { recursive: true });
  }

  mode(path: string): number {
    return Deno.statSync(`${this.root}/${path}`).mode! & 0o777;
  }

  /** Returns the mode and content of every entry by its path. */
  snapshot(): Record<string, string> {
    const paths = readdirSync(this.root, { recursive: true }) as string[];
    const content = (path: string): string =>
      Deno.statSync(`${this.root}/${path}`).isFile ? this.read(path) : "";
    return Object.fromEntries(paths.map((path) => [path, `${this.mode(path)} ${content(path)}`]));
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.root, { recursive: true });
  }
}
