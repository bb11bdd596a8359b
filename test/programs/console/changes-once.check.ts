import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { listGroups } from '../../../src/common/client/admin/groups.ts';
import { listTopics } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets, committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { LATEST, positionsAt } from '../../../src/common/client/cluster/list-offsets.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { LocalCluster } from '../../../src/programs/local-cluster/local-cluster.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { clientAt, makeTopic } from '../../support/console/console-fixture.ts';
import { startTestConsole, type TestConsole } from '../../support/console/test-console.ts';
import { launchChromium, Tab } from './browser-tab.ts';
import { holdAnswer, loseAnswer, told } from './lost-answers.ts';

/* A change takes effect once, and its dialog says what it will do and what it has done. */

let cluster: LocalCluster;
let served: TestConsole;
let client: ClusterClient;
let browser: Browser;
let tab: Tab;

beforeAll(async () => {
  browser = await launchChromium();
  cluster = new LocalCluster({ brokers: 1, properties: { 'offsets.topic.num.partitions': 1 } });
  await cluster.start();
  served = await startTestConsole({ bootstrap: cluster.bootstrapServers });
  client = clientAt(cluster.bootstrapServers);
  tab = await Tab.open(browser, served.link());
  await tab.sees('Brokers');
});

afterEach(async () => {
  await tab.page.unrouteAll();
  expect(tab.faults.splice(0)).toEqual([]);
});

afterAll(async () => {
  client?.close();
  await browser?.close();
  await served?.close();
  await cluster?.close();
});

async function odradek(...words: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runTool([...words, '-b', cluster.bootstrapServers]);
  expect(exitCode, stderr).toBe(0);
  return stdout;
}

/** Makes a topic with `count` records. With `originOf`, they are dead letters of the topics that it names. */
async function filled(topic: string, count: number, originOf?: (n: number) => string, ageMs = 0) {
  await makeTopic(client, topic);
  const records = Array.from({ length: count }, (_, n) => ({
    timestamp: Date.now() - ageMs,
    key: null,
    value: Buffer.from(`record ${n}`),
    headers: originOf ? [{ key: '__connect.errors.topic', value: Buffer.from(originOf(n)) }] : [],
  }));
  await new RecordProducer(client, topic).send(records);
}

const endOf = async (topic: string) =>
  (await positionsAt(client, [{ topic, partition: 0 }], LATEST))[0]!.offset;
/** Each group reads the topic of its name. */
const commit = (group: string, offset: number) =>
  commitOffsets(client, group, [{ topic: group, partition: 0, offset }]);
const offsetOf = async (group: string) => (await committedOffsets(client, group)).get(`${group}-0`)?.offset;

async function openReplay(topic: string, button: string): Promise<void> {
  await tab.go('/topic', { name: topic });
  await tab.sees(/Show more|There are no more/);
  await tab.field('Select all').check();
  await tab.button(button).click();
}

async function previewStepForward(group: string): Promise<void> {
  await filled(group, 100);
  await commit(group, 30);
  await tab.go('/group', { id: group });
  await tab.button('Reset offsets').click();
  await tab.field('Move to').selectOption('+');
  await tab.field('Number of offsets').fill('10');
  await tab.button('Preview').click();
  await tab.sees(`${group}-0 30 40`);
}

async function typeRecord(topic: string, value: string): Promise<void> {
  await makeTopic(client, topic);
  await tab.go('/topic', { name: topic });
  await tab.button('Produce').click();
  await tab.field('Value').fill(value);
}

/** The broker executes the requests of `api` and answers none, until the returned function is called. */
function loseAllAnswers(api: string): () => void {
  cluster.onRequest = request => {
    if (request.api === api) cluster.loseNextAnswer(api);
  };
  return () => {
    cluster.onRequest = undefined;
  };
}

