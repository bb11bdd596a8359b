import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { freePorts } from '../../../support/processes/free-ports.ts';
import { untilPasses } from '../../../support/runner/until.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';

/* Addresses, files and flags as people have them from Apache Kafka, Windows and spreadsheets. */

let cluster: Cluster;
let folder: string;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'odradek-input-'));
  cluster = await createCluster({ brokers: 1, topics: { vv: 2, 'vv-0': 1 } });
  for (const partition of [0, 1]) await run(`produce vv a b c -p ${partition}`);
});

afterAll(async () => {
  await cluster?.close();
  rmSync(folder, { recursive: true, force: true });
});

/** Runs a command in a folder where `file` has the given content. */
function run(line: string, content: string | Buffer = '', address = cluster.bootstrapServers) {
  writeFileSync(join(folder, 'file'), content);
  const [name, ...words] = line.split(' ');
  return runTool([name!, ...words, '--bootstrap-server', address], { workingDirectory: folder });
}

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

test.each(['topic list', 'kafka-topics --list', 'kafka-get-offsets', 'kafka-console-producer --topic vv'])(
  '%s takes an address with a listener name and a comma at the end',
  async line => {
    const address = `PLAINTEXT://${cluster.bootstrapServers},`;
    expect(await run(line, '', address)).toMatchObject({ exitCode: 0, stderr: '' });
  },
);

test('security.protocol may be in lower case', async () => {
  const result = await run('kafka-topics --list --command-config file', 'security.protocol=plaintext');
  expect(result).toMatchObject({ exitCode: 0, stderr: '' });
});

describe('a file of offsets', () => {
  const reset = (content: string | Buffer, group = 'g') =>
    run(
      `kafka-consumer-groups --reset-offsets --group ${group} --from-file file --dry-run --export`,
      content,
    );

  test.each([
    ['spaces', 'vv, 0, 1\n vv ,1 , 2 \n'],
    ['a byte-order mark', '\ufeffvv,0,1\r\nvv,1,2\r\n'],
    ['UTF-16', utf16('\ufeffvv,0,1\r\nvv,1,2\r\n')],
    ['big-endian UTF-16', utf16('\ufeffvv,0,1\nvv,1,2').swap16()],
    ['semicolons, a header and empty rows', 'Topic;Partition;Offset\rvv;0;1\r;;\rvv;1;2\r'],
    ['tabs', 'vv\t0\t1\nvv\t1\t2\n'],
    ['quotes and other groups', '"g", "vv","0","1"\n"g,h",vv,0,3\ng,vv,1,2\n'],
  ])('with %s', async (_, content) => {
    expect(await reset(content)).toEqual({ exitCode: 0, stdout: 'vv,0,1\nvv,1,2\n\n', stderr: '' });
  });

  test('is read as --export writes it, whatever the group is called', async () => {
    const groups = '--group a,"b --group c;d';
    const line = `kafka-consumer-groups --reset-offsets ${groups} --topic vv:1 --to-offset 2 --dry-run --export`;
    const { stdout } = await run(line);
    for (const group of ['a,"b', 'c;d']) expect((await reset(stdout, group)).stdout).toBe('vv,1,2\n\n');
  });

  test('with a wrong line is refused with the number of that line', async () => {
    expect((await reset('vv,0,1\n\nvv,1,1.5\n')).stderr).toContain('file:3: it must be');
  });
});

describe('a JSON file', () => {
  const line = 'kafka-delete-records --offset-json-file file';
  const json = '{"version":1,"partitions":[{"topic":"vv","partition":0,"offset":0}]}';

  test.each([
    ['a byte-order mark', `\ufeff${json}`],
    ['UTF-16', utf16(`\ufeff${json}`)],
  ])('with %s', async (_, content) => {
    expect((await run(line, content)).stdout).toContain('vv-0\tlow_watermark: 0');
  });

  test.each([
    ['{"version":1,"partitions":[\n  {"topic":"vv"},\n]}', "file:3:1: expected a value, and found ']'"],
    ['{"a":1\r\n "b":2}', `file:2:2: expected ',' or '}', and found '"'`],
    ["{'a':1}", "file:1:2: expected a name in double quotes, and found '''"],
    ['{"a" 1}', "file:1:6: expected ':', and found '1'"],
    ['{"a":[1,{},[],"\\u00e4",-2.5e3,null', "file:1:35: expected ',' or ']', and found the end"],
    [
      '{"a":"C:\\data"}',
      'file:1:6: this string lacks its closing quote, or has a wrong escape or a control character',
    ],
    ['{} x', "file:1:4: expected the end, and found 'x'"],
  ])('that is broken gets a position: %j', async (content, message) => {
    expect(await run(line, content)).toMatchObject({
      exitCode: 1,
      stderr: `The input string is not a valid JSON\n${message}\n`,
    });
  });
});

