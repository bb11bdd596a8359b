import { Errors } from '../../../../common/protocol/errors.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { describeLogDirs } from '../../../../common/client/admin/log-dirs.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { exceptionName, kafkaTool } from '../common/kafka-tool.ts';
import { ArgumentError } from '../common/option-parser.ts';

/** `kafka-log-dirs.sh` */
export const logDirsTool = kafkaTool({
  about: 'Prints the log directories of brokers and the replicas in them, as JSON',
  options: {
    ...CONNECTION_OPTIONS,
    describe: { describe: 'REQUIRED: describe the directories.' },
    'topic-list': { argument: 'topics', describe: 'Only replicas of these topics, with commas between.' },
    'broker-list': { argument: 'ids', describe: 'Only these brokers, with commas between.' },
  },
  async run(context, options) {
    options.require('bootstrap-server', 'describe');
    const listed = (name: 'topic-list' | 'broker-list'): string[] =>
      (options.value(name) ?? '').split(',').filter(Boolean);
    const topics = listed('topic-list');
    const ids = [...new Set(listed('broker-list'))].map(text => {
      if (!/^\d{1,10}$/.test(text)) throw new ArgumentError(`For input string: "${text}"`);
      return Number(text);
    });
    return withClient(context, connectionOf(options), async client => {
      const { brokers } = await describeCluster(client, { withFenced: false });
      const known = brokers.map(({ id }) => id);
      const strangers = ids.filter(id => !known.includes(id));
      if (strangers.length > 0) {
        throw new ArgumentError(
          `ERROR: The given brokers do not exist from --broker-list: ${strangers.join(',')}. ` +
            `Current existent brokers: ${known.join(',')}`,
        );
      }
      const asked = brokers.filter(({ id }) => ids.length === 0 || ids.includes(id));
      context.print('Querying brokers for log directories information');
      const described = await Promise.all(
        asked.map(async broker => ({ broker: broker.id, logDirs: await describeLogDirs(client, broker) })),
      );
      context.print(`Received log directory information from brokers ${asked.map(({ id }) => id).join(',')}`);
      const result = {
        // Keep the field order of Apache Kafka's tool, because some scripts search the JSON as text.
        brokers: described.map(({ broker, logDirs }) => ({
          broker,
          logDirs: logDirs.map(({ replicas, errorCode, path }) => ({
            partitions: replicas
              .filter(({ topic }) => topics.length === 0 || topics.includes(topic))
              .map(({ topic, partition, size, offsetLag, isFuture }) => ({
                partition: partitionKey(topic, partition),
                size: Number(size),
                offsetLag: Number(offsetLag),
                isFuture,
              })),
            error: errorCode === Errors.NONE ? null : exceptionName(errorCode),
            logDir: path,
          })),
        })),
        version: 1,
      };
      context.print(JSON.stringify(result));
      return 0;
    });
  },
});
