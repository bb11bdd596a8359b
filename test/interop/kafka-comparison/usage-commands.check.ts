import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { shareRecordSerde } from '../../../src/broker/coordinator/share-state/share-records.ts';
import {
  SHARE_STATE_APIS,
  type ShareStateApi,
} from '../../../src/broker/coordinator/share-state/share-state-apis.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { segmentFiles } from '../../support/logs/log-directory-files.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { until } from '../../support/runner/until.ts';
import { sendOnce } from '../../support/wire/wire-client.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createServingTopics } from '../../support/wire/serving-topics.ts';
import { WireProducer } from '../../support/wire/wire-producer.ts';

test('the commands on usage name Apache Kafka, and call nothing unused that it does not tell', async () => {
  const folder = temporaryFolder('usage');
  const broker = await ClusterProcess.createSingle(await apacheKafka(), { workDirectory: folder.path });
  onTestFinished(() => broker.kill().then(folder.remove));
  await broker.start();
  await createServingTopics(broker.port, ['replayed', 'empty'], 2, { 'retention.ms': '-1' });
  const producer = await WireProducer.open(broker.port, null);
  await producer.produce('replayed', 1, { baseTimestamp: Date.parse('2020-01-31T08:00Z'), records: [{}] });
  producer.close();
  const run = (line: string) => runTool([...line.split(' '), '-b', `127.0.0.1:${broker.port}`]);
  const named = expect.stringMatching(/Broker \d+ is Apache Kafka/);

  expect(await run('top')).toEqual({ exitCode: 1, stdout: '', stderr: named });
  const list = await run('topic list --sort last-write');
  expect(list).toMatchObject({ exitCode: 2, stderr: named });
  expect(list.stdout.split('\n').slice(1, 3)).toEqual([
    expect.stringMatching(/^empty .* never +unknown +unknown$/),
    expect.stringMatching(/^replayed .* unknown \(newest timestamp 2020-01-31T08:00Z\) +unknown +unknown$/),
  ]);
});

test("Apache Kafka reads a snapshot that has the time of a share group's last progress", async () => {
  const folder = temporaryFolder('usage');
  const properties = {
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
    'share.coordinator.cold.partition.snapshot.interval.ms': '200',
  };
  const broker = await ClusterProcess.createSingle(odradek(), { workDirectory: folder.path, properties });
  onTestFinished(() => broker.kill().then(folder.remove));
  await broker.start();
  await createServingTopics(broker.port, ['jobs'], 1);
  const { topicId } = (await sendOnce(broker.port, METADATA, 12, { topics: [{ name: 'jobs' }] })).topics[0]!;
  await sendOnce(broker.port, FIND_COORDINATOR, 6, { keyType: 2, coordinatorKeys: [`g:${topicId}:0`] });
  const ask = (name: ShareStateApi, data: object) => {
    const body = { groupId: 'g', topics: [{ topicId, partitions: [{ partition: 0, ...data }] }] };
    const api = SHARE_STATE_APIS[name] as typeof SHARE_STATE_APIS.readSummary;
    const look = async () => (await sendOnce(broker.port, api, 0, body as never)).results[0]!.partitions[0]!;
    return until(name, look, { holds: ({ errorCode }) => errorCode === 0, timeout: 60_000, interval: 200 });
  };
  await ask('initialize', { stateEpoch: 1, startOffset: 7 });
  await until('a renewed snapshot', () =>
    segmentFiles(broker.dataDirectory, '__share_group_state', 0)
      .flatMap(file => [
        ...batchesOf(readFileSync(join(broker.dataDirectory, '__share_group_state-0', file))),
      ])
      .flatMap(batch => [...batch.records()])
      .map(({ key, value }) => shareRecordSerde.deserialize(key!, value))
      .some(record => record?.type === 'snapshot' && record.value!.progressTimestamp > 0),
  );
  await broker.stop();
  broker.switchTo(await apacheKafka());
  await broker.start();
  expect(await ask('readSummary', { leaderEpoch: 0 })).toMatchObject({ startOffset: 7 });
});
