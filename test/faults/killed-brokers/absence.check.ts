import { readFileSync } from 'node:fs';
import { ConfigResourceTypes } from 'kafkajs';
import { expect, test } from 'vitest';
import { launchOf, temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import {
  ABSENCE_TOPIC,
  Absence,
  keysOn,
  QUICK_CLEANER,
  QUICK_COMPACTION,
  RIGHT_ANSWER,
  SHORT_WAIT,
} from '../../support/traffic/absence.ts';

const OFFSETS = '__consumer_offsets';

test('a replica that was away for long serves no deleted key, aborted record or deleted group', {
  timeout: 400_000,
}, async ({ onTestFinished }) => {
  const launch = await launchOf('odradek');
  const folder = temporaryFolder('absence');
  const cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: [
      { id: 1, roles: ['broker', 'controller'], launch },
      { id: 2, roles: ['broker'], launch },
    ],
    properties: {
      ...QUICK_CLEANER,
      ...SHORT_WAIT,
      'min.insync.replicas': '1',
      'offsets.topic.num.partitions': '1',
      'offsets.topic.replication.factor': '2',
      'transaction.state.log.num.partitions': '1',
      'transaction.state.log.replication.factor': '2',
      'transaction.state.log.min.isr': '1',
    },
  });
  const [stays, leaves] = [cluster.node(1), cluster.node(2)];
  const absence = new Absence(cluster, [stays, leaves]);
  const admin = absence.kafka.admin();
  onTestFinished(async () => {
    await Promise.all([absence.close(), admin.disconnect()]);
    await cluster.dispose();
    folder.remove();
  });
  const commit = (groupId: string) =>
    admin.setOffsets({ groupId, topic: ABSENCE_TOPIC, partitions: [{ partition: 0, offset: '1' }] });
  const hasGroup = (node = stays) => keysOn(node, OFFSETS).some(key => key.includes('gone'));
  await cluster.start();
  await absence.begin();
  await admin.connect();
  await commit('gone');
  const configEntries = Object.entries({ 'cleanup.policy': 'compact', ...QUICK_COMPACTION }).map(
    ([name, value]) => ({ name, value }),
  );
  await admin.alterConfigs({
    validateOnly: false,
    resources: [{ type: ConfigResourceTypes.TOPIC, name: OFFSETS, configEntries }],
  });
  await absence.until('the copy of the offset', () => hasGroup(leaves));

  await leaves.process.kill();
  await absence.deleteAndAbort();
  await admin.deleteGroups(['gone']);
  await absence.until("the removal of the group's tombstones", async () => {
    await commit('other');
    return !hasGroup();
  });
  await leaves.process.start();
  for (const topic of [ABSENCE_TOPIC, OFFSETS]) await absence.electReturned(topic);

  expect(await absence.read()).toEqual(RIGHT_ANSWER);
  const offsetOf = async (groupId: string) =>
    (await admin.fetchOffsets({ groupId, topics: [ABSENCE_TOPIC] }))[0]?.partitions[0]?.offset;
  expect([await offsetOf('gone'), await offsetOf('other')]).toEqual(['-1', '1']);
  expect(readFileSync(leaves.process.logFile, 'utf8').match(/a replica is copied anew/g)).toHaveLength(2);
});
