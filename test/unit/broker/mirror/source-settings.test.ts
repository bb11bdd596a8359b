import { expect, test } from 'vitest';
import { copiedSettings, settingsLeftBehind } from '../../../../src/broker/mirror/source/source-settings.ts';
import type { ConfigEntry } from '../../../../src/common/client/admin/configs.ts';
import type { MirrorSelection } from '../../../../src/common/protocol/mirror-structs.ts';
import { testConfig } from '../controller/support/controller-harness.ts';

const NO_LIMIT = '9223372036854775807';
const [OWN, DEFAULT] = [1, 5];
const [OLDER, BEFORE, AFTER] = ['difference', 'before', 'after'].map(
  word => `message.timestamp.${word}.max.ms`,
) as [string, string, string];

const entriesOf = (values: Record<string, string>, configSource = DEFAULT) =>
  Object.entries(values).map(([name, value]) => ({ name, value, configSource }) as ConfigEntry);

function copied(values: Record<string, string>) {
  const { settings, notes } = copiedSettings(testConfig(), 'orders', entriesOf(values));
  return [
    Object.fromEntries(settings.map(({ name, value }) => [name, value])),
    notes.map(each => each.level),
  ];
}

test('a copy takes the timestamps that an older source takes', () => {
  expect(copied({ [OLDER]: NO_LIMIT })).toEqual([{ [AFTER]: NO_LIMIT }, []]);
  expect(copied({ [OLDER]: '500' })).toEqual([{ [BEFORE]: '500', [AFTER]: '500' }, ['info', 'info']]);
  expect(copied({ [OLDER]: '500', [BEFORE]: NO_LIMIT, [AFTER]: '7' })).toEqual([
    { [BEFORE]: '500', [AFTER]: '7' },
    ['info'],
  ]);
});

test('no default deletes records in place of a value that this broker does not take', () => {
  expect(copied({ 'delete.retention.ms': '-1' })).toEqual([{ 'delete.retention.ms': NO_LIMIT }, ['info']]);
  expect(copied({ 'retention.ms': '-1000' })).toEqual([{ 'retention.ms': '-1' }, ['info']]);
  expect(copied({ 'cleanup.policy': 'none' })).toEqual([{ 'cleanup.policy': '' }, ['warning']]);
  expect(copied({ 'segment.bytes': '100' })).toEqual([{}, ['warning']]);
});

test('foreign keys that are set, and local keys that differ, are named', () => {
  const entries = [
    ...entriesOf({ 'write.caching': 'true', 'flush.messages': '1', 'retention.ms': '5' }, OWN),
    ...entriesOf({ 'message.format.version': '3.0', 'min.insync.replicas': '2', preallocate: 'false' }),
  ];
  const selection = { localSettings: [{ name: 'flush.messages', value: '1' }] } as unknown as MirrorSelection;
  expect(settingsLeftBehind(testConfig(), 'orders', entries, selection).map(({ text }) => text)).toEqual([
    'write.caching=true is not copied, because this cluster has no such config',
    "min.insync.replicas is '2' at the source, and '1' for a new copy. --config sets it",
  ]);
});
