import { constants, X509Certificate } from 'node:crypto';
import * as tls from 'node:tls';
import { hasSigned, pathOf } from '../../certificate-path.ts';
import type { TlsSettings } from '../../runtime.ts';
import { UntrustedPeerError } from '../../tls-failure.ts';
import { explainRefusal, explainWeakness } from './certificate-fault.ts';
import { handleOf, type VerifyError, verifyChain } from './verify-chain.ts';

/** OpenSSL needs a name for the sessions that clients can resume. */
const SESSION_CONTEXT = 'odradek';
/** The most certificates of a peer that a second verification looks at. Java takes no more than this. */
const CHAIN_LENGTH_MAX = 10;
/** The most certificates that are remembered for resumed sessions. */
const ADMITTED_MAX = 10_000;

/** Anybody can get a certificate from a public authority, so those count only for servers, whose names are checked. */
const NO_TRUST_STORE = {
  fault: 'the listener has no trust store, so it trusts no client',
  advice: 'Set ssl.truststore.location to the certificate of the authority of your clients',
  isUnknownAuthority: false,
};

const contexts = new WeakMap<TlsSettings, TlsContext>();

/**
 * OpenSSL's context for one {@link TlsSettings}, and the verdict on the certificates of peers.
 *
 * OpenSSL tries only the first trusted certificate with the name of an issuer, unless key identifiers tell them apart.
 * Java tries all. So a refused chain is verified again, against each trusted certificate alone that has signed a part
 * of it. Every verdict is OpenSSL's: a peer is admitted only if a trust store with that one certificate admits it.
 */
export class TlsContext {
  private readonly settings: TlsSettings;
  private whole: tls.SecureContext | undefined;
  /** The trusted certificates, the latest expiry first. They are parsed at the first refusal. */
  private trusted: readonly X509Certificate[] | undefined;
  private readonly narrowed = new Map<X509Certificate, tls.SecureContext>();
  /** The peers that the second verification has admitted. A resumed session has the first verdict, and no chain. */
  private readonly admitted = new Set<string>();

  private constructor(settings: TlsSettings) {
    this.settings = settings;
  }

  /** The context is kept for as long as its settings are in use. */
  static of(settings: TlsSettings): TlsContext {
    if (!contexts.has(settings)) contexts.set(settings, new TlsContext(settings));
    return contexts.get(settings)!;
  }

  /** Throws an error that says why the settings cannot be used. */
  get secureContext(): tls.SecureContext {
    try {
      this.whole ??= tls.createSecureContext(contextOptions(this.settings));
      return this.whole;
    } catch (error) {
      const reason = explainWeakness(error as Error, certificatesIn(this.settings.certificateChain ?? ''));
      throw reason === undefined ? error : new Error(reason);
    }
  }

  /** Makes Node use {@link refusalOf} for the certificate of a server. Node still checks the host name itself. */
  verifyServerOf(socket: tls.TLSSocket): void {
    socket.prependOnceListener('secure', () => {
      const refusal = this.refusalOf(socket, 'server');
      handleOf(socket)!.verifyError = () => refusal;
    });
  }

  /**
   * Returns why the certificate of a peer is refused, or `undefined` if it is admitted. Call it during the event
   * `secure`.
   */
  refusalOf(socket: tls.TLSSocket, peer: 'client' | 'server'): VerifyError | UntrustedPeerError | undefined {
    if (peer === 'client' && this.settings.trustedCertificates === undefined)
      return new UntrustedPeerError(peer, 'CERT_UNTRUSTED', NO_TRUST_STORE);
    const first = handleOf(socket)!.verifyError();
    if (!first) return undefined;
    try {
      const chain = chainOf(socket);
      if (chain.length === 0) return first;
      const key = `${peer} ${chain[0]!.fingerprint256}`;
      if (socket.isSessionReused() && this.admitted.has(key)) return undefined;
      const error = this.verifyAgain(chain, peer, first);
      if (error !== undefined) return explainRefusal(error, peer, chain, this.trusted);
      this.admitted.delete(key);
      if (this.admitted.add(key).size > ADMITTED_MAX)
        this.admitted.delete(this.admitted.keys().next().value!);
      return undefined;
    } catch {
      // Node cannot represent a part of the peer's certificates.
      return first;
    }
  }

  private verifyAgain(
    chain: readonly X509Certificate[],
    peer: 'client' | 'server',
    first: VerifyError,
  ): VerifyError | undefined {
    const { trustedCertificates } = this.settings;
    if (trustedCertificates === undefined) return first;
    this.trusted ??= certificatesIn(trustedCertificates).sort(
      (a, b) => Date.parse(b.validTo) - Date.parse(a.validTo),
    );
    const path = pathOf(chain[0]!, chain.slice(1));
    let error: VerifyError | undefined;
    for (const anchor of this.trusted) {
      if (!path.some(each => hasSigned(anchor, each))) continue;
      const verdict = verifyChain(chain, peer, this.trusting(anchor));
      if (verdict === null) return undefined;
      error ??= verdict;
    }
    return error ?? first;
  }

  private trusting(anchor: X509Certificate): tls.SecureContext {
    if (!this.narrowed.has(anchor)) {
      const options = contextOptions({
        ...this.settings,
        trustedCertificates: anchor.toString(),
        minVersion: 'TLSv1.2',
        maxVersion: 'TLSv1.2',
        cipherSuites: undefined,
      });
      this.narrowed.set(anchor, tls.createSecureContext(options));
    }
    return this.narrowed.get(anchor)!;
  }
}

/** The options of Node for a context with these settings. */
export function contextOptions(settings: TlsSettings): tls.SecureContextOptions {
  const { privateKey, certificateChain, trustedCertificates, cipherSuites } = settings;
  return {
    ...(privateKey === undefined ? {} : { key: privateKey }),
    ...(certificateChain === undefined ? {} : { cert: certificateChain }),
    ...(trustedCertificates === undefined ? {} : { ca: trustedCertificates }),
    ...(cipherSuites === undefined ? {} : { ciphers: cipherSuites }),
    minVersion: settings.minVersion,
    maxVersion: settings.maxVersion,
    // Without parameters, OpenSSL never chooses a suite with DHE.
    ...(/(^|:)DHE-/.test(cipherSuites ?? '') ? { dhparam: 'auto' } : {}),
    // As in Java, a certificate in the trust store need not be self-signed.
    allowPartialTrustChain: true,
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_CIPHER_SERVER_PREFERENCE,
    sessionIdContext: SESSION_CONTEXT,
  };
}

/** The certificate of the peer and its issuers. Node may add trusted certificates at the end, by their names alone. */
function chainOf(socket: tls.TLSSocket): X509Certificate[] {
  const chain = new Set<tls.DetailedPeerCertificate>();
  let next: tls.DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  for (
    ;
    next?.raw !== undefined && !chain.has(next) && chain.size < CHAIN_LENGTH_MAX;
    next = next.issuerCertificate
  )
    chain.add(next);
  return Array.from(chain, ({ raw }) => new X509Certificate(raw));
}

function certificatesIn(pem: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map(block => new X509Certificate(block));
}
