/** The messages that statement statistics record when an application rejects a request on purpose. */
export const DELIBERATE = {
  thrown: "The procedure threw ProcedureError",
  raised: "A trigger raised an error",
};

/** @param summary an error from the statistics. Its message may end with a source location. */
export function isDeliberate(summary: { readonly message: string }): boolean {
  return Object.values(DELIBERATE).some((start) => summary.message.startsWith(start));
}
