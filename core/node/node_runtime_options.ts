import type { Milliseconds } from "../base/ids.ts";
import type { CallOnce, Transport } from "../base/ports.ts";
import type { StartExecutor } from "../executor/slots.ts";
import type { ShortWorkOptions } from "../executor/local_executor.ts";
import type { GroupFiles } from "../group/group_files.ts";
import type { GroupOptions } from "../group/group_options.ts";
import type { NodeIdentity } from "../log/node_identity.ts";

/** Options of a group that the member makes itself, or that are not for the rest of the node: see `Group.options`. */
type OfGroup =
  | keyof GroupFiles
  | "peers"
  | "calls"
  | "pool"
  | "slow"
  | "quarantine"
  | "beganWithFirstRelease"
  | "firstNumber"
  | "watch"
  | "onMembers"
  | "onSystemTables"
  | "onGatedEntries"
  | "onLeader";

/** Everything that a running node is made of; `open_node.ts` gets it ready. */
export interface NodeRuntimeOptions extends Omit<GroupOptions, OfGroup> {
  /** Log and databases of the group. */
  readonly files: GroupFiles;
  /** As in `node.json`. */
  readonly identity: NodeIdentity;
  /** Peer addresses where members may be found, as in `OpenNodeOptions`. */
  readonly join: readonly string[];
  readonly transport: Transport;
  readonly callOnce: CallOnce;
  readonly startExecutor: StartExecutor;
  readonly shortWork?: ShortWorkOptions;
  readonly readerCount: number;
  /** Statements that take as long are in the log; 0 or left out: none. */
  readonly slowMs?: Milliseconds;
  /** Memory of the main process. */
  readonly memoryBytes?: () => number;
}
