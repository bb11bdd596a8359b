import { silentLogger } from '../../../common/base/logger.ts';
import type { HostAndPort, VersionRange } from '../../../common/client/connection/network-client.ts';
import type { ConnectionSecurity } from '../../../common/client/connection/connection-security.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import type { DescribeCausesResponse } from '../../../common/protocol/messages/30000-describe-causes.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { describeBroker } from '../../../common/client/admin/describe-broker.ts';
import { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { durationText } from '../../../common/base/text/time-text.ts';
import { checkAdvertised, clusterIdAt } from './advertised-checks.ts';
import { type Examination, examine } from './endpoint-checks.ts';
import type { Finding } from './finding.ts';
import { checkMirroring } from './mirror-checks.ts';

/** A larger clock difference makes logs hard to compare, and upsets the validity of tokens and certificates. */
const CLOCK_DIFFERENCE_MS = 5_000;

/** A broker that answers at its address. */
interface ReachedBroker {
  readonly id: number;
  readonly apis: ReadonlyMap<number, VersionRange>;
  /** The broker's version; empty if the broker does not report it. */
  readonly version: string;
}

/**
 * Looks at a cluster as a client does: connects to the first address, asks it for the brokers, and connects to each at
 * the address that it advertises.
 */
export async function examineCluster(
  runtime: Runtime,
  bootstrap: readonly HostAndPort[],
  security: ConnectionSecurity,
): Promise<Finding[]> {
  const findings: Finding[] = [];
  const usable: HostAndPort[] = [];
  const examined = new Map<string, Examination>();
  for (const address of bootstrap) {
    const examination = await examine(runtime, address, security);
    findings.push(...examination.findings);
    examined.set(formatHostAndPort(address), examination);
    if (examination.versions !== undefined) usable.push(address);
  }
  const [from] = usable;
  if (from === undefined) return findings;

  // Ask only the first address: the other addresses may belong to another cluster.
  const client = new ClusterClient(runtime, silentLogger, [from], security);
  try {
    const origin = { client, security, from, clusterId: await clusterIdAt(client, from) };
    const reached: ReachedBroker[] = [];
    const ofBrokers: Finding[] = [];
    for (const [id, address] of [...(await client.brokers())].sort(([a], [b]) => a - b)) {
      const known = examined.get(formatHostAndPort(address));
      const { findings: found, versions: apis } = await checkAdvertised(origin, id, address, known);
      findings.push(...found);
      if (apis === undefined) continue;
      const beforeMs = runtime.clock.wallMs();
      const answer = await describeBroker(client, id, address);
      reached.push({ id, apis, version: answer?.softwareVersion ?? '' });
      if (answer !== undefined)
        ofBrokers.push(checkClock(id, address, answer, (beforeMs + runtime.clock.wallMs()) / 2));
      if (answer?.codecs) ofBrokers.push(describeCodecs(address, answer.codecs));
    }
    return [...findings, compareVersions(reached), ...ofBrokers, ...(await checkMirroring(client))];
  } finally {
    client.close();
  }
}

/** Brokers that do not tell their version are compared by the APIs that they serve. */
function compareVersions(brokers: readonly ReachedBroker[]): Finding {
  const groups = new Map<string, { readonly ids: number[]; readonly runs: string }>();
  for (const { id, apis, version } of brokers) {
    const key = version || JSON.stringify([...apis].sort(([a], [b]) => a - b));
    const runs = version === '' ? `an unnamed version with ${apis.size} APIs` : `odradek ${version}`;
    groups.set(key, { ids: [...(groups.get(key)?.ids ?? []), id], runs });
  }
  const about = { check: 'versions', target: 'cluster' } as const;
  if (groups.size <= 1) {
    const version = brokers[0]?.version;
    const detail = `all brokers that answer ${version ? `run odradek ${version}` : 'serve the same APIs'}`;
    return { ...about, result: 'ok', detail };
  }
  return {
    ...about,
    result: 'warning',
    detail: Array.from(groups.values(), ({ ids, runs }) => `broker ${ids.join(', ')} runs ${runs}`).join(
      '; ',
    ),
    advice: 'Complete the upgrade: clients can use only what every broker serves.',
  };
}

/** Portable codecs are no problem for a client, so the result is always `ok`. */
function describeCodecs(address: HostAndPort, codecs: string): Finding {
  const detail =
    codecs === 'native' ? codecs : `portable for ${codecs}; native codecs are faster (INSTALLING.md)`;
  return { check: 'codecs', target: formatHostAndPort(address), result: 'ok', detail };
}

/** `ownMs`: the time of this machine when the broker answered. */
function checkClock(
  id: number,
  address: HostAndPort,
  answer: DescribeCausesResponse,
  ownMs: number,
): Finding {
  const differenceMs = Math.round(Number(answer.brokerTimestamp) - ownMs);
  const target = formatHostAndPort(address);
  const isRight = Math.abs(differenceMs) <= CLOCK_DIFFERENCE_MS;
  const words = `${durationText(Math.abs(differenceMs))} ${differenceMs < 0 ? 'behind' : 'ahead of'} that of this machine`;
  if (isRight) return { check: 'clock', target, result: 'ok', detail: 'agrees with that of this machine' };
  return {
    check: 'clock',
    target,
    result: 'warning',
    detail: `the clock of broker ${id} is ${words}`,
    advice:
      'Let both machines take their time from a server (NTP): retention, tokens and certificates depend on it.',
  };
}
