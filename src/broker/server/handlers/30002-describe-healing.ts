import { type CauseJournal, detailsOf } from '../../../common/base/cause-journal.ts';
import type { Subject } from '../../../common/base/logger.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_HEALING,
  type NodeHealing,
} from '../../../common/protocol/messages/30002-describe-healing.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { NodeServices } from '../services/node-services.ts';
import { defineControllerHandler, defineHandler } from './handler.ts';

/** The open entries of one node in an answer. Blocked healing comes first. */
const OPEN_MAX = 500;
const CONTROLLER_TIMEOUT_MS = 2_000;

/** DescribeHealing, 0: the recent and the open healing of this broker and, on request, of the controllers. */
export const describeHealing = defineHandler({
  ...DESCRIBE_HEALING,
  authorize: ['Describe Topic', 'Describe Cluster'],
  async handle(_context, { topic, withControllers }, broker, rights) {
    if (topic === null) rights.require('Describe Cluster');
    else rights.require('Describe Topic', topic);
    const nodes = [
      ownHealing(broker, topic),
      ...(withControllers ? await askControllers(broker, topic) : []),
    ];
    const isVisible = ({ subjectType, subjectName }: NodeHealing['entries'][number]): boolean =>
      subjectType === 'topic'
        ? rights.allowsQuietly('Describe Topic', subjectName)
        : rights.allowsQuietly('Describe Cluster');
    return { nodes: nodes.map(node => ({ ...node, entries: node.entries.filter(isVisible) })) };
  },
});

/** DescribeHealing on a controller listener. The broker that asks filters the answer by the rights of its client. */
export const describeHealingOfController = defineControllerHandler({
  ...DESCRIBE_HEALING,
  authorize: ['ClusterAction Cluster'],
  handle: (_context, { topic }, controller) => ({ nodes: [ownHealing(controller, topic)] }),
});

function ownHealing(
  node: NodeServices & { readonly causes: CauseJournal },
  topic: string | null,
): NodeHealing {
  const { healing, sinceMs } = node.causes;
  const partitions = topic === null ? [] : (node.metadata().topics.topic(topic)?.partitions ?? []);
  // The empty name stands for all brokers.
  const brokers = new Set(partitions.flatMap(({ replicas }) => ['', ...replicas.map(String)]));
  const isWanted = ({ subject }: { readonly subject: Subject }): boolean =>
    topic === null || (subject.type === 'topic' ? subject.name === topic : brokers.has(subject.name));
  const open = healing.open().filter(isWanted);
  open.sort((a, b) => Number(b.state === 'blocked') - Number(a.state === 'blocked'));
  const entries = [
    ...open
      .slice(0, OPEN_MAX)
      .map(each => ({ ...each, atMs: -1, details: detailsOf(each.subject, each.evidence) })),
    ...healing
      .acts()
      .filter(isWanted)
      .map(each => ({ ...each, state: 'done', advice: undefined })),
  ];
  return {
    nodeId: node.nodeId,
    errorCode: Errors.NONE,
    sinceTimestamp: sinceMs,
    omitted: Math.max(0, open.length - OPEN_MAX),
    entries: entries.map(({ act, state, subject, atMs, message, advice, details }) => ({
      act,
      state,
      subjectType: subject.type,
      subjectName: subject.name,
      timestamp: atMs,
      message,
      advice: advice ?? null,
      details: Array.from(details, ([name, value]) => ({ name, value })),
    })),
  };
}

/** Asks every voter that a client cannot ask as a broker. A former active controller still has its acts. */
async function askControllers(broker: BrokerServices, topic: string | null): Promise<NodeHealing[]> {
  const { cluster } = broker.metadata();
  const voters = broker.quorum
    .voterEndpoints()
    .filter(({ id }) => id !== broker.nodeId && cluster.broker(id)?.fenced !== false);
  const answers = voters.map(async ({ id: nodeId, ...address }): Promise<NodeHealing> => {
    try {
      const { errorCode, nodes } = await broker.controllerQueries.sendTo(
        address,
        DESCRIBE_HEALING,
        { topic },
        CONTROLLER_TIMEOUT_MS,
      );
      if (errorCode !== Errors.NONE || nodes[0] === undefined)
        throw new KafkaError(errorCode || Errors.UNKNOWN_SERVER_ERROR);
      return nodes[0];
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return { nodeId, errorCode: error.code, sinceTimestamp: -1, entries: [], omitted: 0 };
    }
  });
  return await Promise.all(answers);
}
