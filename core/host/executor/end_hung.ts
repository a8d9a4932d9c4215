import { outputOf } from "../optional_program.ts";

/**
 * A shell script that watches the process `$0` for up to 5 s and then kills it. It prints `idle` unless the
 * process used another 0.2 s of CPU time. An interruptible statement would have noticed its timeout by then,
 * even on a busy machine. A suspended or I/O-blocked process uses less. A shell is needed because Deno cannot
 * read /proc without `--allow-all`. Times are in hundredths of a second, and wrap every minute with `ps`.
 */
const END_HUNG = `first= looks=0
while [ $((looks += 1)) -le 50 ]; do
  if read -r line <"/proc/$0/stat"; then
    set -- \${line##*) }
    ticks=$((\${12} + \${13}))
  elif line=$(ps -o time= -p "$0"); then
    IFS='., '
    set -- \${line##*:} 00
    ticks=1$1$2
  else
    kill -9 "$0" || echo idle; exit
  fi
  if [ $(((ticks - \${first:=$ticks} + 6000) % 6000)) -ge 20 ] || ! sleep 0.1; then kill -9 "$0"; exit; fi
done
kill -9 "$0"; echo idle`;

/**
 * Tries to kill a hung executor, and returns whether its SQL was at fault. If that cannot be measured, the SQL
 * is blamed, because it could otherwise hang executors forever.
 */
export async function endHung(processId: number): Promise<boolean> {
  return await outputOf("/bin/sh", ["-c", END_HUNG, String(processId)]) !== "idle\n";
}
