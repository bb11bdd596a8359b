import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { Errors, errorName } from '../../../src/common/protocol/errors.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { RETAINED_TOPIC, UNREACHED_LIMIT } from '../checkers/kept-records.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { WorldOptions } from '../world-options.ts';
import { NO_BROKER } from './cluster-client.ts';
import { Unanswered } from './protocol-connection.ts';
import type { KeyedWriterSettings } from './sim-keyed-writer.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

export interface RetentionPlan {
  readonly writer: KeyedWriterSettings;
  readonly admin: WorkerSettings;
}

const SET = 0;
const DELETE = 1;
/** The values that are drawn for each key; null removes the key. */
const VALUES: readonly (readonly [name: string, values: readonly (string | null)[]])[] = [
  ['retention.ms', ['100', '1000', '-1', String(UNREACHED_LIMIT), null]],
  ['retention.bytes', ['2000', '-1', String(UNREACHED_LIMIT), null]],
  ['cleanup.policy', ['delete', 'compact', 'compact,compact', 'compact,delete', '', null]],
];

/** A topic whose retention and policy change, with its writer; `undefined` unless the brokers check retention often. */
export function drawRetention(
  random: SimRandom,
  { minInsyncReplicas, properties }: Pick<WorldOptions, 'minInsyncReplicas' | 'properties'>,
): RetentionPlan | undefined {
  if (!properties.has('log.retention.check.interval.ms')) return undefined;
  const configs = [
    { name: 'min.insync.replicas', value: String(minInsyncReplicas) },
    { name: 'internal.segment.bytes', value: String(Math.round(random.scaled(500, 5_000))) },
    { name: 'min.cleanable.dirty.ratio', value: '0' },
    { name: 'file.delete.delay.ms', value: String(random.pick([1, 100, 5_000])) },
  ];
  return {
    writer: {
      plan: { topic: RETAINED_TOPIC, partitions: random.between(1, 2), configs },
      keys: random.pick([5, 30]),
      tombstones: 0,
      thinkMs: random.pick([10, 50]),
      valueBytes: 50,
      maxBatches: 400,
    },
    admin: { thinkMs: random.pick([100, 400, 1_500]) },
  };
}

/** Changes the retention and the cleanup policy of {@link RETAINED_TOPIC}, over and over. */
export class SimRetentionAdmin extends SimWorker<WorkerSettings> {
  protected override async work(): Promise<void> {
    const { cluster, history } = this;
    const configs = VALUES.map(([name, values]) => {
      const value = cluster.random.pick(values);
      return { name, configOperation: value === null ? DELETE : SET, value };
    });
    try {
      const { responses } = await cluster.ask(NO_BROKER, INCREMENTAL_ALTER_CONFIGS, () => ({
        resources: [{ resourceType: ConfigResourceType.TOPIC, resourceName: RETAINED_TOPIC, configs }],
      }));
      const error = errorName(responses[0]?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR);
      const values = configs.map(({ name, value }) => `${name}=${value}`).join(' ');
      history.record(this.name, { kind: 'note', text: `${RETAINED_TOPIC} shall have ${values}: ${error}` });
    } catch (error) {
      if (!(error instanceof Unanswered)) throw error;
      cluster.forgetMetadata();
    }
  }
}
