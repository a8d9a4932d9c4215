/** Checks that the current version supports each release's public interface, as recorded by `surface.ts`. */
import { deepEqual, ok } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { openapiLosses } from "./openapi_cover.ts";
import { type Option, readSurface, type Surface } from "./surface.ts";
import { readSurfaceTexts } from "./surface_files.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));

const releases: Surface[] = readSurfaceTexts().map((text) => JSON.parse(text));

/** Returns the names that are missing from `now`. */
const lost = (then: readonly string[], now: readonly string[]) => then.filter((name) => !now.includes(name));

/**
 * Returns the old exports that are missing from the current list (`now`). The recorded interface does not
 * list the members of derived types, so this function skips those members. `client_types_test.ts` checks them
 * instead.
 */
function lostExports(then: readonly string[], now: readonly string[] = []): string[] {
  const listed = new Set(now.filter((name) => name.includes(".")).map((name) => name.split(".")[0]));
  return lost(then, now).filter((name) => {
    const [type] = name.split(".") as [string];
    return type === name || listed.has(type) || !now.includes(type);
  });
}

/**
 * Accepted differences from the older OpenAPI document. That document allowed any number as a member ID, but
 * real IDs were always within the new bounds.
 */
const CORRECTED = ["maximum is lower", "minimum is higher"].map((change) =>
  `POST /v1/cluster/members/{member} ?member: ${change}`
);

/** An option that accepted one string may now accept several. */
const takes = (now: string, then: string) => now === then || (now === "texts" && then === "text");

function lostOptions(command: string, then: readonly Option[], now: readonly Option[] = []): string[] {
  return then.flatMap((old) => {
    const option = now.find(({ name }) => name === old.name);
    const where = `${command} --${old.name}`;
    if (option === undefined || !takes(option.kind, old.kind)) return [`${where}: ${old.kind}`];
    const choices = lost(old.choices ?? [], option.choices ?? old.choices ?? []);
    const isNarrower = (option.min ?? 0) > (old.min ?? 0) || (option.max ?? Infinity) < (old.max ?? Infinity);
    return [
      ...choices.map((choice) => `${where} ${choice}`),
      ...(isNarrower ? [`${where}: ${option.min} to ${option.max}`] : []),
      ...(option.default === old.default ? [] : [`${where}: the default was ${old.default}`]),
    ];
  });
}

Deno.test("every release's public interface is still supported", async (test) => {
  const present = await readSurface(ROOT, "");
  for (const release of releases) {
    const name = `${release.version} (${release.commit.slice(0, 7)})`;
    await test.step(`${name}: options`, () => {
      const missing = Object.entries(release.options).flatMap(([command, options]) =>
        lostOptions(command, options, present.options[command])
      );
      deepEqual(missing, []);
    });
    await test.step(`${name}: exports`, () => {
      const missing = Object.entries(release.exports).flatMap(([module, names]) =>
        lostExports(names, present.exports[module]).map((each) => `${each} of ${module}`)
      );
      deepEqual(missing, []);
    });
    await test.step(`${name}: metrics, events, dot commands and dqlite requests`, () => {
      for (const list of ["metrics", "events", "dotCommands"] as const) {
        ok(release[list].length > 0, list);
        deepEqual(lost(release[list], present[list]), []);
      }
      deepEqual({ ...present.dqliteRequests, ...release.dqliteRequests }, present.dqliteRequests);
    });
    await test.step(`${name}: HTTP API`, () =>
      deepEqual(lost(openapiLosses(release.openapi, present.openapi), CORRECTED), []));
  }
});