describe('if the browser gets no answer', () => {
  test('the rest of a replay has no record twice', async () => {
    await makeTopic(client, 'refunds');
    await filled('refunds-dlq', 450, () => 'refunds');
    await openReplay('refunds-dlq', 'Send all again');
    await loseAnswer(tab, '/api/resend', 1);
    await tab.button('Send').click();
    await tab.sees('100 of 450 are sent', 'does not answer');
    await tab.button('Send the rest').click();
    await told(tab, 'Wrote 450 records to refunds.');
    expect(await endOf('refunds')).toBe(450);
  });

  test('a group steps forward once', async () => {
    await previewStepForward('stepping');
    await loseAnswer(tab, '/api/apply');
    await tab.button('Reset the offsets').click();
    await tab.sees('does not answer', 'try again');
    await tab.button('Reset the offsets').click();
    await told(tab, 'Reset group stepping.');
    expect(await offsetOf('stepping')).toBe(40);
  });

  test('a record is produced once, and a topic is created without an error', async () => {
    await typeRecord('single', 'once');
    await loseAnswer(tab, '/api/produce');
    await tab.button('Produce').click();
    await tab.sees('does not answer');
    await tab.button('Produce').click();
    await told(tab, 'Wrote the record to single');
    expect(await endOf('single')).toBe(1);

    await tab.go('/topics');
    await tab.button('Create topic').click();
    await tab.field('Name').fill('fresh');
    await loseAnswer(tab, '/api/create-topic');
    await tab.button('Create').click();
    await tab.sees('does not answer');
    await tab.button('Create').click();
    await told(tab, 'Created topic fresh.');
  });

  test('a later session refuses the repeat', async () => {
    await typeRecord('orphan', 'once');
    await loseAnswer(tab, '/api/produce');
    await tab.button('Produce').click();
    await tab.sees('does not answer');
    const token = new URL(served.link()).hash.replace('#token=', '');
    expect((await tab.page.request.post(`${tab.origin}/api/login`, { data: { token } })).ok()).toBe(true);
    await tab.button('Produce').click();
    await tab.sees('belongs to another session', 'An earlier attempt may have taken effect');
    expect(await endOf('orphan')).toBe(1);
  });
});

describe("if the console loses a broker's answer", () => {
  test('a group is deleted without an error', async () => {
    await filled('leaving', 1);
    await commit('leaving', 1);
    await tab.go('/group', { id: 'leaving' });
    await tab.button('Delete').click();
    cluster.loseNextAnswer('DeleteGroups');
    await tab.button('Delete the group').click();
    await told(tab, 'Deleted group leaving.');
    expect((await listGroups(client)).map(({ id }) => id)).not.toContain('leaving');
  });

  test('a topic is created, enlarged, emptied and deleted without an error', async () => {
    const api = await ConsoleClient.open(served.link());
    const topic = 'passing';
    cluster.loseNextAnswer('CreateTopics');
    await api.call('POST /api/create-topic', { topic, partitions: 1 });
    expect(await api.problem('POST /api/create-topic', { topic })).toMatchObject({
      kafkaError: 'TOPIC_ALREADY_EXISTS',
    });
    const growth = await api.call('POST /api/preview', { action: 'alter-topic', topic, partitions: 2 });
    cluster.loseNextAnswer('CreatePartitions');
    await api.call('POST /api/apply', { preview: growth.preview });

    await api.call('POST /api/produce', { topic, records: [{ partition: 0, value: 'old' }] });
    const { preview } = await api.call('POST /api/preview', { action: 'empty-topic', topic });
    cluster.loseNextAnswer('DeleteRecords');
    expect(await api.problem('POST /api/apply', { preview })).toMatchObject({ unsettled: true });
    await api.call('POST /api/produce', { topic, records: [{ partition: 0, value: 'new' }] });
    expect((await api.call('POST /api/apply', { preview })).message).toContain('Kept 1 offset');

    const deletion = await api.call('POST /api/preview', { action: 'delete-topic', topic });
    cluster.loseNextAnswer('DeleteTopics');
    await api.call('POST /api/apply', { preview: deletion.preview });
    expect((await listTopics(client)).map(({ name }) => name)).not.toContain(topic);
  });

  test('for a long time, a replay goes on without a record twice', async () => {
    await makeTopic(client, 'stalled');
    await filled('stalled-dlq', 5, () => 'stalled');
    await openReplay('stalled-dlq', 'Send 5 again');
    const answerAgain = loseAllAnswers('Produce');
    await tab.button('Send').click();
    await tab.sees('may have');
    answerAgain();
    expect(await endOf('stalled')).toBe(5);
    const other = await tab.page.request.get(`${tab.origin}/api/resent?topic=stalled-dlq`);
    await tab.button('Send').click();
    await told(tab, 'Wrote 5 records to stalled.');
    expect(await endOf('stalled')).toBe(5);
    expect((await other.json()).records).toMatchObject(Array(5).fill({ to: 'stalled', isWritten: false }));
  });

  test.each([
    ['has moved on since', 70],
    ['is where it was before the reset', 30],
  ])('for a long time, a reset is not repeated on a group that %s', async (_, offset) => {
    const group = `restless-${offset}`;
    await previewStepForward(group);
    const answerAgain = loseAllAnswers('OffsetCommit');
    await tab.button('Reset the offsets').click();
    await tab.sees('The change may have taken effect');
    answerAgain();
    await commit(group, offset);
    await tab.button('Reset the offsets').click();
    await tab.sees('The first attempt may have taken effect, and others may have made changes since');
    expect(await offsetOf(group)).toBe(offset);
  });

  test('for a long time, the deletion of a user spares a new user of that name', async () => {
    const api = await ConsoleClient.open(served.link());
    await odradek('user', 'create', 'pay', '--generate');
    const { preview } = await api.call('POST /api/preview', { action: 'delete-user', user: 'pay' });
    const answerAgain = loseAllAnswers('AlterUserScramCredentials');
    expect(await api.problem('POST /api/apply', { preview })).toMatchObject({ unsettled: true });
    answerAgain();
    await odradek('user', 'create', 'pay', '--generate');
    expect(await api.problem('POST /api/apply', { preview })).toMatchObject({ code: 'stale-preview' });
    expect(await odradek('user', 'list')).toContain('pay');
  });
});