describe('words of Kafka', () => {
  const plan = async (words: string): Promise<string[]> =>
    JSON.parse((await run(`group reset g ${words} --json`)).stdout).map(
      (each: Record<string, unknown>) => `${each['topic']}/${each['partition']}@${each['offset']}`,
    );

  test('earliest and latest', async () => {
    expect(await plan('--to earliest -t vv:1')).toEqual(['vv/1@0']);
    expect(await plan('--to latest -t vv:1')).toEqual(['vv/1@3']);
    expect((await run('consume vv -p 1 -e --from earliest')).stdout).toBe('a\nb\nc\n');
    expect(await run('consume vv -e --from latest')).toEqual({ exitCode: 0, stdout: '', stderr: '' });
  });

  test('topic-1 is a partition, unless a topic has that name', async () => {
    expect((await run('why lso vv-1')).stdout).toMatch(/^No transaction is open in vv-1:/);
    expect((await run('why lso vv-0')).stdout).toMatch(/^No transaction is open in vv-0-0:/);
    expect((await run('why isr vv-1')).stdout).toMatch(/^All replicas are in sync/);
    expect(await plan('--to end -t vv-1 -t vv-0 -t vv/0')).toEqual(['vv/1@3', 'vv/0@3', 'vv-0/0@0']);
    expect((await run('why isr nothing-1')).stderr).toContain('topic nothing-1');
  });
});

test.each([
  ['kafka-topics --list --zookeeper z:2181', '--bootstrap-server'],
  ['kafka-console-producer --topic vv --broker-list b:9092', '--bootstrap-server'],
  ['kafka-console-consumer --whitelist vv', '--include'],
  ['kafka-console-consumer --new-consumer', 'leave it out'],
  ['kafka-acls --list --authorizer-properties zookeeper.connect=z', '--bootstrap-server'],
  ['kafka-verifiable-producer --broker-list=b:9092', '--bootstrap-server'],
])('%s names the successor of its removed flag', async (line, successor) => {
  const { exitCode, stderr } = await run(line);
  expect([exitCode, stderr]).toEqual([1, expect.stringMatching(new RegExp(`has removed --.*${successor}`))]);
});

describe('a setting without effect', () => {
  const perf = 'kafka-producer-perf-test --topic load --num-records 1 --throughput -1 --record-size 1';
  const consumer = 'kafka-console-consumer --topic vv --from-beginning --max-messages 1';

  test.each([
    [`${perf} --command-property linger.ms=5 acks=1 batch.size=100`, '', 'linger.ms'],
    [`${perf} --print-metrics`, '', '--print-metrics'],
    ['kafka-console-producer --topic vv --batch-size 1', '', '--batch-size'],
    ['kafka-console-producer --topic vv --command-config file', 'acks=1\nretries=1', 'retries'],
    ['kafka-console-producer --topic vv --reader-property parse.keys=true', '', 'parse.keys'],
    [
      `${consumer} --formatter-property print.keys=true --formatter-property print.key=true`,
      '',
      'print.keys',
    ],
    [
      `${consumer} --command-config file`,
      'isolation.level=read_committed\nfetch.min.bytes=9',
      'fetch.min.bytes',
    ],
    ['kafka-topics --list --command-config file', 'sasl.kerberos.service.name=kafka', 'sasl'],
  ])("gets no warning from Kafka's scripts: %s", async (line, content, name) => {
    const { exitCode, stderr } = await run(line, content);
    expect([exitCode, stderr]).toEqual([0, expect.not.stringContaining(name)]);
  });

  test('is named by odradek', async () => {
    const content = 'bootstrap.servers=a:1\nssl.truststore.location=x';
    expect(await run('topic list --command-config file', content)).toMatchObject({
      exitCode: 0,
      stderr: 'Warning: ssl.truststore.location has no effect in this tool.\n',
    });
  });
});

describe("Kafka's scripts", () => {
  test('wait for a broker that is not up yet', async () => {
    const node = await cluster.leaderOf('vv');
    await node.kill();
    const warnings: string[] = [];
    const words = ['kafka-topics', '--list', '--bootstrap-server', cluster.bootstrapServers];
    const listing = runTool(words, { complain: line => warnings.push(line) });
    await untilPasses(() =>
      expect(warnings).toEqual([expect.stringMatching(/^WARN .*Trying again for 60 s/)]),
    );
    await node.restart();
    expect(await listing).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('vv\n') });
  });

  test('give up after default.api.timeout.ms', async () => {
    const [port] = await freePorts(1);
    const line = 'kafka-topics --list --command-config file';
    expect((await run(line, 'default.api.timeout.ms=1', `127.0.0.1:${port}`)).exitCode).toBe(1);
  });

  test("begin an error with Kafka's sentence, which odradek leaves out", async () => {
    const script = await run('kafka-configs --alter --topic none --add-config retention.ms=1');
    const own = await run('topic delete none');
    const exists = await run('kafka-topics --create --topic vv');
    expect(exists.stdout).toContain("Topic 'vv' already exists.");
    expect(script.stderr).toContain(
      "This server does not host this topic-partition. there is no topic 'none'",
    );
    expect(own.stderr).toContain("UNKNOWN_TOPIC_OR_PARTITION: there is no topic 'none'");
  });
});
