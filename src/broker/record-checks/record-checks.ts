import { isDeepStrictEqual } from 'node:util';
import { RESTORE_MARK_KEY } from '../../common/config/dynamic/dynamic-broker-keys.ts';
import { type MetricPage, metricLabels } from '../../common/base/metrics/metric-page.ts';
import { RECORD_CHECK_KEY_NAMES } from '../../common/config/keys/topic-keys.ts';
import { demandOf } from '../../common/config/topic/topic-config.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { AlterConfigsRequest } from '../../common/protocol/messages/33-alter-configs.ts';
import { SCHEMAS_TOPIC } from '../../common/schemas/topic/topic-records.ts';
import { ConfigResourceType } from '../metadata/config-resource.ts';
import type { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { TransactionalEntry } from '../replication/replica-manager.ts';
import type { Requester } from '../access/requester.ts';
import type { BatchChecker } from './batch-checker.ts';
import type { CheckedTopic, CheckingBroker, ProducedBatch } from './checked-topic.ts';

type Resource = AlterConfigsRequest['resources'][number];

const COUNTERS = [
  ['refused', 'Produced batches that were refused because a record did not fit the schemas of its topic.'],
  ['unchecked', 'Produced batches that got a retriable error because their schemas could not be checked.'],
] as const;

/** Knows the topics that demand valid records. It loads and runs the checker only while there is such a topic. */
export class RecordChecks {
  readonly name = 'record checks';
  /** By name. */
  readonly topics = new Map<string, CheckedTopic>();
  private readonly broker: CheckingBroker;
  private checker: BatchChecker | undefined;
  private starting: Promise<void> | undefined;
  /** Set while the code of the checker cannot be loaded. */
  private failure: KafkaError | undefined;
  private isClosed = false;

  constructor(broker: CheckingBroker) {
    this.broker = broker;
  }

  onMetadataUpdate({ configs }: MetadataDelta, image: MetadataImage): void {
    for (const { resource, changes } of configs?.changes.values() ?? []) {
      const { type, name } = resource;
      // The registry's own records have no schema.
      if (type !== ConfigResourceType.TOPIC || name === SCHEMAS_TOPIC) continue;
      if (![...changes.keys()].some(key => RECORD_CHECK_KEY_NAMES.has(key))) continue;
      const own = image.configs.topic(name);
      const [key, value] = [demandOf(own, 'key'), demandOf(own, 'value')];
      const counts = this.topics.get(name)?.counts ?? { refused: 0, unchecked: 0 };
      if (key === undefined && value === undefined) this.topics.delete(name);
      else this.topics.set(name, { name, key, value, counts });
    }
    if (this.topics.size === 0) this.stop();
    else if (this.checker === undefined) void this.start();
    else this.checker.feed.onMetadataUpdate();
  }

  /** Finds the verdict on each batch, before the request is handled. Returns `undefined` if all are known already. */
  check(batches: readonly ProducedBatch[]): Promise<void> | undefined {
    if (batches.length === 0) return undefined;
    if (this.checker !== undefined) return this.checker.check(batches);
    return this.start()
      .then(() => this.checker?.check(batches))
      .catch((error: unknown) =>
        this.broker.logger.error('a check of records has failed', { error: String(error) }),
      );
  }

  /** Makes the appends of `entries` depend on the verdicts of {@link check}. */
  withVerdicts(entries: readonly TransactionalEntry[], client: Requester): TransactionalEntry[] {
    return entries.map(entry => {
      const { topicPartition, records, refusal, batch } = entry;
      const topic = this.topics.get(topicPartition.topic);
      if (topic === undefined || records === null || refusal !== undefined) return entry;
      // Without a checker and a failure, the request has arrived before the topic's demand.
      if (this.checker === undefined)
        return this.failure ? { topicPartition, records, refusal: this.failure } : entry;
      const admit = this.checker.admissionOf({ topic, records }, topicPartition.partition, client);
      return { topicPartition, records, refusal, batch, admit };
    });
  }

  /** Returns the check for a request that validates bytes with other schemas than before, or else `undefined`. */
  checkOfDemands(resources: readonly Resource[]): ((resource: Resource) => Promise<void>) | undefined {
    const image = this.broker.metadata();
    const switchedOn = ({
      resourceType,
      resourceName: name,
      configs,
    }: Resource): CheckedTopic | undefined => {
      const changes = configs.filter(each => RECORD_CHECK_KEY_NAMES.has(each.name));
      if (resourceType !== ConfigResourceType.TOPIC || changes.length === 0) return undefined;
      // A restore brings a topic back with the settings that it had.
      if (configs.some(each => each.name === RESTORE_MARK_KEY)) return undefined;
      const own = new Map([
        ...image.configs.topic(name),
        ...changes.map(each => [each.name, each.value ?? ''] as const),
      ]);
      const [key, value] = (['key', 'value'] as const).map(part => {
        const demand = demandOf(own, part);
        const isChanged = !isDeepStrictEqual(demand, this.topics.get(name)?.[part]);
        return demand?.checksBytes && isChanged ? demand : undefined;
      });
      return (key ?? value) && { name, key, value, counts: { refused: 0, unchecked: 0 } };
    };
    if (image.topics.topic(SCHEMAS_TOPIC) === undefined || !resources.some(switchedOn)) return undefined;
    return async resource => {
      const topic = switchedOn(resource);
      if (topic)
        await (await import('./checkable-schemas.ts')).requireCheckable(
          this.broker,
          topic,
          this.checker?.feed,
        );
    };
  }

  *write(page: MetricPage): Iterable<void> {
    for (const [field, help] of this.topics.size === 0 ? [] : COUNTERS) {
      page.open(`odradek_schema_${field}_batches_total`, 'counter', help);
      for (const { name, counts } of [...this.topics.values()]) {
        page.add(counts[field], metricLabels({ topic: name }));
        yield;
      }
    }
  }

  close(): void {
    this.isClosed = true;
    this.stop();
  }

  private start(): Promise<void> {
    this.starting ??= import('./batch-checker.ts')
      .then(({ BatchChecker }) => {
        if (this.topics.size > 0 && !this.isClosed) this.checker = new BatchChecker(this.broker);
        this.failure = undefined;
      })
      .catch((error: unknown) => {
        if (this.failure === undefined)
          this.broker.logger.error('the check of records cannot start', { error: String(error) });
        this.failure = new KafkaError(
          Errors.NOT_ENOUGH_REPLICAS,
          'the broker cannot start its check of records',
        );
      })
      .finally(() => {
        this.starting = undefined;
      });
    return this.starting;
  }

  private stop(): void {
    this.checker?.feed.close();
    this.checker = undefined;
  }
}
