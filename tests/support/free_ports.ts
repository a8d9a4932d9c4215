import { tmpdir } from "node:os";

/**
 * The first port that tests may use. `fetch` rejects certain ports, but all of those are lower than this one.
 * The test range also excludes the ephemeral ports, because an outgoing connection could take one at any
 * time.
 */
const FIRST = 10_081;
const COUNT = 20_000;

/**
 * Finds `count` consecutive loopback ports that are currently free, and returns the first port. The choice is
 * random because tests run in parallel.
 */
export function freePorts(count: number): number {
  for (let attempt = 0; attempt < 100; attempt++) {
    const [draw = 0] = crypto.getRandomValues(new Uint32Array(1));
    const port = FIRST + draw % COUNT;
    const listeners: Deno.Listener[] = [];
    try {
      for (let i = 0; i < count; i++) listeners.push(Deno.listen({ hostname: "127.0.0.1", port: port + i }));
      if (listeners.every((_, i) => reserve(port + i))) return port;
    } catch {
      // One of the ports is in use, so try another range.
    } finally {
      for (const listener of listeners) listener.close();
    }
  }
  throw new Error(`Cannot find ${count} consecutive free ports`);
}

/** How long a port stays reserved. No test uses a port for this long. */
const RESERVATION_MS = 10 * 60_000;
const RESERVATIONS = `${tmpdir()}/walraft-test-ports-${Deno.uid()}`;

/**
 * Reserves a port by creating a marker file. The port stays unbound until its node starts. In the meantime,
 * the file prevents parallel tests from choosing the same port.
 */
function reserve(port: number): boolean {
  const path = `${RESERVATIONS}/${port}`;
  Deno.mkdirSync(RESERVATIONS, { recursive: true });
  try {
    Deno.writeTextFileSync(path, "", { createNew: true });
    return true;
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) throw error;
    const now = new Date();
    if (now.getTime() - (Deno.statSync(path).mtime?.getTime() ?? 0) < RESERVATION_MS) return false;
    Deno.utimeSync(path, now, now);
    return true;
  }
}
