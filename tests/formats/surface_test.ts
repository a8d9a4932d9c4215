/** Checks that the current version supports the last release's public interface, except for announced changes. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { LAST_RELEASE } from "../cluster/older_program.ts";
import { REMOVED } from "../releases/announced.ts";
import { openapiLosses } from "./openapi_cover.ts";
import { type Option, readSurface, type Surface, SURFACE_FILE } from "./surface.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));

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

/** Describes each part of the release's interface that the present one lacks or has changed. */
function losses(release: Surface, present: Surface): string[] {
  const lists = (["metrics", "events", "dotCommands"] as const).flatMap((list) => {
    ok(release[list].length > 0, list);
    return lost(release[list], present[list]).map((name) => `${list}: ${name}`);
  });
  return [
    ...Object.entries(release.options).flatMap(([command, options]) =>
      lostOptions(command, options, present.options[command])
    ),
    ...Object.entries(release.exports).flatMap(([module, names]) =>
      module in present.exports
        ? lostExports(names, present.exports[module]).map((each) => `${each} of ${module}`)
        : [`module ${module}`]
    ),
    ...lists,
    ...Object.entries(release.dqliteRequests).filter(([kind, type]) => present.dqliteRequests[kind] !== type)
      .map(([kind]) => `dqlite request ${kind}`),
    ...openapiLosses(release.openapi, present.openapi),
  ];
}

Deno.test("the last release's public interface is still supported, except for announced removals", async () => {
  const release: Surface = JSON.parse(Deno.readTextFileSync(SURFACE_FILE));
  equal(release.commit, LAST_RELEASE, "record the last release with surface.ts");
  const found = losses(release, await readSurface(ROOT, ""));
  const unannounced = found.filter((loss) => !REMOVED.some(({ losses }) => losses.test(loss)));
  ok(
    unannounced.length === 0,
    `Restore these, or list them in releases/announced.ts:\n${unannounced.join("\n")}`,
  );
  deepEqual(
    REMOVED.filter(({ losses }) => !found.some((loss) => losses.test(loss))),
    [],
    "nothing was removed",
  );
});
