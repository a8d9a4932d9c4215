import { type Inputs, useCallback, useEffect, useState } from "preact/hooks";

export interface Loaded<T> {
  /** The most recently loaded value, which is kept while the next one loads. */
  readonly value: T | undefined;
  readonly error: unknown;
  readonly isLoading: boolean;
  readonly reload: () => void;
}

interface State<T> extends Pick<Loaded<T>, "value" | "error"> {
  /** The inputs for which the value was loaded. */
  readonly inputs: Inputs | undefined;
}

/** Runs `load` whenever an input changes. A superseded load is aborted and its result is discarded. */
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
  // Compute this flag during rendering rather than in an effect. Stale rows then never appear current, and
  // buttons are disabled without delay.
  const isLoading = state.inputs === undefined || wanted.some((input, at) => input !== state.inputs?.[at]);
  return { value: state.value, error: state.error, isLoading, reload };
}
