import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import {
  checkHandshake,
  lacksClientTrust,
  NO_CLIENT_TRUST,
  trustsNobody,
} from '../../../common/security/tls/handshake-check.ts';
import {
  EXPIRY_NOTICE_MS,
  type ListenerTls,
  type ListenerTlsInput,
  readListenerTls,
  TlsProblem,
} from '../../../common/security/tls/listener-tls.ts';
import { firstTlsInputOf, tlsListenersOf } from '../../../common/security/tls/node-listeners.ts';

const DAY_MS = 86_400_000;

export interface TlsCheck {
  readonly problems: string[];
  readonly warnings: string[];
  readonly unchecked: string[];
  /** The stores that were opened and have no problem, by listener name. */
  readonly stores: Map<string, ListenerTls>;
}

/**
 * Opens the key stores and trust stores of listeners and tries a handshake, as a start does. A file that cannot be
 * read is no problem, and is listed in `unchecked`: the check may run on another machine, or as another user.
 */
export async function checkTls(
  { disk, clock, network }: Runtime,
  config: KafkaConfig,
  read = (path: string): Buffer => disk.readFileSync(path),
  listenerNames = tlsListenersOf(config),
): Promise<TlsCheck> {
  const problems: string[] = [];
  const warnings: string[] = [];
  const unchecked: string[] = [];
  const stores = new Map<string, ListenerTls>();
  for (const name of listenerNames) {
    const input = firstTlsInputOf(config, name, clock.wallMs());
    let isUnreadable = false;
    const readFile = (path: string): Buffer => {
      try {
        return read(path);
      } catch (error) {
        isUnreadable = true;
        throw error;
      }
    };
    try {
      const tls = readListenerTls(input, readFile);
      warnings.push(...tls.warnings);
      const finding = await checkHandshake(network, config, name, tls);
      if (finding !== undefined) (finding.isError ? problems : warnings).push(finding.message);
      if (finding?.isError) continue;
      const isForQuorum = name === config.controllerListenerNames[0];
      const isolation = isForQuorum ? trustsNobody(name, tls) : undefined;
      if (isolation !== undefined) {
        problems.push(isolation);
        continue;
      }
      if (input.isServer && lacksClientTrust(tls)) warnings.push(`${input.owner} ${NO_CLIENT_TRUST}`);
      warnings.push(...expiryWarnings(input, tls, isForQuorum));
      stores.set(name, tls);
    } catch (error) {
      if (!(error instanceof TlsProblem)) throw error;
      if (isUnreadable) unchecked.push(`${error.message}. The TLS settings of this listener are not checked`);
      else problems.push(error.message);
    }
  }
  return { problems, warnings, unchecked, stores };
}

function expiryWarnings(
  { owner, nowMs }: ListenerTlsInput,
  tls: ListenerTls,
  isForQuorum: boolean,
): string[] {
  const { certificate, expiredTrust, settings } = tls;
  if (certificate?.invalidity !== undefined)
    return [`${owner} starts, but its clients refuse ${certificate.origin}: ${certificate.invalidity}`];
  const warnings = (certificate?.chain ?? [])
    .filter(({ expiresMs }) => expiresMs - nowMs <= EXPIRY_NOTICE_MS)
    .map(({ subject, expiresMs }) => {
      const when =
        expiresMs < nowMs ? 'has expired' : `expires within ${Math.ceil((expiresMs - nowMs) / DAY_MS)} days`;
      return `${owner} has the certificate of ${subject} in its chain, which ${when}. Renew it`;
    });
  // Java does not look at the dates of a trusted certificate.
  if (expiredTrust !== undefined && (isForQuorum || settings.clientAuthentication !== 'none'))
    warnings.push(`${owner} does not trust expired certificates, unlike Apache Kafka: ${expiredTrust.text}`);
  return warnings;
}
