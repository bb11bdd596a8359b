import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { alterConfigs, ConfigType } from '../../../src/common/client/admin/configs.ts';
import { awaitPropagation } from '../../../src/common/client/admin/metadata-propagation.ts';
import { deleteTopics } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { GroupMember } from '../../../src/common/client/consumer/group-member.ts';
import { AcknowledgeType, ShareConsumer } from '../../../src/common/client/consumer/share-consumer.ts';
import { ProducerTransaction } from '../../../src/common/client/producer/producer-transaction.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import type { Change, Produce } from '../../../src/programs/console/api.ts';
import { openPingedClient } from '../wire/pinged-client.ts';
import { consumerMember, settle, streamsThread } from '../groups/large-groups.ts';
import { ConsoleClient } from './console-client.ts';
import { springHeaders } from '../groups/dead-letter-headers.ts';
import { wordsOfAdvice } from '../commands/suggested-commands.ts';
import { startTestConsole, type TestConsole } from './test-console.ts';
import { runTool } from '../commands/tool-runner.ts';
import { untilPasses } from '../runner/until.ts';
import { clientAt, makeTopic, searched } from './console-fixture.ts';

/** The properties that the broker of {@link describeData} needs. */
export const DATA_PROPERTIES = {
  'group.initial.rebalance.delay.ms': '0',
  'group.streams.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '2',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'group.share.min.heartbeat.interval.ms': '100',
  'group.share.heartbeat.interval.ms': '100',
};

async function firstRecords(consumer: ShareConsumer) {
  for (;;) {
    const records = await consumer.poll(50);
    if (records.length > 0) return records;
  }
}

