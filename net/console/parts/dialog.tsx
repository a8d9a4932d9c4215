import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import { messageOf } from "./messages.ts";
import "./dialog.css";

interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** A window above the page. The browser keeps the focus in it and closes it with Escape. */
export function Dialog({ title, onClose, children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const latest = useRef(onClose);
  latest.current = onClose;
  useEffect(() => {
    const dialog = element.current;
    const close = () => latest.current();
    dialog?.addEventListener("close", close);
    dialog?.showModal();
    return () => {
      // The event comes later: it would close what is shown instead.
      dialog?.removeEventListener("close", close);
      dialog?.close();
    };
  }, []);
  return (
    <dialog ref={element} aria-labelledby={titleId}>
      <h2 id={titleId}>{title}</h2>
      {children}
    </dialog>
  );
}

interface ConfirmDialogProps extends DialogProps {
  /** What the button says: a verb and its object. */
  readonly action: string;
  readonly isDangerous?: boolean;
  /** Has to be typed first, for what cannot be undone. */
  readonly nameToType?: string;
  /** What follows is shown by the caller, in another dialog. */
  readonly staysOpen?: boolean;
  /** While it runs the button waits; its error is shown here. */
  readonly onConfirm: () => Promise<unknown>;
}

/** Says in `children` what will happen, and does it when the button is pressed. Closes itself when that is done. */
export function ConfirmDialog(
  { title, action, isDangerous = false, nameToType, staysOpen = false, onConfirm, onClose, children }:
    ConfirmDialogProps,
) {
  const [typed, setTyped] = useState("");
  const [isBusy, setIsBusy] = useState(false);
  const [error, setError] = useState<string>();
  const submit = async (event: Event) => {
    event.preventDefault();
    setIsBusy(true);
    setError(undefined);
    try {
      await onConfirm();
      if (!staysOpen) onClose();
    } catch (thrown) {
      setError(messageOf(thrown));
      setIsBusy(false);
    }
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <form onSubmit={submit}>
        {children}
        {nameToType === undefined ? null : (
          <label class="field">
            <span>
              Type <strong>{nameToType}</strong> to confirm
            </span>
            <input
              value={typed}
              autocomplete="off"
              spellcheck={false}
              onInput={(event) => setTyped(event.currentTarget.value)}
            />
          </label>
        )}
        {error === undefined ? null : <p role="alert">{error}</p>}
        <div class="buttons">
          <button type="button" onClick={onClose}>Cancel</button>
          <button
            type="submit"
            class={isDangerous ? "dangerous" : "primary"}
            disabled={isBusy || (nameToType !== undefined && typed !== nameToType)}
          >
            {isBusy ? "One moment…" : action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
