/** A peer can read and write every database, so a node that has a token accepts only authenticated peers. */
import type { ServeOptions } from "./serve_options.ts";

export const NO_PEERS_REASON =
  "a node that has a token accepts no other node without a cluster secret or --raft-tls, because any local " +
  'process could then bypass the token; run "openssl rand -hex 32 > secret", and restart all nodes together ' +
  "with --cluster-secret-file secret";

export function acceptsPeers({ token, clusterSecrets, raftTls }: ServeOptions): boolean {
  return token === undefined || clusterSecrets.length > 0 || raftTls !== undefined;
}
