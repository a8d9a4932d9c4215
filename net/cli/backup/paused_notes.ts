/** The messages of the commands that pause a database, or that bring back a state whose timers are due. */
import { dueTimers } from "../../client/jobs/due_timers.ts";
import { describeError } from "../terminal/describe_error.ts";
import { type ClientContext, clusterOption } from "../connection/client_command.ts";
import { visible } from "../../common/visible_text.ts";

export function notePaused(
  name: string,
  { client, output, urlsFile }: Pick<ClientContext, "client" | "output" | "urlsFile">,
): void {
  output.stderr(
    `Note: ${name} is paused, so it runs no timers, and neither patterns nor sign-in claims select it.\n` +
      `  To resume: walraft resume ${name} ${clusterOption({ urls: client.nodes.urls, urlsFile })}\n`,
  );
}

/**
 * Names the timers that are due, because one may delete the recovered rows again. It never fails the command.
 * @param index the state to read, because the timers may already have run. Default: the current state.
 */
export async function noteDueTimers(
  name: string,
  index: number | undefined,
  advice: string,
  { client, output, signal }: ClientContext,
): Promise<void> {
  const list = (asOf: number | undefined): Promise<string[]> =>
    dueTimers(client.database(name), { signal, ...asOf !== undefined && { asOf } });
  try {
    // A cluster without history has only the current state.
    const due = await list(index).catch(() => list(undefined));
    if (due.length === 0) return;
    const names = due.join(", ");
    output.stderr(
      `Note: these timers of ${name} are due, and may change the recovered rows: ${
        visible(names)
      }; ${advice}\n`,
    );
  } catch (error) {
    if (!signal.aborted) output.stderr(`Note: cannot list the timers of ${name}: ${describeError(error)}\n`);
  }
}
