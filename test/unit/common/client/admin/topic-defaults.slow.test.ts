import { expect, test } from 'vitest';
import { ConfigType, describeConfigs } from '../../../../../src/common/client/admin/configs.ts';
import { withDefaults } from '../../../../../src/common/client/admin/topic-defaults.ts';
import { ClusterWithClients } from '../../../../support/in-process/mirrored-clusters.ts';

test("the default of a topic's key is found in a broker's key of another unit, or in its definition", async () => {
  const own = await ClusterWithClients.start({ properties: { 'log.retention.minutes': 90 } });
  const keys = ['delivery.delay.ms', 'retention.bytes', 'retention.ms', 'segment.ms'];
  await own.must(
    `topic create orders ${keys.map((key, index) => `--config ${key}=${index + 1}000000`).join(' ')}`,
  );
  const described = await describeConfigs(own.client, ConfigType.topic, ['orders'], { keys, synonyms: true });
  const entries = await withDefaults(own.client, described.get('orders')!, keys);
  expect(Object.fromEntries(entries.map(({ name, synonyms }) => [name, synonyms[1]?.value]))).toEqual({
    'delivery.delay.ms': '0',
    'retention.bytes': '-1',
    'retention.ms': '5400000',
    'segment.ms': '604800000',
  });
});
