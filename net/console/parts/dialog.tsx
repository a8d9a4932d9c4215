import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Database } from "../../client/mod.ts";
import { useAction } from "./use_action.ts";
import "./dialog.css";

interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/**
 * A modal dialog. The browser traps the focus inside it and closes it on Escape.
 * @param isLocked whether to ignore Escape, because a request that cannot be canceled is in flight
 */
export function Dialog(
  { title, isLocked = false, onClose, children }: DialogProps & { readonly isLocked?: boolean },
) {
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
    <dialog
      ref={element}
      aria-labelledby={titleId}
      closedby={isLocked ? "none" : undefined}
      onCancel={(event) => isLocked && event.preventDefault()}
    >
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
  /** False disables the confirmation button. */
  readonly isReady?: boolean;
  /** Whether closing the dialog aborts `onConfirm`. Otherwise, it cannot be closed while that runs. */
  readonly isAbortable?: boolean;
  /** The database that `onConfirm` writes to, which lets the user retry after an unknown outcome. */
  readonly database?: Database;
  /** The button is disabled while this runs, and any error appears in the dialog. */
  readonly onConfirm: () => Promise<unknown>;
}

/** Asks the user to confirm the action described in `children`, runs it, and closes on success. */
export function ConfirmDialog(props: ConfirmDialogProps) {
  const { title, action, nameToType, database, onConfirm, onClose, children } = props;
  const { isDangerous = false, staysOpen = false, isReady = true, isAbortable = false } = props;
  const [typed, setTyped] = useState("");
  const { isBusy, isBlocked, error, start } = useAction(
    `${action} failed`,
    staysOpen ? undefined : onClose,
    database,
  );
  const isLocked = isBusy && !isAbortable;
  const submit = (event: Event) => {
    event.preventDefault();
    start(onConfirm);
  };
  return (
    <Dialog title={title} isLocked={isLocked} onClose={onClose}>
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
        {error === undefined ? null : <p role="alert">{messageOf(error)}</p>}
        <div class="buttons">
          <button type="button" disabled={isLocked} onClick={onClose}>
            {isBlocked ? "Close" : "Cancel"}
          </button>
          <button
            type="submit"
            class={isDangerous ? "dangerous" : "primary"}
            disabled={isBusy || isBlocked || !isReady || (nameToType !== undefined && typed !== nameToType)}
          >
            {isBusy ? "Working…" : action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
