import { useContext, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Client, Me, TokenInfo } from "../../client/mod.ts";
import { FleetContext } from "../fleet/use_fleet.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatDay, formatTime } from "../parts/format.ts";
import { report } from "../parts/messages.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import { TokenDialog } from "./token_dialog.tsx";
import { describePermissions } from "./token_request.ts";

interface TokensPanelProps {
  readonly client: Client;
  readonly me: Me;
  readonly database: string | undefined;
}

export function TokensPanel({ client, me, database }: TokensPanelProps) {
  const { value: tokens, error, reload } = useLoaded((signal) => client.tokens({ signal }), [client]);
  const [isCreating, setIsCreating] = useState(false);
  const [revoked, setRevoked] = useState<TokenInfo>();
  const isInFleet = useContext(FleetContext) !== undefined;
  return (
    <section>
      <header class="panel-head">
        <h2>Tokens</h2>
        {isInFleet ? null : <button type="button" onClick={() => setIsCreating(true)}>New token</button>}
      </header>
      {isInFleet ? <FleetAdvice /> : null}
      {me.needsToken ? null : (
        <p class="quiet">
          This cluster does not require a token, so any client that can reach it has full access. Start the
          nodes with <code>--token-file</code> to require one.
        </p>
      )}
      {error === undefined ? null : <p role="alert">{messageOf(error)}</p>}
      {tokens === undefined
        ? null
        : tokens.length === 0
        ? <p class="quiet">No tokens yet. A token grants access to some or all databases.</p>
        : (
          <table>
            <thead>
              <tr>
                <th scope="col">Description</th>
                <th scope="col">Permissions</th>
                <th scope="col">Expires</th>
                <th scope="col">
                  <span class="unseen">Revoke</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {tokens.map((token) => (
                <TokenRow
                  key={token.id}
                  token={token}
                  isOwn={token.id === me.tokenId}
                  onRevoke={isInFleet ? undefined : () => setRevoked(token)}
                />
              ))}
            </tbody>
          </table>
        )}
      {isCreating
        ? (
          <TokenDialog
            client={client}
            database={database}
            onCreated={reload}
            onClose={() => setIsCreating(false)}
          />
        )
        : null}
      {revoked === undefined ? null : (
        <RevokeDialog
          client={client}
          token={revoked}
          onRevoked={reload}
          onClose={() => setRevoked(undefined)}
        />
      )}
    </section>
  );
}

function FleetAdvice() {
  return (
    <p class="quiet">
      The console reaches only this cluster. To create or revoke a token in the whole fleet, run{" "}
      <code>walraft token</code>.
    </p>
  );
}

interface TokenRowProps {
  readonly token: TokenInfo;
  /** Whether the user is signed in with this token. */
  readonly isOwn: boolean;
  readonly onRevoke: (() => void) | undefined;
}

function TokenRow({ token, isOwn, onRevoke }: TokenRowProps) {
  const { id, note, created, expires } = token;
  return (
    <tr>
      <th scope="row">
        {note === "" ? "–" : note}
        <small title={`Created ${formatTime(created)}`}>{id}</small>
      </th>
      <td>{describePermissions(token)}</td>
      <td class="when">{formatExpiry(expires)}</td>
      <td class="end">
        {isOwn
          ? <span class="quiet">current session</span>
          : onRevoke && (
            <button type="button" aria-label={`Revoke ${note || id}`} onClick={onRevoke}>Revoke</button>
          )}
      </td>
    </tr>
  );
}

function formatExpiry(expires: Date | undefined): string {
  if (expires === undefined) return "never";
  return expires < new Date() ? "expired" : formatDay(expires);
}

interface RevokeDialogProps {
  readonly client: Client;
  readonly token: TokenInfo;
  readonly onRevoked: () => void;
  readonly onClose: () => void;
}

function RevokeDialog({ client, token: { id, note }, onRevoked, onClose }: RevokeDialogProps) {
  const revoke = async () => {
    await client.revokeToken(id);
    report(`Revoked token ${id}`);
    onRevoked();
  };
  return (
    <ConfirmDialog
      title="Revoke token"
      action="Revoke token"
      isDangerous
      onConfirm={revoke}
      onClose={onClose}
    >
      <p>
        {note === "" ? `Token ${id}` : `The token for ${note} (${id})`}{" "}
        stops working immediately on all nodes, including open connections. This cannot be undone.
      </p>
    </ConfirmDialog>
  );
}
