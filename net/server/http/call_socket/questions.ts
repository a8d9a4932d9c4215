/** Responds to the questions of witness reads. They are not requests of the application, so no metric counts them. */
import { andThen, attempt, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { NodeService } from "../../../../core/service/node_service.ts";
import type { Testimony } from "../../../../core/service/witnesses.ts";
import type { QuestionKind } from "../../../common/call_messages.ts";
import type { HttpResponse } from "../http_message.ts";

/** A client gains nothing from learning how much longer a round takes. */
const ROUND_MS_MAX = 1_000;

/**
 * Any failure gives an empty response. The client then uses read rounds, and its queries report the error.
 * @param admit authenticates the question, and returns the client's node
 */
export function serveQuestion(
  kind: QuestionKind,
  admit: () => MaybePromise<NodeService>,
): MaybePromise<HttpResponse> {
  return attempt<readonly Testimony[], HttpResponse>(
    () => andThen(admit(), kind === "term" ? testify : listAfterRound),
    toResponse,
    () => toResponse([]),
  );
}

function testify(node: NodeService): readonly Testimony[] {
  const testimony = node.testify();
  return testimony === undefined ? [] : [testimony];
}

/** The response takes as long as the quickest read with a round, which shows the client what a witness must beat. */
function listAfterRound(node: NodeService): MaybePromise<readonly Testimony[]> {
  return node.confirmReads(ROUND_MS_MAX)?.then(() => node.listWitnesses()) ?? [];
}

function toResponse(testimonies: readonly Testimony[]): HttpResponse {
  return {
    status: 200,
    headers: [],
    body: [testimonies.map(({ nodeId, term }) => `${nodeId} ${term}`).join()],
  };
}
