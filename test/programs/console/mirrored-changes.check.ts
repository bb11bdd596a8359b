import { expect, onTestFinished, test } from 'vitest';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { startEastAndWest } from '../../support/in-process/mirrored-clusters.ts';
import { launchChromium, Tab } from './browser-tab.ts';
import { told } from './lost-answers.ts';

const properties = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
};

test('a change that a mirror would undo is refused, or its preview says so', async () => {
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const { east, west } = await startEastAndWest(
    { topics: { orders: {} }, properties },
    { console: true, properties },
  );
  await east.must('produce orders', 'a\nb\nc\n');
  await east.must('acl allow User:shop read --topic orders');
  await commitOffsets(east.client, 'billing', [{ topic: 'orders', partition: 0, offset: 2 }]);
  await west.must('mirror create east --acls');
  await west.checkpoint();

  const tab = await Tab.open(browser, west.cluster.consoleUrl!);
  await tab.link('Groups').click();
  await tab.link('billing').click();
  await tab.button('Reset offsets').click();
  await tab.button('Preview').click();
  await tab.sees('The mirror east copies the offsets of group billing, and would undo this');
  await tab.button('Cancel').click();
  await tab.button('Skip a record').click();
  await tab.sees('would undo this');
  await tab.button('Close').click();
  await tab.button('Delete').click();
  await tab.sees('the mirror copies it again');
  await tab.button('Cancel').click();
  const api = await ConsoleClient.open(west.cluster.consoleUrl!);
  expect(
    (await api.call('POST /api/preview', { action: 'remove-acls', principal: 'User:shop' })).warnings,
  ).toEqual([expect.stringContaining('The mirror east copies ACLs')]);

  await west.must('mirror promote east');
  await tab.button('Reset offsets').click();
  await tab.button('Preview').click();
  await tab.button('Reset the offsets').click();
  await told(tab, 'Reset group billing.');
  expect(await west.offsetsOf('billing')).toEqual({ 'orders-0': 0 });
  expect(tab.faults).toEqual([]);
});
