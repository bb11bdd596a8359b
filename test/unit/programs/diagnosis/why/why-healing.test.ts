import { afterAll, beforeAll, expect, test } from 'vitest';
import { logHealing, type OpenHealing } from '../../../../../src/common/base/healing.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

let broker: TestBroker;
const open: OpenHealing[] = [];

async function odradek(line: string): Promise<string> {
  const { stdout, stderr } = await runTool([...line.split(' '), '-b', `127.0.0.1:${broker.port}`]);
  return stdout + stderr;
}

beforeAll(async () => {
  broker = await TestBroker.start({
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    },
  });
  broker.services.causes.healing.addSource(() => open);
  for (const name of ['orders', 'secret']) await odradek(`topic create ${name}`);
});

afterAll(() => broker.close());

test('a cluster without faults says so', async () => {
  expect(await odradek('why healing')).toMatch(/^Nothing is being healed\.\n/);
});

test('blocked healing comes first, with its advice, and past acts follow with their evidence', async () => {
  const { environment } = broker.services.logManager;
  const orders = { type: 'topic', name: 'orders' } as const;
  const secret = { type: 'topic', name: 'secret' } as const;
  logHealing(environment, 'damage', orders, 'corruption was found', { topic: 'orders', firstOffset: 7 });
  logHealing(environment, 'handover', { type: 'broker', name: '1' }, 'a broker hands over', {});
  logHealing(environment, 'damage', secret, 'other corruption was found', {});
  open.push(
    { act: 'resync', state: 'working', subject: secret, message: 'copying', evidence: {} },
    {
      act: 'repair',
      state: 'blocked',
      subject: orders,
      message: 'no copy',
      evidence: { partition: 0 },
      advice: 'Restore.',
    },
  );
  const text = await odradek('why healing');
  expect(text).toMatch(
    /^Blocked, topic orders: no copy \(partition: 0; told by node 1\)\.\nUnder way, topic secret/,
  );
  expect(text).toMatch(
    /- Restore\.[\s\S]*corruption was found +healing: damage; topic: orders; firstOffset: 7/,
  );
  expect(JSON.parse(await odradek('why healing --json'))).toMatchObject({
    open: [
      { act: 'repair', state: 'blocked', node: 1, subject: 'orders', advice: 'Restore.' },
      { act: 'resync' },
    ],
    causes: { length: 3 },
  });
});

test('a topic shows each of its own acts once, and the acts of its brokers', async () => {
  const { causes, open: told } = JSON.parse(await odradek('why topic orders --json'));
  const acts = causes.flatMap(({ details }: { details: { healing?: string } }) => details.healing ?? []);
  expect([acts.sort(), told.length]).toEqual([['damage', 'handover'], 1]);
});

test('a topic that the user may not describe is left out', async () => {
  await odradek('acl deny User:ANONYMOUS describe --topic secret');
  expect(await odradek('why healing')).not.toContain('secret');
  expect(await odradek('why healing secret')).toContain('TOPIC_AUTHORIZATION_FAILED');
});
