import { useId, useState } from "preact/hooks";
import type { Client, Grant } from "../../client/mod.ts";
import { CopyButton } from "../parts/copy_button.tsx";
import { ConfirmDialog, Dialog } from "../parts/dialog.tsx";
import { TextField } from "../parts/text_field.tsx";
import { type TokenForm, toTokenRequest } from "./token_request.ts";

interface TokenDialogProps {
  readonly client: Client;
  /** The initial value of the databases field. */
  readonly database: string | undefined;
  readonly onCreated: () => void;
  readonly onClose: () => void;
}

/** Asks for a new token's permissions, then displays the token. */
export function TokenDialog({ client, database = "", onCreated, onClose }: TokenDialogProps) {
  const [form, setForm] = useState<TokenForm>({
    role: "client",
    databases: database,
    right: "write",
    days: "",
    note: "",
  });
  const [token, setToken] = useState<string>();
  if (token !== undefined) return <SecretDialog token={token} onClose={onClose} />;
  const create = async () => {
    const created = await client.createToken(toTokenRequest(form));
    setToken(created.token);
    onCreated();
  };
  const set = (change: Partial<TokenForm>) => setForm({ ...form, ...change });
  return (
    <ConfirmDialog title="New token" action="Create token" staysOpen onConfirm={create} onClose={onClose}>
      <TextField
        label="Description"
        value={form.note}
        placeholder="Anna's laptop, shop backend, …"
        onChange={(note) => set({ note })}
      />
      <label class="field">
        <span>Permissions</span>
        <select
          value={form.role === "client" ? form.right : form.role}
          onChange={({ currentTarget: { value } }) =>
            set(
              value === "admin" || value === "monitor"
                ? { role: value }
                : { role: "client", right: value as Grant["right"] },
            )}
        >
          <option value="call">call procedures only</option>
          <option value="read">read databases</option>
          <option value="write">read and write databases</option>
          <option value="schema">also create and drop tables and databases</option>
          <option value="monitor">monitor the cluster (no data access)</option>
          <option value="admin">full access (admin)</option>
        </select>
      </label>
      {form.role !== "client" ? null : (
        <TextField
          label="Databases, such as shop or customer-*"
          value={form.databases}
          required
          spellcheck={false}
          onChange={(databases) => set({ databases })}
        />
      )}
      <label class="field">
        <span>Expires</span>
        <select
          value={form.days}
          onChange={({ currentTarget }) => set({ days: currentTarget.value })}
        >
          <option value="">never</option>
          <option value="1">in a day</option>
          <option value="30">in 30 days</option>
          <option value="365">in a year</option>
        </select>
      </label>
    </ConfirmDialog>
  );
}

function SecretDialog({ token, onClose }: { readonly token: string; readonly onClose: () => void }) {
  const fieldId = useId();
  return (
    <Dialog title="Token created" onClose={onClose}>
      <p>Copy the token now. The cluster stores only its hash and cannot show it again.</p>
      <div class="secret">
        <input
          id={fieldId}
          class="mono"
          readonly
          aria-label="Token"
          value={token}
          onFocus={({ currentTarget }) => currentTarget.select()}
        />
        <CopyButton text={token} fieldId={fieldId} />
      </div>
      <div class="buttons">
        <button type="button" class="primary" onClick={onClose}>Done</button>
      </div>
    </Dialog>
  );
}
