import { closeMessage, useMessages } from "./messages.ts";
import "./messages.css";

/** Displays notifications. Render it only once per page. */
export function MessageList() {
  return (
    <ul class="messages" role="log" aria-label="Messages">
      {useMessages().map(({ id, kind, text, times }) => (
        <li key={id} class={kind}>
          <span>{text}{times > 1 ? ` (${times} times)` : ""}</span>
          <button
            type="button"
            class="bare"
            aria-label="Close message"
            data-repeatable
            onClick={() => closeMessage(id)}
          >
            ×
          </button>
        </li>
      ))}
    </ul>
  );
}
