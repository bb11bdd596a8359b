import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { hasRunAt, incarnationIdAt } from '../../../../src/broker/metadata/incarnation-id.ts';
import { isUuid, randomUuid } from '../../../../src/common/base/uuid.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';

test('an incarnation id shows the directory of its process, and not a copy of that directory', () => {
  const folder = temporaryFolder('incarnation');
  onTestFinished(folder.remove);
  const [original, copy] = [join(folder.path, 'original'), join(folder.path, 'copy')];
  mkdirSync(original);
  const { disk, random } = new NodeRuntime();
  const newId = () => randomUuid(size => random.bytes(size));
  const ids = [1, 2].map(() => incarnationIdAt(disk.placeOfSync(original), newId()));
  cpSync(original, copy, { recursive: true });

  expect(new Set(ids.filter(isUuid)).size).toBe(2);
  expect(ids.map(id => hasRunAt(disk.placeOfSync(original), id))).toEqual([true, true]);
  expect(ids.map(id => hasRunAt(disk.placeOfSync(copy), id))).toEqual([false, false]);
  // The id of an earlier release, or of Apache Kafka.
  expect(hasRunAt(disk.placeOfSync(original), newId())).toBe(false);
});
