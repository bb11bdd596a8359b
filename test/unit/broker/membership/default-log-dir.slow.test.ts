import { expect, test } from 'vitest';
import { loadIdentity } from '../../../../src/broker/membership/node-identity.ts';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { loadConfig, readNodes } from '../../../../src/programs/nodes/configuration-files.ts';
import { formatNodes } from '../../../../src/programs/nodes/format/format-nodes.ts';
import { formatStorage } from '../../../../src/programs/nodes/format/storage-formatter.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { runTool, toolContext } from '../../../support/commands/tool-runner.ts';

const DEFAULT = '/tmp/kafka-logs';
const REFUSAL = 'log.dirs is not set, and a reboot may empty its default';
const NODE = [
  'process.roles=broker,controller',
  'node.id=1',
  'controller.quorum.voters=1@localhost:9093',
  'controller.listener.names=CONTROLLER',
  'listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093',
].join('\n');

function machine() {
  const runtime = new ManualRuntime();
  const context = { ...toolContext(), runtime, workingDirectory: '/' };
  runtime.disk.replaceFileSync('/1.properties', Buffer.from(NODE));
  const configOf = (overrides: readonly string[]) => loadConfig(context, '/1.properties', overrides).config;
  const logger = new MemoryLogger();
  const options = { clusterId: 'cluster', initialVoters: { kind: 'fixed' }, ignoreFormatted: true } as const;
  return {
    context,
    logger,
    names: () => runtime.disk.readDirectorySync('/').map(({ name }) => name),
    format: (...overrides: string[]) => formatStorage(runtime, configOf(overrides), options).formatted,
    start: (...overrides: string[]) => loadIdentity(runtime, logger, configOf(overrides)),
  };
}

test.each([[[]], [['log.dirs=']], [['metadata.log.dir=/meta']]])(
  'a format with %j is refused, and makes nothing',
  overrides => {
    const { format, names } = machine();
    expect(() => format(...overrides)).toThrow(REFUSAL);
    expect(names()).toEqual(['1.properties']);
  },
);

test('either key may name the directory in /tmp, and a controller needs only metadata.log.dir', () => {
  for (const key of ['log.dirs', 'log.dir']) expect(machine().format(`${key}=${DEFAULT}`)).toEqual([DEFAULT]);
  const controller = ['process.roles=controller', 'listeners=CONTROLLER://localhost:9093'];
  expect(() => machine().format(...controller)).toThrow(REFUSAL);
  expect(machine().format(...controller, 'metadata.log.dir=/meta')).toContain('/meta');
});

test('a node with data in the default directory starts, and warns', () => {
  const { format, start, logger } = machine();
  format(`log.dirs=${DEFAULT}`);
  expect(format()).toEqual([]);
  expect([...start().directoryIds.keys()]).toEqual([DEFAULT]);
  expect(logger.entries).toMatchObject([{ message: REFUSAL }]);
});

test('a start does not add the default directory to a node that has lost its log.dirs', () => {
  const { format, start } = machine();
  format('metadata.log.dir=/meta', 'log.dirs=/data');
  start('metadata.log.dir=/meta', 'log.dirs=/data');
  expect(() => start('metadata.log.dir=/meta')).toThrow(REFUSAL);
});

test('a cluster is neither formatted nor restored in part if one of its nodes names no directory', async () => {
  const { context, names } = machine();
  const second = `${NODE}\nnode.id=0\nprocess.roles=broker\nlisteners=PLAINTEXT://localhost:9094\nlog.dirs=/data`;
  const file = [...new Map(second.split('\n').map(line => [line.split('=')[0], line])).values()].join('\n');
  context.runtime.disk.replaceFileSync('/0.properties', Buffer.from(file));
  expect(() => formatNodes(context, readNodes(context, ['/']), {})).toThrow(REFUSAL);
  const { runtime, workingDirectory } = context;
  expect((await runTool(['cluster', 'restore', '/'], { runtime, workingDirectory })).stderr).toContain(
    REFUSAL,
  );
  expect(names().sort()).toEqual(['0.properties', '1.properties']);
});
