/** Checks that the healthy nodes serve requests while a minority is sick. */
import { NodeError } from "../../core/base/errors.ts";
import type { Clock } from "../../core/base/ports.ts";
import { sleep } from "../../core/base/async/sleep.ts";
import type { Clients } from "./clients.ts";
import type { Machine } from "./sim_cluster.ts";

const DATABASE = "progress";
const ROUNDS = 3;
const PAUSE_MS = 200;
/** The time for all rounds. It allows for several failovers, and a request that hangs uses all of it. */
const PROGRESS_MS_MAX = 30_000;

/**
 * Writes and reads through one machine, retrying as a client would.
 * @throws Error if the requests do not succeed in time
 */
export async function checkProgress(clients: Clients, clock: Clock, machine: Machine): Promise<void> {
  const deadlineMs = clock.nowMs() + PROGRESS_MS_MAX;
  const retrying = async (request: (timeoutMs: number) => Promise<unknown>): Promise<void> => {
    for (;;) {
      try {
        return void await request(deadlineMs - clock.nowMs());
      } catch (error) {
        if (!(error instanceof NodeError) || clock.nowMs() + PAUSE_MS >= deadlineMs) throw error;
      }
      await sleep(clock, PAUSE_MS);
    }
  };
  for (let round = 1; round <= ROUNDS; round++) {
    // A new table needs an executor, and its creation fails if it runs twice.
    const table = `t_${machine.slot}_${round}`;
    await retrying((timeoutMs) =>
      clients.write(machine, DATABASE, [`CREATE TABLE ${table} (a)`], { idempotencyKey: table, timeoutMs })
    );
    await retrying((timeoutMs) => clients.rows(machine, DATABASE, `SELECT a FROM ${table}`, { timeoutMs }));
    await sleep(clock, PAUSE_MS);
  }
}
