import type { NodeService } from "../../core/service/node_service.ts";

/** Methods whose results need only the fields that a test reads. */
export type SpyMethods = {
  readonly [Name in keyof NodeService]?: NodeService[Name] extends (...given: infer Given) => unknown
    ? (...given: Given) => unknown
    : never;
};

/**
 * Returns a node that records each call as its name and arguments. A method that is not in `methods` resolves
 * to its own name.
 */
export function spyNode(methods: SpyMethods = {}): { node: NodeService; calls: unknown[][] } {
  const calls: unknown[][] = [];
  const node = new Proxy({} as NodeService, {
    get: (_, name: keyof NodeService) => (...given: unknown[]) => {
      calls.push([name, ...given]);
      const method = methods[name] as ((...given: unknown[]) => unknown) | undefined;
      return method === undefined ? Promise.resolve(name) : method(...given);
    },
  });
  return { node, calls };
}
