import type { TLSSocket } from 'node:tls';
import { DerValue } from '../../../base/bytes/der.ts';

/** The field `peer` of OpenSSL's encoded session: `[3] EXPLICIT Certificate OPTIONAL`. */
const PEER_TAG = 0xa3;

/**
 * The peer's own certificate as DER, after a full or a resumed handshake; `undefined` if the peer has shown none.
 *
 * It is read from the TLS session, because `getPeerX509Certificate` never frees the issuers that the peer has sent, about
 * 4 KB each, and `getPeerCertificate` decodes every field.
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
