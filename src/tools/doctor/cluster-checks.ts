import { silentLogger } from '../../base/logger.ts';
import type { HostAndPort, VersionRange } from '../../client/network-client.ts';
import { KafkaError } from '../../protocol/errors.ts';
import {
  DescribeCausesRequest,
  DescribeCausesResponse,
} from '../../protocol/messages/30000-describe-causes.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { ClusterClient, type ConnectionSecurity, topLevel } from '../admin/cluster-client.ts';
import { durationText } from '../time.ts';
import { examine } from './endpoint-checks.ts';
import type { Finding } from './finding.ts';

/** A larger difference confuses people who compare logs, and tokens and certificates that begin or end soon. */
const CLOCK_DIFFERENCE_MS = 5_000;
const LOOPBACK = /^(localhost|127\.|::1$)/;

const CAUSES = { request: DescribeCausesRequest, response: DescribeCausesResponse };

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
  const examined = new Map<string, ReadonlyMap<number, VersionRange> | undefined>();
  const look = async (address: HostAndPort): Promise<void> => {
    const { findings: found, versions } = await examine(runtime, address, security);
    findings.push(...found);
    examined.set(nameOf(address), versions);
    if (versions !== undefined) usable.push(address);
  };
  for (const address of bootstrap) await look(address);
  if (usable.length === 0) return findings;

  const client = new ClusterClient(runtime, silentLogger, usable, security);
  try {
    const brokers = [...(await client.brokers())].sort(([a], [b]) => a - b);
    for (const [id, address] of brokers) findings.push(advertised(id, address, usable[0]!));
    for (const [, address] of brokers) if (!examined.has(nameOf(address))) await look(address);
    findings.push(compareVersions(brokers, examined));
    for (const [id, address] of brokers) {
      if (examined.get(nameOf(address))?.has(CAUSES.request.apiKey!))
        findings.push(...(await clockOf(client, id, address)));
    }
  } finally {
    client.close();
  }
  return findings;
}

function advertised(id: number, address: HostAndPort, from: HostAndPort): Finding {
  const target = nameOf(address);
  const isLost = LOOPBACK.test(address.host) && !LOOPBACK.test(from.host);
  if (!isLost)
    return { check: 'advertised', target, result: 'ok', detail: `is where broker ${id} sends its clients` };
  return {
    check: 'advertised',
    target,
    result: 'failed',
    detail: `broker ${id} sends its clients to ${address.host}, which is their own machine`,
    advice: `Set advertised.listeners of broker ${id} to a name or an address that clients can reach, such as ${from.host}.`,
  };
}

/** Brokers of one version serve the same APIs. */
function compareVersions(
  brokers: readonly (readonly [id: number, address: HostAndPort])[],
  examined: ReadonlyMap<string, ReadonlyMap<number, VersionRange> | undefined>,
): Finding {
  const groups = new Map<string, number[]>();
  for (const [id, address] of brokers) {
    const versions = examined.get(nameOf(address));
    if (versions === undefined) continue;
    const key = JSON.stringify([...versions].sort(([a], [b]) => a - b));
    groups.set(key, [...(groups.get(key) ?? []), id]);
  }
  const target = 'cluster';
  if (groups.size <= 1) {
    return { check: 'versions', target, result: 'ok', detail: 'all brokers that answer serve the same APIs' };
  }
  const kinds = Array.from(groups.values(), ids => `broker ${ids.join(', ')}`).join(' and ');
  return {
    check: 'versions',
    target,
    result: 'warning',
    detail: `${kinds} serve different APIs: they run different versions`,
    advice: 'Complete the upgrade: clients can use only what every broker serves.',
  };
}

async function clockOf(client: ClusterClient, id: number, address: HostAndPort): Promise<Finding[]> {
  const { clock } = client.runtime;
  const beforeMs = clock.wallMs();
  let brokerMs: number;
  try {
    const body = { subjectType: 'broker', subjectName: String(id) };
    const answer = await client.askAt(address, 'ask for the time', CAUSES, body, topLevel);
    brokerMs = Number(answer.brokerTimestamp);
  } catch (error) {
    // It needs a right that most clients do not have.
    if (!(error instanceof KafkaError)) throw error;
    return [];
  }
  const differenceMs = Math.round(brokerMs - (beforeMs + clock.wallMs()) / 2);
  const target = nameOf(address);
  const isRight = Math.abs(differenceMs) <= CLOCK_DIFFERENCE_MS;
  const words = `${durationText(Math.abs(differenceMs))} ${differenceMs < 0 ? 'behind' : 'ahead of'} that of this machine`;
  if (isRight) return [{ check: 'clock', target, result: 'ok', detail: 'agrees with that of this machine' }];
  return [
    {
      check: 'clock',
      target,
      result: 'warning',
      detail: `the clock of broker ${id} is ${words}`,
      advice:
        'Let both machines take their time from a server (NTP): retention, tokens and certificates depend on it.',
    },
  ];
}

function nameOf({ host, port }: HostAndPort): string {
  return `${host}:${port}`;
}
