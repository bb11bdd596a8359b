import { silentLogger } from '../../../src/common/base/logger.ts';
import { alterConfigs, ConfigType, describeConfigs } from '../../../src/common/client/admin/configs.ts';
import { createTopics, describeTopics } from '../../../src/common/client/admin/topics.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import type { HostAndPort } from '../../../src/common/client/connection/network-client.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import type { RecordInput } from '../../../src/common/record/record.ts';
import {
  RecordBatchBuilder,
  type RecordBatchOptions,
} from '../../../src/common/record/record-batch-builder.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { sleep } from '../../../src/common/runtime/waits.ts';
import {
  SCHEMAS_TOPIC,
  type SchemaVersion,
  schemaRecord,
  type TopicRecord,
} from '../../../src/common/schemas/topic/topic-records.ts';

export const CHECKS_IDS = { 'confluent.value.schema.validation': 'true' };
export const CHECKS_BYTES = { 'value.schema.bytes.validation': 'true' };

export const ORDER_SCHEMA = JSON.stringify({
  type: 'record',
  name: 'shop.Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'sku', type: 'string' },
  ],
});
/** An order in Avro, and one whose `sku` is cut off. */
export const ORDER = Buffer.from('0204c3a4', 'hex');
export const BAD_ORDER = Buffer.from('020a41', 'hex');

/** A key or value as Confluent's serializers write it. */
export function framed(id: number, body: Buffer | string = ORDER): Buffer {
  const frame = Buffer.alloc(5);
  frame.writeInt32BE(id, 1);
  return Buffer.concat([frame, Buffer.from(body)]);
}

/** A batch of records, or of values without keys. */
export function batchOf(
  records: readonly (Buffer | null | Partial<RecordInput>)[],
  options?: RecordBatchOptions,
): Buffer {
  const builder = new RecordBatchBuilder(options);
  for (const each of records) {
    const fields = each === null || Buffer.isBuffer(each) ? { value: each } : each;
    builder.append({ timestamp: Date.now(), key: null, value: null, ...fields });
  }
  return builder.build();
}

/** Version 1 of `subject`, by default with the schema of orders. */
export function versionOf(subject: string, id: number, others: Partial<SchemaVersion> = {}): SchemaVersion {
  const content = {
    schemaType: 'AVRO',
    schema: ORDER_SCHEMA,
    references: [],
    metadata: undefined,
    ruleSet: undefined,
  };
  return { subject, id, version: 1, deleted: false, ...content, ...others };
}

/** A client that writes `_schemas` in place of a registry, and sends batches as they are. */
export class SchemaClient {
  readonly client: ClusterClient;

  constructor(bootstrap: readonly HostAndPort[], security?: ConstructorParameters<typeof ClusterClient>[3]) {
    this.client = new ClusterClient(new NodeRuntime(), silentLogger, bootstrap, security);
  }

  /** Creates a topic with one partition, and waits until its leader takes records. */
  async createTopic(
    name: string,
    configs: Record<string, string>,
    replicas: readonly number[] = [1],
  ): Promise<void> {
    await createTopics(this.client, [
      { name, assignment: [replicas], configs: new Map(Object.entries(configs)) },
    ]);
    const from = (await this.client.brokers()).get(replicas[0]!)!;
    const isKnown = () =>
      describeConfigs(this.client, ConfigType.topic, [name], { from }).then(
        () => true,
        () => false,
      );
    while (!(await isKnown())) await sleep(this.client.runtime.timers, 20);
  }

  createSchemasTopic(replicas?: readonly number[]): Promise<void> {
    return this.createTopic(SCHEMAS_TOPIC, { 'cleanup.policy': 'compact' }, replicas);
  }

  configure(topic: string, changes: Record<string, string | null>): Promise<void> {
    return alterConfigs(this.client, ConfigType.topic, topic, new Map(Object.entries(changes)));
  }

  register(...versions: SchemaVersion[]): Promise<void> {
    return this.write(...versions.map(schemaRecord));
  }

  async write(...records: TopicRecord[]): Promise<void> {
    await new RecordProducer(this.client, SCHEMAS_TOPIC).send(
      records.map(({ key, value }) => ({
        timestamp: Date.now(),
        key: Buffer.from(key),
        value: value === null ? null : Buffer.from(value),
      })),
    );
  }

  async leaderOf(topic: string): Promise<HostAndPort> {
    const [state] = await describeTopics(this.client, [topic]);
    return (await this.client.brokers()).get(state!.partitions[0]!.leader)!;
  }

  /** Sends one request at once, so that calls without a wait between them are pipelined. */
  async produce(
    to: HostAndPort,
    name: string,
    records: Buffer,
    { transactionalId = null as string | null, maxVersion = 11 } = {},
  ) {
    const topicData = [{ name, partitionData: [{ index: 0, records: [records] }] }];
    const { responses } = await this.client.send(
      'produce',
      to,
      PRODUCE,
      { transactionalId, acks: -1, timeoutMs: 30_000, topicData },
      { maxVersion, timeoutMs: 100_000 },
    );
    return responses[0]!.partitionResponses[0]!;
  }

  close(): void {
    this.client.close();
  }
}
