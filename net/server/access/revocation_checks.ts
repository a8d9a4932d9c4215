/** How each call avoids serving a credential that was revoked without this node knowing yet. */
import type { NodeService } from "../../../core/service/node_service.ts";

type ResultOf<K extends keyof NodeService> = NodeService[K] extends (...given: never[]) => infer R
  ? Awaited<R>
  : never;

/**
 * The calls for which the node catches up, so that its copy of the tokens is current afterward. Each function releases
 * a result that the client must not receive.
 */
export const CHECKED_AFTERWARD: {
  readonly [K in keyof NodeService]?: (result: ResultOf<K>, node: NodeService) => unknown;
} = {
  query: ({ fields: { spooled } }, node) => spooled && node.closeSpooled(spooled),
  backup: ({ chunks }) => chunks.return?.(),
  exportReplica: ({ chunks }) => chunks.return?.(),
  diff: ({ rest }) => rest.return?.(),
  openPages: (view) => view.close(),
  openPageWriter: (writer) => writer.close(),
  changes: holdsNothing,
  readChanges: holdsNothing,
  startReplica: holdsNothing,
  readFrames: holdsNothing,
  writeOutcome: holdsNothing,
  listConsumers: holdsNothing,
  listDatabases: holdsNothing,
  describeDatabase: holdsNothing,
};

/** The rare changes that consist of several calls to the leader, or have no place for a credential. */
export const CONFIRMED_FIRST: ReadonlySet<keyof NodeService> = new Set([
  "createDatabase",
  "dropDatabase",
  "restore",
  "restoreAsOf",
  "branch",
  "rollback",
  "acknowledge",
  "deleteConsumer",
  "clearMark",
  "fleetStep",
  "addMember",
  "removeMember",
  "changeMember",
  "transferLeadership",
  "beginIndexRange",
  "takeOverArchive",
]);

function holdsNothing(): void {}
