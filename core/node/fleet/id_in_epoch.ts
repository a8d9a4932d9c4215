import { NodeError } from "../../base/errors.ts";
import type { DatabaseId } from "../../base/ids.ts";
import type { DatabaseDescription } from "../../service/databases.ts";

/**
 * Turns an epoch into a condition that the leader checks with the drop. A database that leaves and returns gets a
 * new ID.
 * @throws NodeError fleet_refused
 */
export function idInEpoch({ name, id, epoch }: DatabaseDescription, expected: number): DatabaseId {
  if (epoch === expected) return id;
  throw new NodeError(
    "fleet_refused",
    `Cannot drop database ${name} in epoch ${expected}: its epoch is ${
      epoch ?? "unknown to this cluster"
    }; ` +
      "nothing was changed; describe the database, and drop it again if that is still intended",
  );
}
