import { deepStrictEqual, equal, ok, throws } from "node:assert/strict";
import { MEMORY_BYTES_MIN } from "../../../core/base/resources/memory_budget.ts";
import { type Machine, servingPlan } from "./serving_plan.ts";

const MIB = 1024 * 1024;
const ALONE = { countMax: 0, isAutomatic: false, reservedBytes: 0 };

function machine(cores: number, containerBytes?: number): Machine {
  return { cores, canSharePorts: true, containerBytes };
}

function automatic(on: Machine, memory?: number): ReturnType<typeof servingPlan> {
  return servingPlan({ processes: "auto", memory }, on);
}

Deno.test("servingPlan() allows automatic processes on four or more cores, up to six", () => {
  const counts = [1, 2, 3, 4, 5, 8, 64].map((cores) => automatic(machine(cores)).countMax);
  deepStrictEqual(counts, [0, 0, 0, 2, 3, 6, 6]);
  deepStrictEqual(automatic(machine(3), 8192 * MIB), ALONE);
});

Deno.test("servingPlan() keeps automatic processes within --memory, or else within the container's limit", () => {
  const sizes = [512, 1024, 1535, 1536, 2048, 4096, 65_536].map((mib) => mib * MIB);
  const counts = [0, 0, 0, 1, 2, 6, 6];
  deepStrictEqual(sizes.map((bytes) => automatic(machine(16, 65_536 * MIB), bytes).countMax), counts);
  deepStrictEqual(sizes.map((bytes) => automatic(machine(16, bytes)).countMax), counts);
  equal(automatic(machine(16), 1024 * MIB).reservedBytes, 0);
});

Deno.test("servingPlan() never leaves less for the rest of the node as --memory grows", () => {
  for (const cores of [4, 5, 8, 64]) {
    let before = MEMORY_BYTES_MIN;
    for (let memory = MEMORY_BYTES_MIN; memory < 5_000 * MIB; memory += MIB + 1) {
      const { countMax, reservedBytes } = automatic(machine(cores), memory);
      ok(memory - reservedBytes >= before && reservedBytes >= countMax * 128 * MIB, `${cores}, ${memory}`);
      before = memory - reservedBytes;
    }
  }
});

Deno.test("servingPlan() runs a given count on any number of cores, if it fits in --memory", () => {
  const fixed = (memory?: number) => servingPlan({ processes: 2, memory }, machine(1));
  const enough = MEMORY_BYTES_MIN + 256 * MIB;
  deepStrictEqual(fixed(), { countMax: 2, isAutomatic: false, reservedBytes: 256 * MIB });
  deepStrictEqual(fixed(enough), fixed());
  throws(() => fixed(enough - 1), new RegExp(`lower --processes, or raise --memory to ${enough / MIB}MiB`));
  deepStrictEqual(servingPlan({ processes: 0, memory: MEMORY_BYTES_MIN }, machine(64)), ALONE);
});

Deno.test("servingPlan() runs no processes where a port cannot be shared", () => {
  for (const processes of ["auto", 8] as const) {
    const options = { processes, memory: MEMORY_BYTES_MIN };
    deepStrictEqual(servingPlan(options, { cores: 64, canSharePorts: false }), ALONE);
  }
});
