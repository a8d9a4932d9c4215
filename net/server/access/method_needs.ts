/** The access that each method of a node requires, and how the method notices a revocation. */
import type { NodeService } from "../../../core/service/node_service.ts";
import type { Right } from "../../common/principal.ts";

/**
 * The access that a method requires:
 * - `token`: any valid token
 * - `state`: the monitor role, or read permission on the named database
 * - `name`: the same as `state`, but permission to call the database's procedures is also enough
 * - `statement`: the access depends on the SQL statement, and `GrantedCaller` checks it
 * - `mount`: schema permission on every database of the mount
 * - a `Right`: that permission on the named database
 * - a `RoleNeed`: that role
 */
export type Need = "token" | "name" | "statement" | "state" | "mount" | Right | RoleNeed;

/**
 * A required role, and the action that the error message mentions. The role `member` means that only other
 * nodes may make the call.
 */
type RoleNeed = readonly [role: "monitor" | "admin" | "member", action: string];

type ResultOf<K extends keyof NodeService> = NodeService[K] extends (...given: never[]) => infer R
  ? Awaited<R>
  : never;

/**
 * How a method avoids serving a credential that was revoked without this node knowing yet:
 * - `first`: the node confirms the credential with a quorum round trip. This suits a rare change that consists of
 * several calls to the leader, or has no place for a credential.
 * - `leader`: the method's override sends the credential with the request, and the leader checks it.
 * - `afterward`: the node catches up for the call, and then checks its own copy again. The function releases a result
 * that the client must not receive.
 * - `local`: only the node's own copy counts. This suits only a status, a call that must work without a quorum, and a
 * call that continues a checked one.
 */
type Revocation<K extends keyof NodeService> =
  | "first"
  | "leader"
  | { readonly afterward: (result: ResultOf<K>, node: NodeService) => unknown }
  | "local";

export interface Rule<K extends keyof NodeService = never> {
  readonly need: Need;
  readonly revocation: Revocation<K>;
}

/**
 * The rule for each NodeService method or property, or `nothing` if it needs no token. A missing entry is a compile
 * error, and clients cannot access anything that is not listed.
 */
export const NEEDS: { readonly [K in keyof NodeService]: "nothing" | Rule<K> } = {
  nodeId: "nothing",
  clusterId: "nothing",
  isReady: "nothing",
  runsHere: "nothing",
  mayAwaitRestore: "nothing",
  httpAddresses: "nothing",
  traits: "nothing",
  changeIndex: "nothing",
  isPaused: "nothing",
  schemaIndex: "nothing",
  watch: "nothing",
  keepMysqlText: "nothing",
  // These reveal only node IDs and the term. A confirmation is of use only to an authorized query.
  testify: "nothing",
  listWitnesses: "nothing",
  confirmByWitness: "nothing",
  // The override authorizes the subscription, because its errors must go to the listener.
  live: "nothing",
  // Clients use this to discover the leader and the other nodes.
  cluster: { need: "token", revocation: "local" },
  traffic: { need: "token", revocation: "local" },
  listDatabases: { need: "token", revocation: { afterward: holdsNothing } },
  hasFleetStore: "nothing",
  fleetView: { need: "token", revocation: "local" },
  listMoved: { need: "token", revocation: "local" },
  describeMoved: { need: "token", revocation: "local" },
  describeMounts: { need: "token", revocation: "local" },
  locate: { need: "name", revocation: "local" },
  // The override requires the admin role for all steps but one.
  fleetStep: { need: "token", revocation: "first" },
  describeDatabase: { need: "name", revocation: { afterward: holdsNothing } },
  activity: { need: "state", revocation: "local" },
  statistics: { need: "state", revocation: "local" },
  clusterStatistics: { need: "token", revocation: "local" },
  query: {
    need: "statement",
    revocation: { afterward: ({ fields: { spooled } }, node) => spooled && node.closeSpooled(spooled) },
  },
  confirmReads: { need: "token", revocation: "local" },
  // Only an authorized query returns a result's id, and protocols never accept one from a client.
  readSpooled: { need: "token", revocation: "local" },
  closeSpooled: "nothing",
  write: { need: "statement", revocation: "leader" },
  beginTransaction: { need: "statement", revocation: "leader" },
  backup: { need: "read", revocation: { afterward: ({ chunks }) => chunks.return?.() } },
  backupFailure: { need: "read", revocation: "local" },
  changes: { need: "read", revocation: { afterward: holdsNothing } },
  readChanges: { need: "read", revocation: { afterward: holdsNothing } },
  branch: { need: "read", revocation: "first" },
  diff: { need: "read", revocation: { afterward: ({ rest }) => rest.return?.() } },
  openPages: { need: "read", revocation: { afterward: (view) => view.close() } },
  startReplica: { need: "read", revocation: { afterward: holdsNothing } },
  exportReplica: { need: "read", revocation: { afterward: ({ chunks }) => chunks.return?.() } },
  readFrames: { need: "read", revocation: { afterward: holdsNothing } },
  writeOutcome: { need: "statement", revocation: { afterward: holdsNothing } },
  // Write permission is enough. Canceling discards another client's changes, but any writer could already
  // undo those changes.
  cancel: { need: "write", revocation: "local" },
  listConsumers: { need: "read", revocation: { afterward: holdsNothing } },
  // Read permission is not enough. A consumer uses disk space, and moving or deleting it makes its owner miss changes.
  acknowledge: { need: "write", revocation: "first" },
  deleteConsumer: { need: "write", revocation: "first" },
  createDatabase: { need: "schema", revocation: "first" },
  dropDatabase: { need: "schema", revocation: "first" },
  restore: { need: "schema", revocation: "first" },
  restoreAsOf: { need: "schema", revocation: "first" },
  resume: { need: "schema", revocation: "first" },
  rollback: { need: "schema", revocation: "first" },
  // Writing raw pages can change anything, including the schema.
  openPageWriter: { need: "schema", revocation: { afterward: (writer) => writer.close() } },
  acquireMount: { need: "mount", revocation: "leader" },
  renewMount: { need: "mount", revocation: "leader" },
  recordMount: { need: "mount", revocation: "leader" },
  accessMount: { need: "mount", revocation: "leader" },
  releaseMount: { need: "mount", revocation: "leader" },
  fenceMount: { need: "mount", revocation: "leader" },
  readMount: { need: "mount", revocation: "leader" },
  commitMount: { need: "mount", revocation: "leader" },
  erase: { need: ["admin", "erase a database"], revocation: "first" },
  erasure: { need: ["admin", "look up an erasure"], revocation: "first" },
  clearMark: { need: ["admin", "unmark a database"], revocation: "first" },
  metrics: { need: ["monitor", "read the metrics"], revocation: "local" },
  checkpoint: { need: ["admin", "run a checkpoint"], revocation: "first" },
  addMember: { need: ["admin", "add a member"], revocation: "first" },
  removeMember: { need: ["admin", "remove a member"], revocation: "first" },
  changeMember: { need: ["admin", "change a member"], revocation: "first" },
  transferLeadership: { need: ["admin", "transfer leadership"], revocation: "first" },
  allowNewFormats: { need: ["admin", "complete an upgrade"], revocation: "first" },
  beginIndexRange: { need: ["admin", "start a new range of log indexes"], revocation: "first" },
  takeOverArchive: { need: ["admin", "take over an archive"], revocation: "first" },
  forward: { need: ["member", "forward a message"], revocation: "local" },
  handleForwarded: { need: ["member", "handle forwarded messages"], revocation: "local" },
};

function holdsNothing(): void {}
