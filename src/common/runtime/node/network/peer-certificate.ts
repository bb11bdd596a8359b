import type { TLSSocket } from 'node:tls';
import { DerValue } from '../../../base/bytes/der.ts';

/** The field `peer` of OpenSSL's encoded session: `[3] EXPLICIT Certificate OPTIONAL`. */
const PEER_TAG = 0xa3;

/**
 * The peer's own certificate as DER, after a full or a resumed handshake; `undefined` if the peer has shown none.
 *
 * It is read from the TLS session, because Node's two functions for it leak. `getPeerX509Certificate` never frees the
 * issuers that the peer has sent, about 4 KB each. `getPeerCertificate` never frees the names in the certificate in
 * Node 23, in Node 24 before 24.12, and in Node 25.0.
 */
export function certificateOfPeer(socket: TLSSocket): Buffer | undefined {
  const session = socket.getSession();
  // Deno does not give out sessions.
  if (!session) return socket.getPeerCertificate()?.raw;
  const peer = DerValue.parse(session)
    .children()
    .find(({ tag }) => tag === PEER_TAG);
  // A view would keep the secret of the session for as long as the connection is open.
  return peer && Buffer.copyBytesFrom(peer.content);
}
