import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { INIT_PRODUCER_ID } from '../../../src/common/protocol/messages/22-init-producer-id.ts';
import { type ClusterClient, topLevel } from '../../../src/common/client/cluster/cluster-client.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { withClient } from '../../../src/programs/tools/frame/with-cluster.ts';
import { toolContext } from '../../support/commands/tool-runner.ts';

const at = <T>(bootstrapServer: string, run: (client: ClusterClient) => Promise<T>) =>
  withClient(toolContext(), { bootstrapServer, commandConfig: undefined }, run);

/** An idempotent producer on partition 0 of a topic, which keeps its id and its sequence in whichever cluster it writes. */
export class SequencedProducer {
  readonly producerId: number | bigint;
  private readonly topic: string;
  private baseSequence = 0;

  private constructor(topic: string, producerId: number | bigint) {
    this.topic = topic;
    this.producerId = producerId;
  }

  /** Makes `count` producers at each running broker, because each broker has a block of ids of its own. */
  static start(bootstrap: string, topic: string, count: number): Promise<SequencedProducer[]> {
    return at(bootstrap, async client => {
      const producers: SequencedProducer[] = [];
      for (const { host, port } of (await client.brokers()).values()) {
        await at(`${host}:${port}`, async own => {
          for (let made = 0; made < count; made++) {
            const body = { transactionalId: null, transactionTimeoutMs: -1 };
            producers.push(
              new SequencedProducer(
                topic,
                (await own.ask('get an id', INIT_PRODUCER_ID, body, topLevel)).producerId,
              ),
            );
          }
        });
      }
      return producers;
    });
  }

  /** Sends one record once. Resolves to `OFFSET VALUE` if it is acknowledged. */
  send(bootstrap: string, value: string): Promise<string | undefined> {
    const { topic, producerId } = this;
    const builder = new RecordBatchBuilder({
      producerId,
      producerEpoch: 0,
      baseSequence: this.baseSequence++,
    });
    builder.append({ timestamp: Date.now(), key: null, value: Buffer.from(value), headers: [] });
    const topicData = [{ name: topic, partitionData: [{ index: 0, records: builder.build() }] }];
    return at(bootstrap, async client => {
      const { brokers, topics } = await client.metadata('find the leader', [topic]);
      const leader = brokers.find(({ nodeId }) => nodeId === topics[0]!.partitions[0]!.leaderId)!;
      const body = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
      const answer = await client.send('write', leader, PRODUCE, body, { maxVersion: 11 });
      const { errorCode, baseOffset } = answer.responses[0]!.partitionResponses[0]!;
      return errorCode === Errors.NONE ? `${baseOffset} ${value}` : undefined;
    });
  }
}
