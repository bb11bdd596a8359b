import { SOFTWARE } from '../../../common/client/connection/client-connection.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import type { ConnectionSecurity } from '../../../common/client/connection/connection-security.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { METADATA } from '../../../common/protocol/messages/03-metadata.ts';
import { API_VERSIONS } from '../../../common/protocol/messages/18-api-versions.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { type Examination, examine } from './endpoint-checks.ts';
import type { Finding } from './finding.ts';

const LOOPBACK = /^(localhost|127\.|::1$)/;
/** A failure of one of these checks may mean that the address does not lead to the broker. */
const OF_ADDRESS: ReadonlySet<Finding['check']> = new Set(['name', 'reachable', 'protocol']);

/** The cluster as the client sees it at its bootstrap address. */
export interface Origin {
  readonly client: ClusterClient;
  readonly security: ConnectionSecurity;
  readonly from: HostAndPort;
  readonly clusterId: string | null;
}

/**
 * Checks that the address which broker `id` advertises leads to that broker. `known` is the examination of the address
 * if it was one of the first addresses; its findings are not repeated.
 */
export async function checkAdvertised(
  origin: Origin,
  id: number,
  address: HostAndPort,
  known: Examination | undefined,
): Promise<Examination> {
  const about = { check: 'advertised', target: formatHostAndPort(address) } as const;
  const wrong = async (detail: string, before: readonly Finding[] = []): Promise<Examination> => ({
    findings: [
      ...before,
      { ...about, result: 'failed', detail, advice: `Set ${await betterAddress(origin, id)}` },
    ],
    versions: undefined,
  });
  if (LOOPBACK.test(address.host) && !LOOPBACK.test(origin.from.host))
    return await wrong(`broker ${id} sends its clients to ${address.host}, which is their own machine`);

  const { findings: all, versions } =
    known ?? (await examine(origin.client.runtime, address, origin.security));
  const findings = known === undefined ? all : [];
  if (versions === undefined) {
    const failed = findings.at(-1);
    if (failed === undefined || !OF_ADDRESS.has(failed.check)) return { findings, versions };
    const advice =
      `${failed.advice ?? ''} If the address is wrong, set ${await betterAddress(origin, id)}`.trim();
    return { findings: [...findings.slice(0, -1), { ...failed, advice }], versions };
  }
  const clusterId = await clusterIdAt(origin.client, address);
  if (clusterId !== origin.clusterId)
    return await wrong(`broker ${id} sends its clients to another cluster, ${clusterId}`, findings);
  if ((await isBroker(origin, id, address)) === false)
    return await wrong(
      `broker ${id} sends its clients to an address at which another broker answers`,
      findings,
    );
  const detail = `is where broker ${id} sends its clients`;
  return { findings: [...findings, { ...about, result: 'ok', detail }], versions };
}

/** Returns the `advertised.listeners` advice for broker `id`, as the end of the sentence "set ...". */
async function betterAddress(origin: Origin, id: number): Promise<string> {
  const example = (await isBroker(origin, id, origin.from))
    ? `, such as ${formatHostAndPort(origin.from)}`
    : '';
  return `advertised.listeners of broker ${id} to an address at which clients reach that broker${example}.`;
}

export async function clusterIdAt(client: ClusterClient, address: HostAndPort): Promise<string | null> {
  return (await client.send('ask for the cluster id', address, METADATA, { topics: [] })).clusterId;
}

/** Whether broker `id` answers at an address (KIP-1242). `undefined` if the broker there is too old to be asked. */
async function isBroker(
  { client, clusterId }: Origin,
  nodeId: number,
  address: HostAndPort,
): Promise<boolean | undefined> {
  let canAsk = false;
  const { errorCode } = await client.send('ask which broker answers', address, API_VERSIONS, version => {
    canAsk = version >= 5;
    return { ...SOFTWARE, clusterId, nodeId };
  });
  return canAsk ? errorCode !== Errors.REBOOTSTRAP_REQUIRED : undefined;
}
