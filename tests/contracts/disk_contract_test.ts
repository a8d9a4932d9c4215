import { DenoDisk } from "../../core/host/deno_disk.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { diskContract, fullDiskContract } from "./disk_contract.ts";

diskContract("DenoDisk", () => {
  const root = Deno.makeTempDirSync({ prefix: "walraft_disk_" });
  return { disk: new DenoDisk(root), close: () => Deno.removeSync(root, { recursive: true }) };
});

diskContract("SimDisk", () => ({ disk: new SimDisk({ seed: 1 }), close: () => {} }));

// Only Linux has /dev/full. Other systems test only the simulated disk.
if (Deno.build.os === "linux") {
  fullDiskContract("DenoDisk", () => ({ disk: new DenoDisk("/dev"), path: "full" }));
}

fullDiskContract("SimDisk", () => ({ disk: new SimDisk({ seed: 1, capacityBytes: 100 }), path: "a" }));
