import type { HostAndPort } from '../connection/network-client.ts';
import { KafkaError } from '../../protocol/errors.ts';
import {
  DESCRIBE_CAUSES,
  type DescribeCausesResponse,
} from '../../protocol/messages/30000-describe-causes.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';

/**
 * How far a broker's clock is ahead of this machine's; negative if it is behind. The broker has read its clock at some
 * time between the request and the response, so only a range is known.
 */
export interface ClockOffset {
  readonly minMs: number;
  readonly maxMs: number;
}

/**
 * Asks a broker for its version and its time. Returns `undefined` if it does not tell them: it is down, it is Apache
 * Kafka, or the client lacks the right to describe the cluster.
 */
export async function describeBroker(
  client: ClusterClient,
  id: number,
  { host, port }: HostAndPort,
): Promise<(DescribeCausesResponse & { readonly clock: ClockOffset }) | undefined> {
  const body = { subjectType: 'broker', subjectName: String(id) };
  const { clock } = client.runtime;
  const askedMs = clock.wallMs();
  try {
    const answer = await client.askAt(
      { host, port },
      `describe broker ${id}`,
      DESCRIBE_CAUSES,
      body,
      topLevel,
    );
    const toldMs = Number(answer.brokerTimestamp);
    return { ...answer, clock: { minMs: toldMs - clock.wallMs(), maxMs: toldMs - askedMs } };
  } catch (error) {
    if (error instanceof KafkaError) return undefined;
    throw error;
  }
}

/** The version of Odradek that a broker runs; `null` if unknown. */
export async function versionOf(
  client: ClusterClient,
  id: number,
  address: HostAndPort,
): Promise<string | null> {
  return (await describeBroker(client, id, address))?.softwareVersion || null;
}
