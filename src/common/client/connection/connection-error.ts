import { Errors, KafkaError } from '../../protocol/errors.ts';
import { isConnectionRefused } from '../../runtime/connection-refused.ts';
import { isOwnCertificateRefused, tlsFailureOf, UntrustedPeerError } from '../../runtime/tls-failure.ts';

/** Why a connection has failed. DescribeHealth carries these names, so they never change. */
export type ConnectionFailure =
  /** The look-up of the peer's name has failed, or has not ended in time. */
  | 'unresolved'
  /** Another node than the one that was meant answers at the address. */
  | 'wrong-node'
  /** The peer's host says that nothing listens on the port. */
  | 'refused'
  /** Packets do not reach the peer's host, or do not come back. */
  | 'unreachable'
  /** The peer has not answered a request in time. */
  | 'silent'
  /** The peer has closed the connection in good order. */
  | 'closed'
  | CertificateFailure
  /** Any other failure in TLS, as with a listener that has no TLS. */
  | 'tls'
  | 'login-refused'
  /** This side has got no Kerberos ticket for its login. */
  | 'no-ticket'
  | 'other';

const CERTIFICATE_FAILURES = [
  'certificate-expired',
  'certificate-untrusted',
  'certificate-for-other-name',
  'own-certificate-refused',
] as const;
type CertificateFailure = (typeof CERTIFICATE_FAILURES)[number];

const BY_SYSTEM_CODE: ReadonlyMap<unknown, ConnectionFailure> = new Map([
  ['ENOTFOUND', 'unresolved'],
  ['EAI_AGAIN', 'unresolved'],
  ['EAI_FAIL', 'unresolved'],
  ['ETIMEDOUT', 'unreachable'],
  ['EHOSTUNREACH', 'unreachable'],
  ['ENETUNREACH', 'unreachable'],
  ['EHOSTDOWN', 'unreachable'],
  ['CERT_HAS_EXPIRED', 'certificate-expired'],
  ['ERR_TLS_CERT_ALTNAME_INVALID', 'certificate-for-other-name'],
]);

/** A request has got no response. The code is REQUEST_TIMED_OUT for a silent peer, and otherwise NETWORK_EXCEPTION. */
export class ConnectionError extends KafkaError {
  readonly failure: ConnectionFailure;
  /** `host:port` */
  readonly address: string;
  /** The failure in words that follow the address, such as `closed the connection`. */
  readonly reason: string;

  protected constructor(
    failure: ConnectionFailure,
    address: string,
    reason: string,
    what?: string,
    code: number = failure === 'silent' ? Errors.REQUEST_TIMED_OUT : Errors.NETWORK_EXCEPTION,
  ) {
    super(code, `${what === undefined ? '' : `cannot ${what}: `}${address} ${reason}`);
    this.failure = failure;
    this.address = address;
    this.reason = reason;
  }

  /** `what` names the operation, and completes "cannot ...". */
  static of(failure: ConnectionFailure, address: string, reason: string, what?: string): ConnectionError {
    return failure === 'refused'
      ? new ConnectionRefusedError(failure, address, reason, what)
      : new ConnectionError(failure, address, reason, what);
  }
}

/** The {@link ConnectionError} with the failure `refused`. */
export class ConnectionRefusedError extends ConnectionError {}

/** A refused login that is not tried again. Its code is SASL_AUTHENTICATION_FAILED, which no caller retries. */
export class LoginRefusedError extends ConnectionError {
  constructor({ failure, address, reason }: ConnectionError, what: string) {
    super(failure, address, reason, what, Errors.SASL_AUTHENTICATION_FAILED);
  }
}

/** Classifies a {@link ConnectionError}, or an error of the runtime's network. */
export function failureOf(error: unknown): ConnectionFailure {
  if (error instanceof ConnectionError) return error.failure;
  if (isConnectionRefused(error)) return 'refused';
  const known = BY_SYSTEM_CODE.get((error as { readonly code?: unknown } | undefined)?.code);
  if (known !== undefined) return known;
  if (error instanceof UntrustedPeerError) return 'certificate-untrusted';
  if (isOwnCertificateRefused(error)) return 'own-certificate-refused';
  return tlsFailureOf(error) === undefined ? 'other' : 'tls';
}

/** Whether one side refuses the certificate of the other. */
export function isOfCertificate(failure: ConnectionFailure): boolean {
  return CERTIFICATE_FAILURES.some(each => each === failure);
}
