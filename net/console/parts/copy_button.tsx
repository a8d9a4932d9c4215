import { useState } from "preact/hooks";
import { showError } from "./messages.ts";

/**
 * @param fieldId the ID of the element that shows the text; if the Clipboard API is unavailable, this
 * element's content is selected and copied
 */
export function CopyButton({ text, fieldId }: { readonly text: string; readonly fieldId: string }) {
  const [isCopied, setIsCopied] = useState(false);
  const copy = async () => {
    try {
      // The Clipboard API is unavailable on pages served over plain HTTP from another machine.
      const { clipboard }: { readonly clipboard?: Clipboard } = navigator;
      if (clipboard === undefined) copySelected(fieldId);
      else await clipboard.writeText(text).catch(() => copySelected(fieldId));
      setIsCopied(true);
    } catch (error) {
      showError("Cannot copy automatically; select the text and copy it manually", error);
    }
  };
  return <button type="button" onClick={copy}>{isCopied ? "Copied" : "Copy"}</button>;
}

function copySelected(fieldId: string): void {
  const field = document.getElementById(fieldId);
  if (field instanceof HTMLInputElement) field.select();
  else if (field !== null) getSelection()?.selectAllChildren(field);
  if (!document.execCommand("copy")) throw new Error("the browser denied clipboard access");
}
