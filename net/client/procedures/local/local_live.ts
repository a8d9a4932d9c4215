/** Serves `POST /v1/live` for `local()` by rerunning every query after each write. */

interface Subscription {
  readonly sql?: string;
  readonly params?: unknown;
  readonly call?: string;
  readonly input?: string;
  hash?: string;
}

export interface LiveSource {
  /** Serves a read-only request on committed data. The path is relative to the database. */
  read(path: string, body: string): Promise<Response>;
  /** The callbacks that run after each write. */
  readonly waiting: Set<() => void>;
}

const UTF8 = new TextEncoder();

/** The stream sends no keepalive comments, so the client reopens it when it is idle. That is harmless. */
export function liveResponse(body: string, { read, waiting }: LiveSource): Response {
  const active = new Map((JSON.parse(body) as { subscriptions: Subscription[] }).subscriptions.entries());
  let isOutdated = true;
  let wake = (): void => {};
  const onWrite = (): void => {
    isOutdated = true;
    wake();
  };
  const rerun = async (): Promise<string> => {
    let text = "";
    for (const [subscription, each] of active) {
      const { sql, params, call, input = "null" } = each;
      const response = await (call === undefined
        ? read("query", JSON.stringify({ sql, params }))
        : read(`call/${call.replace(".", "/")}?level=stale`, input));
      const { index, ...result } = await response.json();
      const hash = JSON.stringify(result);
      if (hash !== each.hash) {
        text += `data: ${JSON.stringify({ ...result, subscription, index, hash })}\n\n`;
      }
      each.hash = hash;
      if (!response.ok) {
        active.delete(subscription);
      }
    }
    return text;
  };
  waiting.add(onWrite);
  return new Response(
    new ReadableStream({
      async pull(controller) {
        if (!isOutdated) await new Promise<void>((resolve) => wake = resolve);
        isOutdated = false;
        controller.enqueue(UTF8.encode(await rerun()));
      },
      cancel() {
        active.clear();
        waiting.delete(onWrite);
      },
    }),
  );
}
