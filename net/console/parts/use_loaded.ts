import { type Inputs, useCallback, useEffect, useState } from "preact/hooks";

export interface Loaded<T> {
  /** The last one that arrived: it stays while the next one is on its way. */
  readonly value: T | undefined;
  readonly error: unknown;
  readonly isLoading: boolean;
  readonly reload: () => void;
}

interface State<T> extends Pick<Loaded<T>, "value" | "error"> {
  /** Those that it was loaded for. */
  readonly inputs: Inputs | undefined;
}

/** Loads again when an input changes. An answer that nobody waits for any more is dropped, and its statement ended. */
export function useLoaded<T>(load: (signal: AbortSignal) => Promise<T>, inputs: Inputs): Loaded<T> {
  const [state, setState] = useState<State<T>>({ value: undefined, error: undefined, inputs: undefined });
  const [turn, setTurn] = useState(0);
  const wanted = [...inputs, turn];
  useEffect(() => {
    const abort = new AbortController();
    load(abort.signal).then(
      (value) => abort.signal.aborted || setState({ value, error: undefined, inputs: wanted }),
      (error) => abort.signal.aborted || setState(({ value }) => ({ value, error, inputs: wanted })),
    );
    return () => abort.abort();
  }, wanted);
  const reload = useCallback(() => setTurn((before) => before + 1), []);
  // Known at once, so that nobody sees old rows under a new heading, or uses a button that is about to be disabled.
  const isLoading = state.inputs === undefined || wanted.some((input, at) => input !== state.inputs?.[at]);
  return { value: state.value, error: state.error, isLoading, reload };
}
