import type { Clock } from "../../core/base/ports.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import { Access } from "../../net/server/access/access.ts";
import { SeededRandom } from "./seeded_random.ts";

/** Returns access control for a node with no token or a single token. */
export function openAccess(node: NodeService, clock: Clock, token?: string): Access {
  return new Access(node, { clock, random: new SeededRandom(1), token });
}
