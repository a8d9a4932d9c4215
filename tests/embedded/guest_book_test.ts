import { strictEqual } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { PERMISSIONS, V8_FLAGS } from "../../net/cli/self_command.ts";
import { eventually } from "../cluster/process_cluster.ts";
import { freePorts } from "../support/free_ports.ts";

const PROGRAM = fileURLToPath(new URL("./guest_book.ts", import.meta.url));

class GuestBook {
  readonly directory = Deno.makeTempDirSync({ prefix: "walraft-embedded-" });
  readonly #ports = freePorts(6);
  readonly #processes = new Map<number, Deno.ChildProcess>();

  start(number: number): void {
    const args = [number, this.directory, this.#ports, this.#ports + 3].map(String);
    const command = new Deno.Command(Deno.execPath(), {
      args: ["run", ...PERMISSIONS, "--no-check", V8_FLAGS, PROGRAM, ...args],
      stdin: "null",
    });
    this.#processes.set(number, command.spawn());
  }

  async end(number: number, signal: Deno.Signal): Promise<Deno.CommandStatus> {
    const process = this.#processes.get(number) as Deno.ChildProcess;
    this.#processes.delete(number);
    process.kill(signal);
    return await process.status;
  }

  async visit(number: number, query = ""): Promise<string> {
    return await (await fetch(`http://127.0.0.1:${this.#ports + 2 + number}/${query}`)).text();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((number) => this.end(number, "SIGKILL")));
    await Deno.remove(this.directory, { recursive: true });
  }
}

Deno.test("embedded nodes continue when one is killed, and it catches up after a restart", async () => {
  await using book = new GuestBook();
  for (const number of [1, 2, 3]) book.start(number);
  for (const number of [1, 2, 3]) {
    await eventually(`program ${number} answers`, async () => (await book.visit(number)) !== undefined);
  }
  strictEqual(await book.visit(1, "?name=Ada"), "Ada\n");
  strictEqual(await book.visit(2, "?name=Grace"), "Ada\nGrace\n");

  await book.end(1, "SIGKILL");
  strictEqual(await book.visit(2, "?name=Edsger"), "Ada\nGrace\nEdsger\n");
  strictEqual(await book.visit(3, "?name=Barbara"), "Ada\nGrace\nEdsger\nBarbara\n");

  book.start(1);
  await eventually("program 1 responds again", async () => (await book.visit(1)) !== undefined);
  strictEqual(await book.visit(1), "Ada\nGrace\nEdsger\nBarbara\n");
  strictEqual((await book.end(3, "SIGTERM")).code, 0);
});
