import { deepStrictEqual } from "node:assert/strict";
import { type Placement, Placements } from "./placements.ts";

const placement = (state: Placement["state"], epoch: number): Placement => ({
  name: "shop",
  state,
  epoch,
  cluster: "b",
});

Deno.test("a truncation reverts a placement, and the name is then no longer pending", () => {
  const placements = new Placements();
  placements.append(5, { placements: [placement("sealed", 1)] });
  placements.append(6, { placements: [placement("here", 1)] });
  placements.append(7, { placements: [placement("sealed", 2)] });
  placements.forgetThrough(6);
  deepStrictEqual(
    [placements.at("shop", 6), placements.at("shop")],
    [placement("here", 1), placement("sealed", 2)],
  );
  placements.dropFrom(7);
  deepStrictEqual([placements.at("shop"), [...placements.mayBePending]], [placement("here", 1), []]);
});
