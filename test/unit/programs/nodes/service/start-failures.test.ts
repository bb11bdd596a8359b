import { expect, test } from 'vitest';
import { MetaPropertiesError } from '../../../../../src/broker/log/directories/meta-properties.ts';
import { ToolError } from '../../../../../src/common/base/tool-error.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { LockedError } from '../../../../../src/common/runtime/runtime.ts';
import { isPermanent, startFailure } from '../../../../../src/programs/nodes/service/start-failures.ts';

const ofSystem = (code: string): Error => Object.assign(new Error(`${code}: refused`), { code });

test.each([
  [true, new ToolError('an unknown key')],
  [true, new MetaPropertiesError('the directory of another node')],
  [true, new KafkaError(Errors.INVALID_CONFIG, 'no certificate')],
  [true, new KafkaError(Errors.INCONSISTENT_CLUSTER_ID, 'another cluster')],
  [true, ofSystem('EACCES')],
  [false, ofSystem('EADDRINUSE')],
  [false, ofSystem('EAI_AGAIN')],
  [false, new ToolError('server.properties: EIO: i/o error, read')],
  [false, new LockedError('/data/.lock', 7)],
  [false, new KafkaError(Errors.DUPLICATE_BROKER_REGISTRATION, 'the last session has not ended')],
  [false, new KafkaError(Errors.KAFKA_STORAGE_ERROR, 'a disk is full')],
  [false, new TypeError('a crash')],
])('permanent is %s for %s, also after it became a message', (expected, error) => {
  expect(isPermanent(error)).toBe(expected);
  expect(isPermanent(startFailure(error))).toBe(expected);
});
