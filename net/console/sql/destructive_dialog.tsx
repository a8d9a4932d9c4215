import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatNumberOf } from "../parts/format.ts";
import type { DestructiveRequest } from "./destructive.ts";

export interface PendingConfirmation extends DestructiveRequest {
  readonly respond: (isConfirmed: boolean) => void;
}

/** Limits on the SQL shown in the dialog, so that its buttons stay in view. */
const STATEMENTS_MAX = 5;
const CHARACTERS_MAX = 200;

export function DestructiveDialog({ statements, isTransaction, effects, respond }: PendingConfirmation) {
  const subject = isTransaction ? "transaction" : "statement";
  const omitted = statements.length - STATEMENTS_MAX;
  return (
    <ConfirmDialog
      title={`Run this ${subject}?`}
      action={`Run ${subject}`}
      isDangerous
      staysOpen
      onConfirm={() => Promise.resolve(respond(true))}
      onClose={() => respond(false)}
    >
      {statements.slice(0, STATEMENTS_MAX).map(({ text, start }) => (
        <code key={start}>{text.length > CHARACTERS_MAX ? `${text.slice(0, CHARACTERS_MAX)}…` : text}</code>
      ))}
      {omitted > 0 ? <p>and {formatNumberOf(omitted, "more statement")}</p> : null}
      <p class="warning">
        {effects.map((effect) => (
          <span key={effect}>
            {effect}
            <br />
          </span>
        ))}
      </p>
      <p class="quiet">
        A dry run of the {isTransaction ? "whole transaction" : subject} found these effects.
      </p>
    </ConfirmDialog>
  );
}
