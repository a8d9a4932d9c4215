/** Lets a test give a command any response or failure, without a cluster. */
import { Client, WalraftError } from "../../net/client/mod.ts";
import { type CapturedContext, capturedContext } from "./captured_context.ts";

/** Returns a context whose client has these methods. Every other request goes to `run`, which fails by default. */
export function stubContext(
  methods: { readonly [Name in keyof Client]?: unknown },
  run: (body: Record<string, unknown>) => Promise<object> = () =>
    Promise.reject(new Error("Unexpected request")),
): CapturedContext & { readonly client: Client } {
  const client = new Client("http://127.0.0.1:1");
  const { runner } = Client.depsOf(client);
  runner.run = async ({ body }) => ({ ...await run(JSON.parse(String(body?.(1_000) ?? "{}"))) });
  runner.open = () => Promise.reject(new Error("Unexpected download"));
  Object.assign(client, { pinned: () => client }, methods);
  return { ...capturedContext(), client };
}

/** Returns a method that fails as a node would. Only `commit_unknown` may have committed. */
export function failing(code: WalraftError["code"], field?: string): () => Promise<never> {
  const mayHaveCommitted = code === "commit_unknown";
  const details = field === undefined ? {} : { field };
  return () =>
    Promise.reject(new WalraftError({ code, message: code, retry: "never", mayHaveCommitted, details }));
}

export function returning<T>(value: T): () => Promise<T> {
  return () => Promise.resolve(value);
}