/** The pages and actions of the API against one broker without logins, which may be Apache Kafka. */
export function describeData(bootstrap: () => string, isOdradek: boolean): void {
  let served: TestConsole;
  let api: ConsoleClient;
  let client: ClusterClient;

  beforeAll(async () => {
    served = await startTestConsole({ bootstrap: bootstrap() });
    api = await ConsoleClient.open(served.link());
    client = clientAt(bootstrap());
  });

  afterAll(async () => {
    client.close();
    await served.close();
  });

  /** A new topic with records in partition 0, unless a record names another. */
  async function filled(
    topic: string,
    records: readonly (string | Produce['records'][number])[],
    partitions = 1,
  ) {
    await makeTopic(client, topic, partitions);
    const all = records.map(each => ({
      partition: 0,
      ...(typeof each === 'string' ? { value: each } : each),
    }));
    return (await api.call('POST /api/produce', { topic, records: all })).written;
  }

  /** A new session, whose caches hold nothing from before the test's changes. */
  async function refresh(): Promise<void> {
    await api.call('POST /api/logout', {});
    api = await ConsoleClient.open(served.link());
  }

  async function odradek(...words: string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await runTool(words);
    expect({ exitCode, stderr }).toMatchObject({ exitCode: 0 });
    return stdout;
  }

  const apply = async (change: Change) =>
    api.call('POST /api/apply', { preview: (await api.call('POST /api/preview', change)).preview });

  describe('the cluster', () => {
    test('is shown with its broker, disk and quorum, and only Odradek tells a version', async () => {
      const { brokers, quorum, troubles } = await api.call('GET /api/cluster', {});
      expect(brokers).toMatchObject([
        { id: 1, fenced: false, version: isOdradek ? expect.any(String) : null, disks: [{ error: null }] },
      ]);
      expect(quorum).toMatchObject({ leaderId: 1, voters: [{ id: 1, lag: 0, silent: false }] });
      expect(troubles.filter(({ severity }) => severity === 'error')).toEqual([]);
      const { entries } = await api.call('GET /api/broker-config', { broker: 1 });
      expect(entries.find(({ name }) => name === 'node.id')).toMatchObject({ value: '1', source: 'file' });
      expect(await api.problem('GET /api/broker-config', { broker: 7 })).toMatchObject({ status: 404 });
    });

    test('has a history with the rate of records and the lag', async () => {
      await filled('charted', ['a']);
      await commitOffsets(client, 'chart-reader', [{ topic: 'charted', partition: 0, offset: 0 }]);
      await refresh();
      const history = () => api.call('GET /api/history', { topic: 'charted' });
      expect(await history()).toMatchObject({
        samples: [{ recordsPerSecond: null, lag: 1 }],
        laggards: [{ group: 'chart-reader', lag: '1' }],
      });
      await api.call('POST /api/produce', { topic: 'charted', records: [{ value: 'b' }, { value: 'c' }] });
      await expect.poll(async () => (await history()).samples[1]?.lag, { interval: 200 }).toBe(3);
      const [first, second] = (await history()).samples;
      expect((second!.recordsPerSecond! * (second!.time - first!.time)) / 1000).toBeCloseTo(2, 0);
      expect(second!.bytes).toBeGreaterThan(first!.bytes!);
    });
  });

  describe('topics', () => {
    test('are filtered, sorted and paged on the server', async () => {
      await filled('list-a', ['x'.repeat(5_000)], 1);
      await filled('list-b', ['1', '2', '3'], 3);
      await filled('list-c', ['x'.repeat(1_000)], 2);
      const names = async (request: object) =>
        (await api.call('GET /api/topics', { filter: 'LIST-', ...request })).rows.map(({ name }) => name);
      expect(await names({})).toEqual(['list-a', 'list-b', 'list-c']);
      expect(await names({ sort: 'bytes', descending: true })).toEqual(['list-a', 'list-c', 'list-b']);
      expect(
        await api.call('GET /api/topics', { filter: 'list-', sort: 'partitions', skip: 2, limit: 1 }),
      ).toMatchObject({
        total: 3,
        rows: [
          {
            name: 'list-b',
            partitions: 3,
            records: '3',
            health: 'ok',
            cleanupPolicy: 'delete',
            tiered: false,
          },
        ],
      });
      expect(await api.call('GET /api/topic-partitions', { topic: 'list-b', limit: 2 })).toMatchObject({
        total: 3,
        rows: [
          {
            partition: 0,
            leader: 1,
            startOffset: '0',
            endOffset: '3',
            stableOffset: '3',
            localStartOffset: null,
          },
          { partition: 1, endOffset: '0', bytes: 0 },
        ],
      });
    });

    test('are not created by looking at them or writing to them', async () => {
      const topic = 'misspelt';
      for (const [route, request] of [
        ['GET /api/topic', { topic }],
        ['POST /api/search', { topic }],
        ['POST /api/produce', { topic, records: [{ value: 'a' }] }],
      ] as const) {
        expect(await api.problem(route, request)).toMatchObject({ status: 404, code: 'not-found' });
      }
      expect((await api.call('GET /api/topics', { filter: topic })).total).toBe(0);
    });
  });

  describe('records', () => {
    test('come newest first, page by page, and each by its link', async () => {
      const written = await filled('browsed', ['a', 'b', 'c', 'd', 'e']);
      expect(written.map(({ offset }) => offset)).toEqual(['0', '1', '2', '3', '4']);
      const page = await searched(api, { topic: 'browsed', limit: 3 });
      expect(page).toMatchObject({ values: ['e', 'd', 'c'], end: { outcome: 'stopped', total: 5 } });
      const next = await searched(api, { topic: 'browsed', limit: 3, cursor: page.end.cursor! });
      expect(next).toMatchObject({ values: ['b', 'a'], end: { outcome: 'complete', cursor: null } });
      expect(await api.call('GET /api/record', written[1]!)).toMatchObject({
        key: null,
        value: { text: 'b' },
      });
      expect(await api.problem('GET /api/record', { ...written[0], offset: '5' })).toMatchObject({
        status: 404,
      });
    });

    test('are found by text, key, header, offset and field, with exact numbers', async () => {
      const large = '{"id":9223372036854775807}';
      await filled('found', [
        { key: 'k1', value: large, headers: [{ key: 'trace', value: 'a=b' }] },
        { key: 'k2', value: '{"id":9223372036854775806,"name":"Needle"}' },
      ]);
      const keys = async (request: object) =>
        (await searched(api, { topic: 'found', ...request })).records.map(({ key }) => key?.text);
      expect(await keys({ text: 'needle' })).toEqual([]);
      expect(await keys({ text: 'needle', ignoreCase: true })).toEqual(['k2']);
      expect(await keys({ key: 'k1' })).toEqual(['k1']);
      expect(await keys({ header: 'trace=a=b' })).toEqual(['k1']);
      expect(await keys({ fromOffset: '1' })).toEqual(['k2']);
      const { records } = await searched(api, { topic: 'found', where: 'value.id == 9223372036854775807' });
      expect(records).toMatchObject([{ value: { text: large, json: true, format: 'json' } }]);
      expect((await searched(api, { topic: 'found', where: 'value.di == 1' })).end.notes).toEqual([
        expect.stringContaining('2 records'),
      ]);
      expect(await api.problem('POST /api/search', { topic: 'found', where: 'value.(' })).toMatchObject({
        status: 400,
      });
    });

    test('with a large value are cut in a list, and whole on demand', async () => {
      const value = 'é'.repeat(100_000);
      const [place] = await filled('large', [value]);
      const { records } = await searched(api, { topic: 'large' });
      expect(records[0]!.value).toMatchObject({ text: value.slice(0, 2_000), cut: true, bytes: 200_000 });
      expect((await api.call('GET /api/record', place!)).value).toMatchObject({ text: value, cut: false });
      expect((await api.download('GET /api/record-bytes', { ...place!, part: 'value' })).toString()).toBe(
        value,
      );
    });

    test('come live from where a page has ended', async () => {
      await filled('live', ['old']);
      const { first } = await searched(api, { topic: 'live' });
      const write = (value: string) => api.call('POST /api/produce', { topic: 'live', records: [{ value }] });
      await write('between');
      const seen: (string | undefined)[] = [];
      for await (const line of api.lines('POST /api/live', {
        topic: 'live',
        cursor: (first as { liveCursor: string }).liveCursor,
      })) {
        if (line.type !== 'record') continue;
        seen.push(line.record.value?.text);
        if (seen.length === 2) break;
        await write('new');
      }
      expect(seen).toEqual(['between', 'new']);
    });

    test('that come live faster than a page can show them are counted, and the newest are sent', async () => {
      const topic = 'flooded';
      await makeTopic(client, topic);
      const records = Array.from({ length: 1_000 }, (_, n) => ({ value: `${n}` }));
      const seen = { shown: 0, skipped: 0, last: '' };
      const lines = api.lines('POST /api/live', { topic });
      await lines.next();
      await api.call('POST /api/produce', { topic, records });
      for await (const line of lines) {
        if (line.type === 'record') seen.shown++;
        if (line.type === 'record') seen.last = line.record.value!.text;
        if (line.type === 'skipped') seen.skipped += line.records;
        if (seen.shown + seen.skipped >= 1_000) break;
      }
      expect(seen.shown + seen.skipped).toBe(1_000);
      expect(seen.skipped).toBeGreaterThan(0);
      expect(seen.last).toBe('999');
    });

    test('that cannot be decoded make a search incomplete, and an export says so', async () => {
      await filled('garbled', [{ value: { base64: 'AAAABw==' } }, 'no number']);
      const request = { topic: 'garbled', valueFormat: 'int32', where: 'value == 7' };
      expect(await searched(api, request)).toMatchObject({
        values: ['7'],
        end: { outcome: 'incomplete', undecodable: 1 },
      });
      await filled('resumed', [
        { value: { base64: 'AAAABw==' } },
        { value: { base64: 'AAAABw==' } },
        'no number',
      ]);
      const paged = { ...request, topic: 'resumed', limit: 1 };
      const cursor = (await searched(api, paged)).end.cursor!;
      expect((await searched(api, { ...paged, limit: 2, cursor })).end).toMatchObject({
        outcome: 'incomplete',
        notes: [expect.stringContaining('Before the search was resumed')],
      });
      const exported = async (search: object, format: 'csv' | 'jsonl') =>
        (await api.download('GET /api/export', { search: JSON.stringify(search), format })).toString();
      expect(await exported(request, 'csv')).toMatch(
        /,"7",\r\n"This export is incomplete\. 1 record could not be decoded, the first at offset 1 .*not 4",,,,,,\r\n$/,
      );
      expect(await exported({ ...request, where: undefined }, 'csv')).toMatch(
        /"no number",\r\n.*"7",\r\n".*1 record could not be decoded, and .* text or hex/,
      );
      const lines = await exported(request, 'jsonl');
      expect(JSON.parse(lines.split('\n')[1]!)).toEqual({ incomplete: [expect.stringContaining('not 4')] });
      await makeTopic(client, 'imported');
      expect(
        await runTool(['produce', 'imported', '--json', '-b', bootstrap()], { input: lines }),
      ).toMatchObject({
        exitCode: 2,
        stderr: expect.stringContaining('export is incomplete'),
      });
    });

    test('are exported as consume prints them, and as CSV without formulas', async () => {
      await filled('exported', [{ key: '=1+1', value: 'say "hi",\nthen go' }, { value: { base64: '/wA=' } }]);
      const search = JSON.stringify({ topic: 'exported', order: 'oldest' });
      expect((await api.download('GET /api/export', { search, format: 'jsonl' })).toString()).toBe(
        await odradek('consume', 'exported', '--json', '--exit', '-b', bootstrap()),
      );
      expect((await api.download('GET /api/export', { search, format: 'csv' })).toString()).toMatch(
        /^\ufefftopic,partition,offset,timestamp,key,value,headers\r\n"exported",0,0,\S+Z,"'=1\+1","say ""hi"",\nthen go",\r\n"exported",0,1,\S+Z,,"ff ?00",\r\n$/,
      );
    });
  });

  describe('sending again', () => {
    const contents = async (topic: string) =>
      (await odradek('consume', topic, '--json', '--exit', '-b', bootstrap()))
        .split('\n')
        .filter(line => line !== '')
        .map(line => JSON.parse(line))
        .map(({ partition, key, value, headers }) => ({ partition, key, value, headers }));
    const binary = { base64: '/wD+gA==' };

    test('keeps every byte, the difference of empty and null, and repeated headers', async () => {
      const headers = [
        { key: 'h', value: binary },
        { key: 'h', value: null },
        { key: '', value: '' },
      ];
      const records = [
        { partition: 1, key: '', value: binary, headers },
        { partition: 1, key: binary, value: null, headers: [] },
      ];
      await filled('again', records, 2);
      const request = { topic: 'again', records: ['0', '1'].map(offset => ({ partition: 1, offset })) };
      await api.call('POST /api/resend', request);
      expect(await contents('again')).toEqual([...records, ...records]);
      await makeTopic(client, 'elsewhere');
      await api.call('POST /api/resend', { ...request, to: { topic: 'elsewhere' } });
      expect(await contents('elsewhere')).toEqual(records.map(each => ({ ...each, partition: 0 })));
      expect(await api.problem('POST /api/resend', { ...request, to: 'origin' })).toMatchObject({
        status: 400,
      });
    });

    test("returns a share group's dead letter as its original, which the letter does not hold", async () => {
      const original = { partition: 0, key: 'k', value: binary, headers: [{ key: 'trace', value: '7' }] };
      await filled('jobs', [original]);
      await api.call('POST /api/create-topic', {
        topic: 'dlq.jobs',
        configs: [{ name: 'errors.deadletterqueue.group.enable', value: 'true' }],
      });
      const settings = {
        'share.auto.offset.reset': 'earliest',
        'errors.deadletterqueue.topic.name': 'dlq.jobs',
      };
      await alterConfigs(client, ConfigType.group, 'workers', new Map(Object.entries(settings)));
      await awaitPropagation(client);
      const consumer = new ShareConsumer(client, 'workers', 'jobs');
      await consumer.acknowledge(await firstRecords(consumer), AcknowledgeType.REJECT);
      await consumer.close();
      await expect
        .poll(async () => (await searched(api, { topic: 'dlq.jobs' })).records)
        .toMatchObject([{ value: null, origin: { topic: 'jobs', partition: 0, offset: '0' } }]);
      const request = { topic: 'dlq.jobs', records: [{ partition: 0, offset: '0' }], to: 'origin' as const };
      await api.call('POST /api/resend', request);
      expect(await contents('jobs')).toEqual([original, original]);
      // A later topic of the same name has another record at that offset.
      await apply({ action: 'delete-topic', topic: 'jobs' });
      await filled('jobs', ['unrelated']);
      expect(await api.problem('POST /api/resend', request)).toMatchObject({ status: 404 });
    });

    if (isOdradek)
      test('returns a job of a group without settings, also one from a clock that is ahead, but no record of a later topic', async () => {
        await makeTopic(client, 'tasks');
        await alterConfigs(
          client,
          ConfigType.group,
          'plain',
          new Map([['share.auto.offset.reset', 'earliest']]),
        );
        await awaitPropagation(client);
        const write = (value: string, timestamp: number) =>
          new RecordProducer(client, 'tasks').send([{ key: null, value: Buffer.from(value), timestamp }]);
        await write('job', Date.now() + 600_000);
        const consumer = new ShareConsumer(client, 'plain', 'tasks');
        await consumer.acknowledge(await firstRecords(consumer), AcknowledgeType.REJECT);
        await consumer.close();
        const topic = 'dlq.share-groups';
        await untilPasses(async () =>
          expect((await searched(api, { topic })).records).toMatchObject([
            { value: null, origin: { topic: 'tasks', partition: 0, offset: '0' } },
          ]),
        );
        const request = { topic, records: [{ partition: 0, offset: '0' }], to: 'origin' as const };
        await api.call('POST /api/resend', request);
        expect(await contents('tasks')).toMatchObject([{ value: 'job' }, { value: 'job' }]);
        await apply({ action: 'delete-topic', topic: 'tasks' });
        await makeTopic(client, 'tasks');
        await write('backfill', Date.now() - 600_000);
        expect(await api.problem('POST /api/resend', request)).toMatchObject({ status: 404 });
      });

    test("returns the copy in a share group's dead letter if the original is gone, also one of only headers", async () => {
      await makeTopic(client, 'emptied');
      const own = { key: 'trace', value: '7' };
      const origin = Object.entries({ topic: 'emptied', partition: '0', offset: '5' }).map(
        ([name, value]) => ({ key: `__dlq.errors.${name}`, value }),
      );
      await filled('dlq.emptied', [{ value: null, headers: [own, ...origin] }]);
      await api.call('POST /api/resend', {
        topic: 'dlq.emptied',
        records: [{ partition: 0, offset: '0' }],
        to: 'origin',
      });
      expect(await contents('emptied')).toMatchObject([{ value: null, headers: [own] }]);
    });

    test("returns Connect's dead letter without the headers of its failure", async () => {
      await makeTopic(client, 'source', 2);
      const own = { key: 'trace', value: '7' };
      const headers = [
        own,
        { key: '__connect.errors.topic', value: 'source' },
        { key: '__connect.errors.partition', value: '1' },
      ];
      await filled('failed', [{ value: binary, headers }]);
      await api.call('POST /api/resend', {
        topic: 'failed',
        records: [{ partition: 0, offset: '0' }],
        to: 'origin',
      });
      expect(await contents('source')).toEqual([{ partition: 1, key: null, value: binary, headers: [own] }]);
    });

    test('names a letter whose origin is missing or internal, and then writes none of the others', async () => {
      await makeTopic(client, 'home');
      await commitOffsets(client, 'home-reader', [{ topic: 'home', partition: 0, offset: 0 }]);
      const origins = [
        ['home', 0],
        ['gone', 0],
        ['home', 1],
        ['__consumer_offsets', 0],
      ] as const;
      const letters = origins.map(([topic, partition]) => ({
        value: 'x',
        headers: Object.entries(springHeaders(topic, partition, 0)).map(([key, bytes]) => ({
          key,
          value: { base64: bytes.toString('base64') },
        })),
      }));
      await filled('home-dlt', letters);
      for (const [offset, reason] of [
        ['1', 'gone. '],
        ['2', 'no partition 1'],
        ['3', 'its own state'],
      ] as const) {
        const records = ['0', offset].map(each => ({ partition: 0, offset: each }));
        const { message } = await api.problem('POST /api/resend', {
          topic: 'home-dlt',
          records,
          to: 'origin',
        });
        expect(message).toMatch(new RegExp(`offset ${offset} of partition 0 cannot go back .*${reason}`));
      }
      expect(await contents('home')).toEqual([]);
    });

    test('says which letters are written if the cluster refuses another', async () => {
      await makeTopic(client, 'lenient');
      await api.call('POST /api/create-topic', {
        topic: 'needs-keys',
        configs: [{ name: 'cleanup.policy', value: 'compact' }],
      });
      const letterOf = (value: string) => ({ value, headers: [{ key: '__connect.errors.topic', value }] });
      await filled('mixed-dlt', ['lenient', 'needs-keys', 'lenient'].map(letterOf));
      const records = ['0', '1', '2'].map(offset => ({ partition: 0, offset }));
      expect(
        await api.problem('POST /api/resend', { topic: 'mixed-dlt', records, to: 'origin' }),
      ).toMatchObject({
        advice: 'Written: 2 of 3 records.',
        refused: [{ index: 1 }],
        written: [{ topic: 'lenient', offset: '0' }, null, { topic: 'lenient', offset: '1' }],
      });
    });
  });

  describe('emptying a topic', () => {
    const emptying = (topic: string) => ({ action: 'empty-topic', topic }) as const;
    const valuesOf = async (topic: string) => (await searched(api, { topic, uncommitted: true })).values;

    test('keeps an open transaction whole, and its command does the same', async () => {
      const topic = 'half-done';
      await filled(topic, ['old']);
      const transaction = new ProducerTransaction(client, 'half-writer', topic);
      const record = { timestamp: Date.now(), key: null, value: Buffer.from('open') };
      await new RecordProducer(client, topic, { transaction }).send([record]);
      const shown = await api.call('POST /api/preview', emptying(topic));
      expect(shown.changes).toEqual([
        { subject: `${topic}-0`, from: 'offsets 0 to 1', to: 'offsets 1 to 1' },
      ]);
      expect(shown.warnings[1]).toContain(`An open transaction keeps 1 offset in ${topic}-0`);
      expect((await api.call('POST /api/apply', { preview: shown.preview })).message).toContain(
        'Kept 1 offset',
      );
      expect((await api.problem('POST /api/preview', emptying(topic))).advice).toContain('open transaction');
      await transaction.commit();
      await expect.poll(async () => (await searched(api, { topic })).values).toEqual(['open']);
      expect(await odradek('topic', 'empty', topic, '-b', bootstrap())).toContain('Nothing has been changed');
      expect(await valuesOf(topic)).toEqual(['open']);
      expect(await odradek(...(await wordsOfAdvice(shown.command)))).toContain('The topic is empty.');
      expect(await valuesOf(topic)).toEqual([]);
      expect((await api.problem('POST /api/preview', emptying(topic))).message).toContain('empty already');
    });

    test('is refused for a topic that is only compacted or internal, or is no longer that of the preview', async () => {
      const topic = 'table';
      const policy = (value: string) =>
        apply({ action: 'alter-topic', topic, configs: [{ name: 'cleanup.policy', value }] });
      await filled(topic, [{ key: 'k', value: 'old' }]);
      const early = await api.call('POST /api/preview', emptying(topic));
      await policy('compact');
      expect((await api.problem('POST /api/preview', emptying(topic))).message).toContain('is compacted');
      expect((await api.problem('POST /api/apply', { preview: early.preview })).message).toContain(
        'only compacted',
      );
      await policy('compact,delete');
      const { preview, warnings } = await api.call('POST /api/preview', emptying(topic));
      expect(warnings[1]).toContain('no tombstones');
      await apply({ action: 'delete-topic', topic });
      await filled(topic, ['new']);
      expect(await api.problem('POST /api/apply', { preview })).toMatchObject({ code: 'stale-preview' });
      expect(await valuesOf(topic)).toEqual(['new']);
      await commitOffsets(client, 'table-reader', [{ topic, partition: 0, offset: 0 }]);
      expect((await api.problem('POST /api/preview', emptying('__consumer_offsets'))).message).toContain(
        'own state',
      );
    });
  });

  describe('groups', () => {
    test('of all four kinds are listed and described', async () => {
      await filled('kinds', ['a', 'b']);
      const connection = await openPingedClient(Number(bootstrap().split(':')[1]));
      onTestFinished(() => connection.close());
      const classic = new GroupMember(client, 'kind/../classic');
      await classic.join(['kinds']);
      await commitOffsets(
        client,
        'kind/../classic',
        [{ topic: 'kinds', partition: 0, offset: 1 }],
        classic.identity,
      );
      await settle([consumerMember(connection, 'kind-consumer', ['kinds'], 'uniform')], 1);
      const none = {
        sourceTopicRegex: [],
        stateChangelogTopics: [],
        repartitionSinkTopics: [],
        repartitionSourceTopics: [],
        copartitionGroups: [],
      };
      const subtopologies = [{ subtopologyId: '0', sourceTopics: ['kinds'], ...none }];
      await settle([streamsThread(connection, 'kind-streams', 'host', { epoch: 0, subtopologies })], 1);
      await alterConfigs(
        client,
        ConfigType.group,
        'kind-share',
        new Map([['share.auto.offset.reset', 'earliest']]),
      );
      await awaitPropagation(client);
      const share = new ShareConsumer(client, 'kind-share', 'kinds');
      await share.acknowledge((await firstRecords(share)).slice(0, 1), AcknowledgeType.ACCEPT);
      await refresh();
      const row = { members: 1, topics: ['kinds'], problem: null };
      await expect
        .poll(async () => (await api.call('GET /api/groups', { filter: 'kind', sort: 'kind' })).rows)
        .toMatchObject([
          { ...row, id: 'kind/../classic', kind: 'classic', state: 'Stable', lag: '1' },
          { ...row, id: 'kind-consumer', kind: 'consumer', lag: null, uncommitted: '2' },
          { ...row, id: 'kind-share', kind: 'share', lag: '1' },
          { ...row, id: 'kind-streams', kind: 'streams' },
        ]);
      for (const group of ['kind/../classic', 'kind-consumer', 'kind-share', 'kind-streams']) {
        expect(await api.call('GET /api/group', { group })).toMatchObject({
          ...row,
          lagByTopic: [{ topic: 'kinds' }],
        });
        expect((await api.call('GET /api/group-members', { group })).rows).toMatchObject([
          { host: '127.0.0.1', assignment: [{ topic: 'kinds', partitions: [0] }] },
        ]);
        expect((await api.call('GET /api/group-partitions', { group })).rows).toMatchObject([
          { endOffset: '2', member: { host: '127.0.0.1' } },
        ]);
        expect((await api.call('GET /api/why', { question: 'group', group })).answers[0]).toContain(
          'has 1 member',
        );
      }
      await expect
        .poll(async () => (await api.call('GET /api/group-partitions', { group: 'kind-consumer' })).rows)
        .toMatchObject([{ lag: null, uncommitted: '2', nextRecord: '0', lagTime: { bound: 'up-to' } }]);
      const furthest = { filter: 'kind', sort: 'lag', descending: true, limit: 1 } as const;
      expect((await api.call('GET /api/groups', furthest)).rows).toMatchObject([{ id: 'kind-consumer' }]);
      expect((await api.call('GET /api/history', {})).note).toMatch(/never committed.*kind-consumer/);
      expect(await odradek('why', 'lag', 'kind-share', '-b', bootstrap())).toContain('1 unfinished record');
      expect((await api.call('GET /api/groups', { filter: 'kind', kind: 'share' })).total).toBe(1);
      expect((await api.call('GET /api/topic-groups', { topic: 'kinds' })).rows.map(({ id }) => id)).toEqual([
        'kind-consumer',
        'kind-share',
        'kind-streams',
        'kind/../classic',
      ]);
      expect(await api.problem('GET /api/group', { group: 'kind-none' })).toMatchObject({ status: 404 });
      const { preview, warnings } = await api.call('POST /api/preview', {
        action: 'reset-offsets',
        group: 'kind/../classic',
        to: 'end',
      });
      expect(warnings[0]).toContain('has 1 member');
      expect(await api.problem('POST /api/apply', { preview })).toMatchObject({
        code: 'refused',
        advice: expect.stringContaining('Stop its consumers'),
      });
      await share.close();
    });

    test('have a lag without transaction markers, and an open transaction is shown and explained', async () => {
      const topic = 'marked';
      await makeTopic(client, topic);
      const transaction = new ProducerTransaction(client, 'marker-writer', topic);
      const producer = new RecordProducer(client, topic, { transaction });
      const record = { timestamp: Date.now(), key: null, value: Buffer.from('x') };
      // Offsets 2 and 5 are markers.
      for (let count = 0; count < 2; count++) {
        await producer.send([record, record]);
        await transaction.commit();
      }
      for (const offset of [0, 2, 3, 5, 6])
        await commitOffsets(client, `marked-${offset}`, [{ topic, partition: 0, offset }]);
      await refresh();
      const lags = async () =>
        (await api.call('GET /api/groups', { filter: 'marked-' })).rows.map(({ lag }) => lag);
      await expect.poll(async () => (await api.call('GET /api/topic', { topic })).records).toBe('6');
      expect(await lags()).toEqual(['4', '2', '2', '0', '0']);
      const byLag = { filter: 'marked-', sort: 'lag', skip: 1, limit: 2 } as const;
      for (const { rows } of [
        await api.call('GET /api/groups', byLag),
        await api.call('GET /api/topic-groups', { ...byLag, topic }),
      ]) {
        expect(rows.map(({ id }) => id)).toEqual(['marked-6', 'marked-2']);
      }
      expect((await api.call('GET /api/why', { question: 'lag', group: 'marked-5' })).answers).toEqual([
        'Group marked-5 has no lag in 1 partition.',
      ]);

      await producer.send([record]);
      expect((await api.call('GET /api/transactions', { state: 'ongoing' })).rows).toMatchObject([
        { id: 'marker-writer', startTime: expect.any(Number), partitions: [{ topic, partition: 0 }] },
      ]);
      expect((await api.call('GET /api/topic-partitions', { topic })).rows).toMatchObject([
        { stableOffset: '6', endOffset: '7' },
      ]);
      expect((await api.call('GET /api/why', { question: 'lso', topic, partition: 0 })).answers[1]).toContain(
        'marker-writer',
      );
      const committed = await searched(api, { topic });
      expect(committed.records).toHaveLength(4);
      expect(committed.end.outcome).toBe('incomplete');
      const [first, open] = [
        { partition: 0, offset: '0' },
        { partition: 0, offset: '6' },
      ];
      expect((await api.call('GET /api/record', { topic, ...first })).isUncommitted).toBeUndefined();
      expect((await api.call('GET /api/record', { topic, ...open })).isUncommitted).toBe(true);
      expect(await api.problem('POST /api/resend', { topic, records: [first, open] })).toMatchObject({
        refused: [{ index: 1, reason: expect.stringContaining('an open transaction holds it back') }],
      });
      expect(committed.end.notes).toEqual([
        expect.stringContaining('An open transaction holds back 1 offset,'),
      ]);
      const file = await api.send('GET /api/export', { search: JSON.stringify({ topic }), format: 'jsonl' });
      expect(file.headers['content-disposition']).toContain(`${topic}-incomplete.jsonl`);
      expect(file.body.toString()).toMatch(
        /\n\{"incomplete":\["An open transaction holds back 1 offset,.*\n$/,
      );
      const states = await searched(api, { topic: '__transaction_state', text: '"marker-writer"' });
      expect(states.records[0]?.value).toMatchObject({
        format: 'kafka',
        text: expect.stringContaining('"Ongoing"'),
      });
      expect((await searched(api, { topic, uncommitted: true })).records).toHaveLength(5);
      await transaction.commit();
    });
  });

  describe('the answers of why', () => {
    test('have the journal of Odradek, and say that Apache Kafka keeps none', async () => {
      await makeTopic(client, 'asked');
      const { answers, causes, notes } = await api.call('GET /api/why', {
        question: 'topic',
        topic: 'asked',
      });
      expect(answers[0]).toBe('Topic asked exists.');
      expect(causes.length > 0).toBe(isOdradek);
      expect(notes).toEqual(isOdradek ? [] : [expect.stringContaining('keeps no journal')]);
      expect((await api.call('GET /api/why', { question: 'tier' })).answers).not.toEqual([]);
    });
  });

  describe('a change', () => {
    /** The state that the changes below touch, without the names that differ between the two runs. */
    async function stateOf(topic: string, group: string) {
      await refresh();
      const read = async (route: string, request: object, pick: (answer: never) => unknown) => {
        const { status, body } = await api.send(route, request);
        return status === 200 ? pick(JSON.parse(body.toString()) as never) : status;
      };
      type Rows = {
        rows: { committed: string }[];
        entries: { source: string; name: string; value: string }[];
      };
      return {
        partitions: await read('GET /api/topic', { topic }, ({ partitions }) => partitions),
        configs: await read('GET /api/topic-config', { topic }, ({ entries }: Rows) =>
          entries.filter(({ source }) => source === 'own').map(({ name, value }) => `${name}=${value}`),
        ),
        offsets: await read('GET /api/group-partitions', { group }, ({ rows }: Rows) =>
          rows.map(({ committed }) => committed),
        ),
      };
    }

    test('does the same as the command that its preview shows', async () => {
      const steps: readonly (readonly [(topic: string, group: string) => Change, object])[] = [
        [
          (topic, group) => ({
            action: 'reset-offsets',
            group,
            to: '-2',
            topics: [{ topic, partitions: [0] }],
          }),
          { offsets: ['1', '0'] },
        ],
        [(_, group) => ({ action: 'reset-offsets', group, to: 'end' }), { offsets: ['3', '0'] }],
        [
          topic => ({
            action: 'alter-topic',
            topic,
            partitions: 3,
            configs: [
              { name: 'cleanup.policy', value: 'compact,delete' },
              { name: 'retention.ms', value: null },
            ],
          }),
          { partitions: 3, configs: ['cleanup.policy=compact,delete'] },
        ],
        [(_, group) => ({ action: 'delete-group', group }), { offsets: 404 }],
        [topic => ({ action: 'delete-topic', topic }), { partitions: 404 }],
      ];
      for (const way of ['api', 'command']) {
        const [topic, group] = [`-by-${way}`, `it's $(by ${way})`];
        const creation = { topic, partitions: 2, configs: [{ name: 'retention.ms', value: '3600000' }] };
        const { command } = await api.call('POST /api/create-topic', creation);
        if (way === 'command') {
          await apply({ action: 'delete-topic', topic });
          await odradek(...(await wordsOfAdvice(command)));
        }
        await api.call('POST /api/produce', {
          topic,
          records: ['a', 'b', 'c'].map(value => ({ partition: 0, value })),
        });
        await commitOffsets(
          client,
          group,
          [3, 0].map((offset, partition) => ({ topic, partition, offset })),
        );
        let state = await stateOf(topic, group);
        expect(state).toEqual({ partitions: 2, configs: ['retention.ms=3600000'], offsets: ['3', '0'] });
        for (const [change, expected] of steps) {
          const shown = await api.call('POST /api/preview', change(topic, group));
          if (way === 'api') await api.call('POST /api/apply', { preview: shown.preview });
          else {
            expect(await stateOf(topic, group)).toEqual(state);
            await odradek(...(await wordsOfAdvice(shown.command)));
          }
          state = await stateOf(topic, group);
          expect(state, shown.command).toMatchObject(expected);
        }
      }
    });

    test('of a topic is refused in its preview if the cluster would refuse it', async () => {
      const topic = 'checked';
      await makeTopic(client, topic);
      for (const [name, value] of [
        ['retention.ms', 'a month'],
        ['retention.ms', '1m'],
        ['retention.bytes', '30d'],
        ['retension.ms', '1'],
        ['cleanup.policy', 'shred'],
      ]) {
        const change = { action: 'alter-topic', topic, configs: [{ name, value }] };
        expect(await api.problem('POST /api/preview', change), value).toMatchObject({ code: 'refused' });
      }
      const tooMany = { action: 'alter-topic', topic, partitions: 2_000_000_000 };
      if (isOdradek)
        expect(await api.problem('POST /api/preview', tooMany)).toMatchObject({ code: 'refused' });
    });

    test('of retention warns only if records will go sooner, and takes units of time', async () => {
      const topic = 'kept';
      const configsOf = (values: Record<string, string | null>) =>
        Object.entries(values).map(([name, value]) => ({ name, value }));
      const preview = (values: Record<string, string | null>) =>
        api.call('POST /api/preview', { action: 'alter-topic', topic, configs: configsOf(values) });
      const warned = async (values: Record<string, string | null>) => (await preview(values)).warnings.join();
      await makeTopic(client, topic);
      const records = [3, 2, 0].map(days => ({
        timestamp: Date.now() - days * 86_400_000,
        key: null,
        value: null,
      }));
      await new RecordProducer(client, topic).send(records);
      expect(await warned({ 'retention.ms': '2592000000' })).toBe('');
      expect(await warned({ 'retention.ms': '-1', 'retention.bytes': '-1' })).toBe('');
      expect(await warned({ 'retention.ms': '1d' })).toMatch(/older than 24 h .* Up to 2 records are/);
      expect(await warned({ 'retention.ms': '5d' })).toContain('None can go at once');
      expect(await warned({ 'retention.bytes': '1000000' })).toContain('beyond 1000000 bytes');
      expect(await warned({ 'cleanup.policy': 'compact', 'retention.ms': '1' })).toMatch(
        /^Compaction [^.]*\.$/,
      );

      const month = await preview({ 'retention.ms': '30d' });
      expect(month).toMatchObject({ changes: [{ to: '2592000000' }], warnings: [] });
      expect(month.command).toContain('retention.ms=2592000000');
      await api.call('POST /api/apply', { preview: month.preview });
      expect(await warned({ 'retention.ms': null })).toContain('retention.ms');
      await apply({ action: 'alter-topic', topic, configs: configsOf({ 'cleanup.policy': 'compact' }) });
      expect(await warned({ 'retention.ms': '1' })).toBe('');
      expect(await warned({ 'cleanup.policy': 'delete' })).toContain('older than 30 days');
    });

    test('is refused if its subject is no longer that of the preview', async () => {
      const [topic, group] = ['stale', 'stale-reader'];
      const stale = { status: 409, code: 'stale-preview' };
      await filled(topic, ['a', 'b']);
      await commitOffsets(client, group, [{ topic, partition: 0, offset: 1 }]);
      const previews = async (...changes: Change[]) =>
        await Promise.all(changes.map(async change => (await api.call('POST /api/preview', change)).preview));
      const ofGroup = await previews(
        { action: 'reset-offsets', group, to: 'beginning' },
        { action: 'delete-group', group },
      );
      const ofTopic = await previews(
        { action: 'delete-topic', topic },
        { action: 'alter-topic', topic, partitions: 2 },
      );
      await commitOffsets(client, group, [{ topic, partition: 0, offset: 2 }]);
      for (const preview of ofGroup)
        expect(await api.problem('POST /api/apply', { preview })).toMatchObject(stale);
      await deleteTopics(client, [topic]);
      await makeTopic(client, topic);
      for (const preview of ofTopic)
        expect(await api.problem('POST /api/apply', { preview })).toMatchObject(stale);
      expect(await api.call('GET /api/topic', { topic })).toMatchObject({ partitions: 1 });

      const [preview] = await previews({
        action: 'alter-topic',
        topic,
        configs: [{ name: 'retention.ms', value: null }],
      });
      const other = await ConsoleClient.open(served.link());
      expect(await other.problem('POST /api/apply', { preview })).toMatchObject(stale);
      const done = await api.call('POST /api/apply', { preview: preview! });
      expect(await api.call('POST /api/apply', { preview: preview! })).toEqual(done);
    });

    test('of offsets sets those of the preview, although the end has moved since', async () => {
      const [topic, group] = ['moving', 'moving-reader'];
      await filled(topic, ['a', 'b']);
      const shown = await api.call('POST /api/preview', {
        action: 'reset-offsets',
        group,
        to: 'end',
        topics: [{ topic }],
      });
      expect(shown.changes).toEqual([{ subject: 'moving-0', from: null, to: '2' }]);
      await api.call('POST /api/produce', { topic, records: [{ value: 'c' }] });
      await api.call('POST /api/apply', { preview: shown.preview });
      expect((await api.call('GET /api/group-partitions', { group })).rows).toMatchObject([
        { committed: '2', lag: '1' },
      ]);
    });
  });
}
