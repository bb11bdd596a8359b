import { expect, test } from 'vitest';
import { hostRisks } from '../../../../../src/common/client/admin/host-risks.ts';

const brokers = [
  { id: 1, host: 'a', port: 1, rack: null, fenced: false },
  { id: 2, host: 'A', port: 2, rack: null, fenced: false },
  { id: 3, host: 'b', port: 1, rack: null, fenced: false },
];
const partition = (topic: string, replicas: number[]) => ({
  topic,
  partition: 0,
  leader: replicas[0]!,
  replicas,
  isr: replicas,
});

test('a host that could take a partition below its min.insync.replicas is named with it', () => {
  const partitions = [
    partition('one', [1]),
    partition('apart', [1, 3]),
    partition('together', [1, 2]),
    partition('strict', [3, 1, 2]),
    partition('relaxed', [1, 2, 3]),
  ];
  const minInsync = new Map([
    ['apart', 2],
    ['strict', 2],
  ]);
  expect(hostRisks(brokers, partitions, minInsync)).toEqual([
    { host: 'a', partitions: ['together-0', 'strict-0'] },
  ]);
});
