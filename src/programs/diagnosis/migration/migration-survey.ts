import { describeBrokerConfig } from '../../../common/client/admin/broker-config.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import type { BrokerDescription } from '../../../common/client/cluster/cluster-nodes.ts';
import { formatHostAndPort, type HostAndPort, parseQuorumVoter } from '../../../common/config/listeners.ts';
import type { WatchedQuorum } from '../current-voters.ts';
import { type StopSurvey, surveyForStop } from '../health/stop-survey.ts';
import { ifGiven } from '../refusals.ts';
import { type NodeSoftware, softwareAt } from './node-software.ts';

/** A broker, a voter of the metadata quorum, or both. */
export interface SurveyedNode {
  readonly id: number;
  /** `host:port`; `null` if the cluster does not tell. */
  readonly address: string | null;
  /** `null` if the node did not answer. */
  readonly software: NodeSoftware | null;
  /** The state of its broker role; `null` if it has none. */
  readonly broker: 'running' | 'down' | null;
  /** The state of its controller role; `null` if it is no voter. A voter that is `behind` may also be down. */
  readonly controller: 'leader' | 'follower' | 'behind' | null;
}

/** The facts of the stop rule, and the program that each node runs. */
export interface MigrationSurvey extends Omit<StopSurvey, 'survey' | 'quorum'> {
  readonly clusterId: string;
  /** Sorted by id. */
  readonly nodes: readonly SurveyedNode[];
}

/**
 * Changes nothing. With `controllers`, a client for their listeners, it also finds out which program each separate
 * controller runs.
 */
export async function surveyMigration(
  client: ClusterClient,
  controllers?: ClusterClient,
): Promise<MigrationSurvey> {
  const { survey, quorum, ...facts } = await surveyForStop(client);
  const { clusterId, brokers, reports } = survey;
  const answering = brokers.filter(({ id }) => [undefined, 'drained'].includes(facts.troubleOf(id)));
  // Apache Kafka 3 does not list fenced brokers: only their replicas show them.
  const brokerIds = new Set([
    ...brokers.map(({ id }) => id),
    ...facts.partitions.flatMap(each => each.replicas),
  ]);
  const ids = new Set([...brokerIds, ...(quorum?.state.voters.map(({ replicaId }) => replicaId) ?? [])]);
  const nodes = [...ids]
    .sort((a, b) => a - b)
    .map(async (id): Promise<SurveyedNode> => {
      const isBroker = brokerIds.has(id);
      const address = isBroker
        ? brokers.find(each => each.id === id)
        : await controllerAddress(client, id, quorum!, answering[0]);
      const asker = !isBroker ? controllers : answering.some(each => each.id === id) ? client : undefined;
      const found = asker && address && (await ifGiven(softwareAt(asker, address)));
      const version = reports.find(({ broker }) => broker.id === id)?.version ?? null;
      return {
        id,
        address: address === undefined ? null : formatHostAndPort(address),
        software: found?.product === 'odradek' ? { ...found, version } : (found ?? null),
        broker: isBroker ? (found === undefined ? 'down' : 'running') : null,
        controller: controllerState(id, quorum),
      };
    });
  return { ...facts, clusterId, nodes: await Promise.all(nodes) };
}

function controllerState(id: number, quorum: WatchedQuorum | undefined): SurveyedNode['controller'] {
  if (quorum?.state.voters.some(({ replicaId }) => replicaId === id) !== true) return null;
  if (id === quorum.state.leaderId) return 'leader';
  return quorum.current.includes(id) ? 'follower' : 'behind';
}

/** Before Apache Kafka 3.9 the quorum does not list addresses. They are then read from a broker's configuration. */
async function controllerAddress(
  client: ClusterClient,
  id: number,
  { state }: WatchedQuorum,
  broker: BrokerDescription | undefined,
): Promise<HostAndPort | undefined> {
  const listed = state.listeners.get(id)?.[0];
  if (listed !== undefined || broker === undefined) return listed;
  const entries = await ifGiven(describeBrokerConfig(client, broker));
  const voters = entries?.find(({ name }) => name === 'controller.quorum.voters')?.layers[0]?.value ?? '';
  return voters
    .split(',')
    .map(text => parseQuorumVoter(text.trim()))
    .flatMap(parsed => (parsed.ok ? [parsed.value] : []))
    .find(({ nodeId }) => nodeId === id);
}
