/**
 * Loads the CLI and the node in a single import for `serve`. Two separate imports take 30 ms longer when
 * running from source.
 */
import "../node/start_node.ts";
import { runProgram } from "./program.ts";

export { runProgram };
