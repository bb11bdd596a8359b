import { Readable } from 'node:stream';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../../src/cluster/create-cluster.ts';
import type { ToolStreams } from '../../../../../../src/programs/tools/frame/tool-context.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';

/* The tools that write and read records neither lose nor change one. */

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1 });
});

afterAll(() => cluster?.close());

const run = (line: string, more: Parameters<typeof runTool>[1] = {}) =>
  runTool([...line.split(' '), '--bootstrap-server', cluster.bootstrapServers], more);

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

function streamsWith(more: Partial<ToolStreams>): { streams: ToolStreams } {
  return {
    streams: { input: Readable.from([]), isTyped: false, write: async () => true, onInterrupt() {}, ...more },
  };
}

/** The output of `consume`, with one character for each byte. */
async function bytesIn(topic: string, format: string): Promise<string> {
  let output = '';
  const write = async (bytes: Buffer): Promise<boolean> => {
    output += bytes.toString('latin1');
    return true;
  };
  await run(`consume ${topic} -e --format ${format}`, streamsWith({ write }));
  return output;
}

describe('when the output fails', () => {
  const failing = streamsWith({ write: async () => false });

  beforeAll(() => run('produce letters a b c'));

  test.each([
    ['consume letters -n 3 -g', 'own'],
    ['kafka-console-consumer --topic letters --from-beginning --max-messages 3 --group', 'console'],
    ['kafka-verifiable-consumer --topic letters --max-messages 3 --group-id', 'verifiable'],
  ])('%s commits nothing, leaves the group and fails', async (line, group) => {
    const { exitCode, stderr } = await run(`${line} ${group}`, failing);
    const [described] = JSON.parse((await run(`group describe ${group} --json`)).stdout);
    expect(described).toMatchObject({ members: [], partitions: [] });
    expect([exitCode, stderr]).toEqual([1, expect.stringContaining('gets the later records again')]);
    expect((await run(`consume letters -n 3 -g ${group}`)).stdout).toBe('a\nb\nc\n');
  });

  test.each(['consume letters -e', 'kafka-console-consumer --topic letters --from-beginning'])(
    '%s fails without a group too',
    async line => {
      expect((await run(line, failing)).exitCode).toBe(1);
    },
  );

  test('the share consumer releases the records and fails', async () => {
    await run('config set group sharing share.auto.offset.reset=earliest');
    const line = 'kafka-console-share-consumer --topic letters --group sharing --max-messages 3';
    expect((await run(line, failing)).exitCode).toBe(1);
    expect((await run(line)).stdout).toBe('a\nb\nc\n');
  });
});

describe('lines of the input', () => {
  const producers = [
    ['own', 'produce TOPIC -K :'],
    [
      'console',
      'kafka-console-producer --topic TOPIC --reader-property parse.key=true --reader-property key.separator=:',
    ],
  ];

  test.each(producers)(
    '%s: keep their bytes, and lose a byte-order mark at the start',
    async (topic, line) => {
      const bytes = latin1('\xef\xbb\xbfk1:Gr\xfc\xdfe\r\n\xef\xbb\xbfk\xff:\x00\xc3\n\xc3\xbc:last');
      const input = Readable.from(Array.from(bytes, byte => Buffer.of(byte)));
      expect((await run(line.replace('TOPIC', topic), streamsWith({ input }))).exitCode).toBe(0);
      expect(await bytesIn(topic, '%k=%v|')).toBe('k1=Gr\xfc\xdfe|\xef\xbb\xbfk\xff=\x00\xc3|\xc3\xbc=last|');
    },
  );

  test('keep the bytes of headers', async () => {
    const input = latin1('h:\xfc,i:2\tv\n');
    await run('kafka-console-producer --topic headed --reader-property parse.headers=true', { input });
    expect(await bytesIn('headed', '%h')).toBe('h=\xfc,i=2');
  });

  test('get a warning if they are in UTF-16', async () => {
    const { stderr } = await run('produce wide', { input: Buffer.from('\ufeffa\n', 'utf16le') });
    expect(stderr).toContain('UTF-16');
  });
});

describe('produce --json', () => {
  test.each(['utf8', 'utf16le'] as const)('reads %s with a byte-order mark', async encoding => {
    const input = Buffer.from('\ufeff{"value":"ü"}\r\n\r\n{"value":"\u010a"}\r\n', encoding);
    expect(await run(`produce ${encoding} --json`, { input })).toMatchObject({ exitCode: 0, stderr: '' });
    expect((await run(`consume ${encoding} -e`)).stdout).toBe('ü\n\u010a\n');
  });

  test('refuses a line that is not UTF-8, and writes the lines before it', async () => {
    const input = latin1('{"value":"a"}\n{"value":"\xfc"}\n');
    const { exitCode, stderr } = await run('produce mixed --json', { input });
    expect([exitCode, stderr]).toEqual([1, expect.stringContaining('line 2 of the input: it is not UTF-8')]);
    expect((await run('consume mixed -e')).stdout).toBe('a\n');
  });

  test('writes nothing of lines that are newest first, unless any order will do', async () => {
    await run('topic create reversed');
    const input = [2, 1].map(offset => `{"partition":0,"offset":${offset},"value":"v${offset}"}\n`).join('');
    const { exitCode, stderr } = await run('produce reversed --json', { input });
    expect([exitCode, stderr]).toEqual([1, expect.stringContaining('offset 1 follows offset 2')]);
    expect((await run('produce reversed --json --any-order', { input })).exitCode).toBe(0);
    expect((await run('consume reversed -e')).stdout).toBe('v2\nv1\n');
  });

  test('copies a topic into a new one with fewer partitions', async () => {
    await run('topic create source -p 3');
    for (const partition of [0, 1, 2]) await run(`produce source v${partition} -p ${partition}`);
    const { stdout: input } = await run('consume source -e --json');
    const { exitCode, stderr } = await run('produce fresh --json', { input });
    expect([exitCode, stderr.split('\n')]).toEqual([
      0,
      [expect.stringContaining('fresh has 1 partition'), ''],
    ]);
    expect((await run('consume fresh -e')).stdout).toBe('v0\nv1\nv2\n');
    await run('topic create single -p 3');
    await run('produce single --json -p 2', { input });
    expect((await run('consume single -e --format %p')).stdout).toBe('222');
  });
});

describe('kafka-console-producer with a line that the broker refuses', () => {
  const input = `a\n${'x'.repeat(2_000)}\nb\nc\n`;

  test('reports it and writes the other lines', async () => {
    await run('topic create small -c max.message.bytes=1000');
    const { exitCode, stderr } = await run('kafka-console-producer --topic small', { input });
    expect((await run('consume small -e')).stdout).toBe('a\nb\nc\n');
    expect(exitCode).toBe(0);
    expect(stderr).toMatch(
      /^ERROR Error when sending .* small with key: null, value: 2000 bytes .*RecordTooLarge/,
    );
  });

  test('goes on after a record without a key in a compacted topic', async () => {
    await run('topic create keyed -c cleanup.policy=compact');
    const keys = '--reader-property parse.key=true --reader-property ignore.error=true';
    await run(`kafka-console-producer --topic keyed ${keys}`, { input: 'k\ta\nkeyless\nk\tb\n' });
    expect((await run('consume keyed -e')).stdout).toBe('a\nb\n');
  });

  test('ends there with --sync', async () => {
    await run('topic create strict -c max.message.bytes=1000');
    expect((await run('kafka-console-producer --topic strict --sync', { input })).exitCode).toBe(1);
    expect((await run('consume strict -e')).stdout).toBe('a\n');
  });
});
