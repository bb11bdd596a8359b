import type { Network, TlsSettings, TlsTrial } from '../../../common/runtime/runtime.ts';

/** Tries in memory how a node with the settings `peer` judges the certificate of a node with the settings `shown`. */
export async function tryAtPeer(network: Network, shown: TlsSettings, peer: TlsSettings): Promise<TlsTrial> {
  const { trustedCertificates, clientAuthentication } = peer;
  return (await network.checkTls!(
    { ...shown, trustedCertificates, clientAuthentication },
    { serverName: undefined },
  ))!;
}
