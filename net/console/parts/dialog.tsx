import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import "./dialog.css";

interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** A modal dialog. The browser traps the focus inside it and closes it on Escape. */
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
      // Remove the listener before closing this dialog. The close event is asynchronous, so a remaining
      // listener could close the next dialog.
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
  /** The confirmation button's label, such as "Drop database". */
  readonly action: string;
  readonly isDangerous?: boolean;
  /** A name that the user must type to confirm an irreversible action. */
  readonly nameToType?: string;
  /** Whether to skip `onClose` after success, because the caller replaces the dialog. */
  readonly staysOpen?: boolean;
  /** The button is disabled while this runs, and any error appears in the dialog. */
  readonly onConfirm: () => Promise<unknown>;
}

/** Asks the user to confirm the action described in `children`, runs it, and closes on success. */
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
            {isBusy ? "Working…" : action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
