import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { inRange } from "../../base/names/name_range.ts";
import { sleepUntil } from "../../base/async/sleep.ts";
import type { GroupHandlers } from "../group_calls.ts";
import type { FleetDeps } from "./fleet_deps.ts";
import type { GroupFleet } from "./group_fleet.ts";

type FleetHandlers = Pick<GroupHandlers, Extract<keyof GroupHandlers, `fleet_${string}`>>;

export function fleetHandlers(
  fleet: GroupFleet | undefined,
  { writes, clock, nodeId, store }: Pick<FleetDeps, "writes" | "clock" | "nodeId" | "store">,
): FleetHandlers {
  const until = (timeoutMs: Milliseconds): Milliseconds => clock.nowMs() + timeoutMs;
  const requireFleet = (): GroupFleet => {
    if (fleet !== undefined) return fleet;
    throw new NodeError("fleet_refused", `Cannot use a fleet: start node ${nodeId} with --fleet too`);
  };
  return {
    fleet_report: () => Promise.resolve(fleet?.report() ?? { store: null, checked: null }),
    fleet_step: async ({ step, request }, timeoutMs) =>
      await requireFleet().step(step, request, until(timeoutMs)),
    async fleet_view(_request, timeoutMs) {
      await writes.confirmTip(until(timeoutMs));
      return fleet?.view() ?? null;
    },
    async fleet_locate({ name }, timeoutMs) {
      const deadlineMs = until(timeoutMs);
      // Only the leader knows of a seal that waits for the write lock.
      await sleepUntil(clock, () => !store.placements.sealing.has(name), deadlineMs);
      await writes.confirmTip(deadlineMs);
      if (fleet === undefined) return { state: "here" };
      const { locator, owners } = fleet;
      const location = await locator.locate(name, deadlineMs);
      if (location !== undefined) return location;
      await owners.catchUp(name, deadlineMs);
      return await locator.locate(name, deadlineMs) ?? null;
    },
    async fleet_moved(range, timeoutMs) {
      await writes.confirmTip(until(timeoutMs));
      const { placements, publishedIndex } = store;
      // A database that has returned since the client's other listing is `here`, and has an arrival.
      const moved = placements.all(publishedIndex).filter(({ state, arrival }) =>
        state !== "here" || arrival
      );
      const matching = inRange([...moved], { ...range, limit: undefined }).map(({ name }) => name);
      return matching.sort().slice(0, range.limit);
    },
    async fleet_describe_moved(range, timeoutMs) {
      await writes.confirmTip(until(timeoutMs));
      const matching = inRange([...store.placements.all(store.publishedIndex)], {
        ...range,
        limit: undefined,
      });
      const page = matching.sort((a, b) => a.name < b.name ? -1 : 1).slice(0, range.limit);
      return page.map(({ name, epoch, state, cluster }) => ({
        name,
        epoch,
        ...state === "away" && { to: cluster },
        ...state === "here" && store.find(name) === undefined && { vacant: true },
      }));
    },
  };
}
