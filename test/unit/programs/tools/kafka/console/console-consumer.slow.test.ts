import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../../src/cluster/create-cluster.ts';
import type { CommandResult } from '../../../../../support/processes/run-command.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1 });
});

afterAll(() => cluster?.close());

const run = (line: string): Promise<CommandResult> =>
  runTool([...line.split(' '), '--bootstrap-server', cluster.bootstrapServers]);

/** Starts a reader, and resolves when it has printed its first record. */
async function startReading(line: string): Promise<{ readonly printed: Promise<string[]> }> {
  let output = '';
  const write = async (bytes: Buffer): Promise<boolean> => {
    output += bytes.toString();
    return true;
  };
  const streams = { input: process.stdin, isTyped: false, write, onInterrupt() {} };
  const result = runTool([...line.split(' '), '--bootstrap-server', cluster.bootstrapServers], { streams });
  await expect.poll(() => output).toBe('first\n');
  return { printed: result.then(() => output.trimEnd().split('\n').sort()) };
}

describe('a reader', () => {
  test.each([
    ['alone', ''],
    ['member', ' --group readers'],
  ])('%s: takes up topics and partitions that are created while it runs', async (name, group) => {
    await run(`produce ${name}-a first`);
    const often = '--command-property metadata.max.age.ms=50';
    const { printed } = await startReading(
      `kafka-console-consumer --include ${name}-.* --from-beginning --max-messages 3 ${often}${group}`,
    );
    await run(`topic alter ${name}-a -p 2`);
    await run(`produce ${name}-a partition -p 1`);
    await run(`produce other-${name} unwanted`);
    await run(`produce ${name}-b topic`);
    expect(await printed).toEqual(['first', 'partition', 'topic']);
  });

  test('odradek consume takes up a new partition', async () => {
    await run('produce growing first');
    const { printed } = await startReading('consume growing -n 2');
    await run('topic alter growing -p 2');
    await run('produce growing second -p 1');
    expect(await printed).toEqual(['first', 'second']);
  });
});

describe('kafka-console-consumer', () => {
  const read = '--from-beginning --max-messages 3';

  test('prints the records before one that it cannot read, and says why it ends', async () => {
    await run('produce numbers AAAA odd AAAB');
    const floats = '--value-deserializer org.apache.kafka.common.serialization.FloatDeserializer';
    const line = `kafka-console-consumer --topic numbers ${read} ${floats}`;
    expect(await run(line)).toEqual({
      exitCode: 1,
      stdout: '12.078431\n',
      stderr: 'Processed a total of 2 messages\nthe data has 3 bytes, not 4\n',
    });
    expect(await run(`${line} --skip-message-on-error --enable-systest-events`)).toMatchObject({
      exitCode: 0,
      stdout: '12.078431\n12.078432\nshutdown_complete\n',
    });
  });

  test('names the formatters that there are', async () => {
    const { exitCode, stderr } = await run(
      `kafka-console-consumer --topic numbers --formatter com.example.Own`,
    );
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(
      /^--formatter: com\.example\.Own cannot be loaded without Java; .*OffsetsMessageFormatter/,
    );
  });
});

test('kafka-verifiable-consumer keeps the place of a static member when it ends', async () => {
  await run('produce kept one');
  const member = '--group-id static --group-instance-id a --session-timeout 600000';
  expect(await run(`kafka-verifiable-consumer --topic kept --max-messages 1 ${member}`)).toMatchObject({
    exitCode: 0,
  });
  const { stdout } = await run('kafka-consumer-groups --describe --group static --members');
  expect(stdout).toMatch(/GROUP-INSTANCE-ID.*\nstatic +\S+ +a +/);
});
