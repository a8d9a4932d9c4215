/** The program where a node is to run: `main.ts` loads both in one step, since two take 30 ms longer from source. */
import "../server/start_node.ts";
import { runProgram } from "./program.ts";

export { runProgram };