test('letters that another tab has sent since the dialog was opened are not sent again', async () => {
  await makeTopic(client, 'twins');
  await filled('twins-dlq', 3, () => 'twins');
  await openReplay('twins-dlq', 'Send 3 again');
  await expect.poll(() => tab.button('Send').isEnabled()).toBe(true);
  const data = { topic: 'twins-dlq', records: [{ partition: 0, offset: '1' }], to: 'origin' };
  expect((await tab.page.request.post(`${tab.origin}/api/resend`, { data })).ok()).toBe(true);
  await tab.button('Send').click();
  await tab.sees('Some of these records have been sent meanwhile');
  expect(await endOf('twins')).toBe(1);
  await openReplay('twins-dlq', 'Send 3 again');
  await tab.sees('Send 2 records again');
  expect(await tab.rows('Destinations').innerText()).toMatch(/\b2\b/);
});

test('a form that was edited after a lost answer warns before it makes a second change', async () => {
  await typeRecord('edited', 'once');
  await loseAnswer(tab, '/api/produce');
  await tab.button('Produce').click();
  await tab.sees('does not answer');
  await tab.field('Partition').fill('0');
  await tab.button('Produce').click();
  await tab.sees('you have edited the form since');
  await tab.field('Partition').fill('');
  await tab.button('Produce').click();
  await told(tab, 'Wrote the record to edited');
  expect(await endOf('edited')).toBe(1);
});

test('letters that were sent are marked and left out, also after the page is loaded anew', async () => {
  await makeTopic(client, 'parcels');
  await filled('parcels-dlq', 7, n => (n < 4 ? 'parcels' : 'letters'));
  await openReplay('parcels-dlq', 'Send 7 again');
  await tab.button('Send').click();
  await tab.sees('4 of 7 are sent', 'Not sent: 3 records');
  await tab.button('Cancel').click();
  await makeTopic(client, 'letters');
  await openReplay('parcels-dlq', 'Send 7 again');
  await tab.sees(
    'Send 3 records again',
    /Sent before: 4 records, to parcels\. Left out: partition 0, offsets 0.3/,
  );
  await tab.inspect();
  await tab.button('Send').click();
  await told(tab, 'Wrote 3 records to letters.');
  expect([await endOf('parcels'), await endOf('letters')]).toEqual([4, 3]);
});

test('a skip never sets back a group that has moved on', async () => {
  await filled('poisoned', 100);
  await commit('poisoned', 40);
  await tab.go('/group', { id: 'poisoned' });
  await tab.button('Skip a record').click();
  await tab.sees('Skip record 40', 'poisoned-0 40 41');
  await commit('poisoned', 90);
  for (let click = 0; click < 2; click++) {
    const answered = tab.page.waitForResponse('**/api/apply');
    await tab.button('Skip the record').click();
    await answered;
    await tab.sees(/already past record 40|has changed since/);
  }
  expect(await offsetOf('poisoned')).toBe(90);
  await tab.button('New preview').click();
  await tab.sees('already past record 40 of poisoned-0: it is at offset 90');
  expect(await tab.button('Skip the record').count()).toBe(0);
});

