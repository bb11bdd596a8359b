/** This end of a TLS connection refuses the certificate of the other end. */
export class UntrustedPeerError extends Error {
  /** OpenSSL's name of the error, such as `CERT_HAS_EXPIRED`. */
  readonly code: string;
  /** The cause, with the certificate that it concerns. */
  readonly fault: string;
  readonly advice: string;
  /** Whether no trusted authority has signed the certificate. Another trust store may then admit it. */
  readonly isUnknownAuthority: boolean;

  constructor(
    peer: 'client' | 'server',
    code: string,
    {
      fault,
      advice,
      isUnknownAuthority,
    }: Pick<UntrustedPeerError, 'fault' | 'advice' | 'isUnknownAuthority'>,
  ) {
    super(`the certificate of the ${peer} is not trusted (${code}): ${fault}. ${advice}`);
    this.name = 'UntrustedPeerError';
    this.code = code;
    this.fault = fault;
    this.advice = advice;
    this.isUnknownAuthority = isUnknownAuthority;
  }
}

/** Returns the cause if a connection has failed in TLS, and `undefined` for an error of the network. */
export function tlsFailureOf(error: unknown): string | undefined {
  if (error instanceof UntrustedPeerError) return error.message;
  const reason = reasonOf(error);
  return isOwnCertificateRefused(error)
    ? `the peer refuses the certificate of this side (${reason}); the log of the peer has the cause`
    : reason;
}

/** Whether the peer has sent an alert about this side's certificate, or about the lack of one. */
export function isOwnCertificateRefused(error: unknown): boolean {
  return /alert (.*certificate|unknown ca)/.test(reasonOf(error) ?? '');
}

/** OpenSSL's name of an error. Node has it only in the message if a write has failed, with the code EPROTO. */
function reasonOf(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, message } = error as Error & { code?: unknown };
  if (!/^(ERR_SSL_|ERR_TLS_|EPROTO$)/.test(String(code))) return undefined;
  // OpenSSL surrounds the reason with numbers and source locations.
  return /:SSL routines:[^:]*:([^:]+)/.exec(message)?.[1] ?? message;
}
