import { expect, test } from 'vitest';
import { readConfig } from '../../../../support/config/config-of-text.ts';

/** The lines that the errors of a file tell to add. */
function told(text: string): string {
  const { config, errorLines } = readConfig(text);
  expect(config).toBeUndefined();
  expect(errorLines).toHaveLength(1);
  expect(errorLines[0]).toContain(
    'the file is for Apache Kafka with ZooKeeper, which is gone. Add these lines',
  );
  return errorLines[0]!
    .split('\n')
    .slice(1)
    .map(line => `${line.trim()}\n`)
    .join('');
}

test.each([
  ['broker.id=3\nport=9094\nhost.name=localhost\nzookeeper.connect=localhost:2181\n', 3, 'localhost:9094'],
  ['broker.id=0\nlisteners=PLAINTEXT://:9093\nzookeeper.connect=zk:2181\n', 0, 'host:9093'],
  ['broker.id=-1\nzookeeper.connect=zk:2181\nlog.dirs=/data\n', 1, 'host:9092'],
  [
    'zookeeper.connect=zk\nlistener.security.protocol.map=IN:PLAINTEXT\nlisteners=IN://:9092\ninter.broker.listener.name=IN\n',
    1,
    'host:9092',
  ],
])('a file for ZooKeeper starts with the lines that its error tells to add: %s', (text, id, address) => {
  const { config, errorLines } = readConfig(text + told(text));
  expect(errorLines).toEqual([]);
  expect(config?.nodeId).toBe(id);
  expect(config?.advertisedListeners.map(({ host, port }) => `${host}:${port}`)).toEqual([address]);
});
