import { useLayoutEffect, useRef, useState } from "preact/hooks";

interface EnterFormProps {
  /** Why signing in failed, or empty if no token has been tried. */
  readonly problem: string;
  readonly onEnter: (token: string) => void;
}

export function EnterForm({ problem, onEnter }: EnterFormProps) {
  const [token, setToken] = useState("");
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => field.current?.focus(), []);
  return (
    <form
      class="enter"
      onSubmit={(event) => {
        event.preventDefault();
        onEnter(token.trim());
      }}
    >
      <h1>walraft</h1>
      <label class="field">
        <span>Token</span>
        <input
          ref={field}
          type="password"
          autocomplete="off"
          required
          value={token}
          onInput={(event) => setToken(event.currentTarget.value)}
        />
      </label>
      {problem === "" ? null : <p role="alert">{problem}</p>}
      <button type="submit" class="primary">Sign in</button>
      <p class="hint">
        Enter the cluster's token or one from{" "}
        <code>walraft token create</code>. It is stored until this tab is closed.
      </p>
    </form>
  );
}
