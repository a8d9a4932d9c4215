/** Builds the requests of one seed, and sends them to a dqlite port. */
import { tupleOf } from "./client_codec.ts";
import type { Response } from "../../net/protocols/dqlite/codec/response.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { CONTENTS, nextStep, SCHEMA, type Step, textStep } from "./differential_requests.ts";
import type { WireClient } from "./wire_client.ts";

const STEPS = 250;
const PLACE = { schema: 0, databaseId: 0 } as const;

/** Returns requests that create the schema, use it at random, and read all rows. */
export function stepsOf(seed: number): Step[] {
  const random = new SeededRandom(seed);
  return [
    textStep("exec", SCHEMA),
    ...Array.from({ length: STEPS }, () => nextStep(random)),
    ...CONTENTS.map((sql) => textStep("query", sql)),
  ];
}

/** Every result fits in one response. */
export async function send(client: WireClient, { kind, sql, isPrepared, ...step }: Step): Promise<Response> {
  const parameters = tupleOf(step.parameters);
  if (!isPrepared) return await client.ask({ kind: `${kind}_sql`, ...PLACE, sql, parameters });
  const prepared = await client.ask({ kind: "prepare", ...PLACE, sql });
  if (prepared.kind !== "statement") return prepared;
  const { statementId } = prepared;
  const response = await client.ask({ kind, ...PLACE, statementId, parameters });
  await client.ask({ kind: "finalize", databaseId: 0, statementId });
  return response;
}
