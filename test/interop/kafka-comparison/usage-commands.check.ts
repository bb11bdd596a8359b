import { expect, onTestFinished, test } from 'vitest';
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
