/** Adds node names to the server log events that identify nodes by ID. */
import type { NodeId } from "../../base/ids.ts";
import type { EventName } from "../../base/monitoring/log_events.ts";
import type { EventSink } from "../../base/ports.ts";
import { type Member, nameOf } from "../../raft/membership.ts";

/** For each event, the field that receives the name and the field that holds the ID. The default ID is this node's. */
const FIELDS: { readonly [Name in EventName]?: readonly [name: string, id?: string] } = {
  became_leader: ["name"],
  stepped_down: ["name"],
  became_follower: ["leaderName", "leader"],
  leadership_returned: ["toName", "to"],
  transfer_aborted: ["toName", "to"],
  node_unreachable: ["name", "id"],
  node_reachable: ["name", "id"],
  member_added: ["name", "id"],
  member_changed: ["name", "id"],
  member_promoted: ["name", "id"],
  promotion_failed: ["name", "id"],
  member_too_old: ["name", "member"],
  member_found: ["name", "member"],
};

/** The name follows the other fields, because programs read them by position. A node without a name adds no field. */
export function namedEvents(sink: EventSink, nodeId: NodeId, members: () => readonly Member[]): EventSink {
  return {
    event(event, facts) {
      const [nameField, idField] = FIELDS[event] ?? [];
      if (nameField === undefined) return sink.event(event, facts);
      const id = idField === undefined ? nodeId : facts[idField];
      const name = nameOf(members().find((member) => member.id === id));
      sink.event(event, name === undefined ? facts : { ...facts, [nameField]: name });
    },
  };
}