test('two requests for one change at the same time make it once, and a double click applies no preview', async () => {
  const api = await ConsoleClient.open(served.link());
  await previewStepForward('eager');
  const request = {
    topic: 'eager',
    records: [{ value: 'x' }],
    ...(await api.call('POST /api/change-id', {})),
  };
  const [first, second] = await Promise.all([1, 2].map(() => api.call('POST /api/produce', request)));
  expect(second).toEqual(first);
  expect(await endOf('eager')).toBe(101);

  let applied = 0;
  tab.page.on('request', each => void (applied += Number(each.url().endsWith('/api/apply'))));
  await tab.button('Reset the offsets').hover();
  await tab.page.mouse.down({ clickCount: 2 });
  await tab.page.mouse.up({ clickCount: 2 });
  await tab.button('Back').click();
  await tab.button('Preview').click();
  await tab.sees('eager-0 30 40');
  expect(applied).toBe(0);
});

describe('a dialog', () => {
  test('shows the default of a removed setting in words, and what that deletes', async () => {
    await filled('archive', 3, undefined, 10 * 86_400_000);
    await odradek('topic', 'alter', 'archive', '--config', 'retention.ms=2592000000');
    await tab.go('/topic', { name: 'archive', tab: 'config' });
    await tab.button('Change retention.ms').click();
    await tab.field('Remove the value, and use the default').check();
    await tab.button('Preview').click();
    await tab.sees(
      'retention.ms 2592000000 30 days 604800000 7 days (the default)',
      'Records older than 7 days will be deleted',
      'Up to 3 records',
    );
  });

  test('warns of text that is nearly JSON, and of no other text', async () => {
    await typeRecord('events', '{"id": 1,}');
    await tab.button('Produce').click();
    await tab.sees('The value looks like JSON, but is not valid', 'Nothing was written.');
    expect(await endOf('events')).toBe(0);
    await tab.field('Write text all the same').check();
    await tab.button('Produce').click();
    await told(tab, 'offset 0');
    for (const [index, value] of ['[INFO] started', '{"id": 1}'].entries()) {
      await tab.button('Produce').click();
      await tab.field('Value').fill(value);
      await tab.button('Produce').click();
      await told(tab, `offset ${index + 1}`);
    }
  });

  test('stays open when the late answer of an earlier one comes', async () => {
    await typeRecord('slow', 'first');
    const release = await holdAnswer(tab, '/api/produce');
    await tab.button('Produce').click();
    await expect.poll(() => endOf('slow')).toBe(1);
    await tab.button('Cancel').click();
    await tab.button('Produce').click();
    await tab.field('Value').fill('half a second record');
    release();
    await told(tab, 'Wrote the record to slow');
    expect(await tab.page.locator('dialog[open]').count()).toBe(1);
    expect(await tab.field('Value').inputValue()).toBe('half a second record');
  });

  test('opens the end of a long list of names, and of changes', async () => {
    await makeTopic(client, 'popular', 1_014);
    for (let n = 10; n < 29; n++)
      await commitOffsets(client, `reader-${n}`, [{ topic: 'popular', partition: 0, offset: 0 }]);
    await tab.go('/topic', { name: 'popular' });
    await tab.link('Empty or delete').click();
    await tab.button('Delete').click();
    await tab.button('and 14 more').click();
    await tab.sees(/These groups read it: (reader-\d\d, ){18}reader-\d\d\./);

    await tab.go('/group', { id: 'reader-10' });
    await tab.button('Reset offsets').click();
    await tab.field('Topic').selectOption('popular');
    await tab.button('Preview').click();
    await tab.button('And 14 more').click();
    await expect.poll(() => tab.rows('Changes').count()).toBe(1_014);
    await odradek('topic', 'delete', 'popular');
  });

  test("names the form's field in an error", async () => {
    await typeRecord('bytes', 'not Base64!');
    await tab.field('Kind of value').selectOption('base64');
    await tab.button('Produce').click();
    await tab.sees('“Value” must be valid Base64.');
    await tab.go('/topics');
    await tab.button('Create topic').click();
    await tab.field('Name').fill('two words');
    await tab.button('Create').click();
    await tab.sees('“Name” must be the name of a topic');
    await tab.field('Name').fill('wide');
    await tab.field('Replicas').fill('40000');
    await tab.button('Create').click();
    await tab.sees('“Replicas” must be a whole number');
  });
});
