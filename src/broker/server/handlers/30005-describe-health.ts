import { ConnectionError } from '../../../common/client/connection/connection-error.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { DESCRIBE_HEALTH } from '../../../common/protocol/messages/30005-describe-health.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { NodeServices } from '../services/node-services.ts';
import type { ControllerEndpoint } from '../../quorum/quorum-access.ts';
import { defineControllerHandler, defineHandler } from './handler.ts';
import { drainedNodes, drainedSinceMs } from '../../metadata/drain-marks.ts';
import { LastingPart } from '../../../common/runtime/memory-part.ts';

const VOTER_TIMEOUT_MS = 2_000;

/** DescribeHealth, 0: the health of this broker and, on request, of the voters. */
export const describeHealth = defineHandler({
  ...DESCRIBE_HEALTH,
  authorize: ['Describe Cluster', 'Describe Topic'],
  async handle(_context, { withControllers }, broker, rights) {
    rights.require('Describe Cluster');
    let hiddenTopics = 0;
    await broker.runtime.turns.answers.each(broker.metadata().topics.topics(), ({ name }) => {
      if (!rights.allowsQuietly('Describe Topic', name)) hiddenTopics++;
    });
    const voters = withControllers ? broker.quorum.voterEndpoints() : [];
    return {
      certificates: certificatesOf(broker),
      fullDirectories: broker.logManager.logDirsShortOfSpace,
      hiddenTopics,
      memory: budgetsOf(broker),
      connections: broker.connectionUses(),
      ...drainsOf(broker),
      keptBackupStates: broker.tier?.backup.keptStates ?? 0,
      failedTierReadAgeMs: ageOf(broker, broker.tier?.readerStats.lastErrorMs),
      voters: await Promise.all(voters.map(voter => askVoter(broker, voter))),
    };
  },
});

/** DescribeHealth on a controller listener, for brokers. */
export const describeHealthOfController = defineControllerHandler({
  ...DESCRIBE_HEALTH,
  authorize: ['ClusterAction Cluster'],
  handle: (_context, _request, node) => ({
    certificates: certificatesOf(node),
    uncleanElectionAgeMs: ageOf(node, node.controller.activity.lastUncleanElectionMs),
    memory: budgetsOf(node),
    rack: node.config.optionalString('broker.rack') ?? null,
  }),
});

function certificatesOf({ tls, runtime }: NodeServices) {
  return Array.from(tls.certificates(), ({ listener, expiresMs }) => ({
    listener,
    expiresInMs: Math.round(expiresMs - runtime.clock.wallMs()),
  }));
}

function budgetsOf({ runtime }: NodeServices) {
  return runtime.memory.parts.map(part => ({
    name: part.name,
    usedBytes: Math.round(part.usedBytes()),
    limitBytes: Math.floor(part.limitBytes),
    isLasting: part instanceof LastingPart,
    refusals: part instanceof LastingPart ? part.refusals : 0,
  }));
}

function drainsOf({ metadata, quorum, runtime }: BrokerServices) {
  const image = metadata();
  const ids = drainedNodes(
    image,
    quorum.voterEndpoints().map(({ id }) => id),
  );
  const drainTimes = ids.flatMap(nodeId => {
    const sinceMs = drainedSinceMs(image.configs, nodeId);
    if (sinceMs === undefined) return [];
    return [{ nodeId, sinceMs, ageMs: Math.max(0, Math.round(runtime.clock.wallMs() - sinceMs)) }];
  });
  return { drainedNodes: ids, drainTimes };
}

/** `atMs` is on the monotonic clock. */
function ageOf({ runtime }: NodeServices, atMs: number | undefined): number {
  return atMs === undefined ? -1 : Math.round(runtime.clock.monotonicMs() - atMs);
}

async function askVoter({ controllerQueries }: BrokerServices, { id, host, port }: ControllerEndpoint) {
  const voter = { nodeId: id, host, port };
  try {
    const { errorCode, errorMessage, certificates, uncleanElectionAgeMs, rack, memory } =
      await controllerQueries.sendTo({ host, port }, DESCRIBE_HEALTH, {}, VOTER_TIMEOUT_MS);
    return errorCode === Errors.NONE
      ? { ...voter, certificates, uncleanElectionAgeMs, rack, memory }
      : { ...voter, errorCode, errorMessage };
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    const failure = error instanceof ConnectionError ? error.failure : '';
    return { ...voter, errorCode: error.code, errorMessage: error.message, failure };
  }
}
