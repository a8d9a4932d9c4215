/** Gives a program that a test starts, such as a mount, the edit that is active at that time. */
import { loadWithSwitches, SHARED_FILES, TRIAL_VARIABLE } from "./switches.ts";

const directory = Deno.env.get(TRIAL_VARIABLE);
if (directory !== undefined) {
  const read = (name: string): string => Deno.readTextFileSync(`${directory}/${name}`);
  const [active, reached] = [read(SHARED_FILES.active), new Set<number>()];
  loadWithSwitches(JSON.parse(read(SHARED_FILES.sources)), (id) => {
    // A test may kill this process at any time.
    if (!reached.has(id)) {
      Deno.writeTextFileSync(`${directory}/${SHARED_FILES.reached}`, `${id}\n`, { append: true });
    }
    reached.add(id);
    return String(id) === active;
  });
}
