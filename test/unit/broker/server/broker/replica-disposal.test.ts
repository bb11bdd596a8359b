import { expect, test } from 'vitest';
import type { RemovedReplica } from '../../../../../src/broker/log/directories/removed-replicas.ts';
import { fateFor } from '../../../../../src/broker/server/broker/replica-disposal.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { type FetchResponse, Verdict } from '../../../../../src/common/protocol/messages/01-fetch.ts';

test.each([
  ['WHOLE', {}, { logStartOffset: 7 }, 'delete'],
  ['WHOLE', { isKept: true }, { logStartOffset: 7 }, 'stray'],
  ['WHOLE', { isKept: true }, {}, 'delete'],
  ['WITH_GAPS', {}, {}, 'stray'],
  ['WITH_GAPS', { mayHaveGaps: true }, {}, 'delete'],
  ['LACKING', { mayHaveGaps: true }, {}, 'stray'],
  ['NONE', {}, {}, 'delete'],
  ['NONE', {}, { logStartOffset: 7 }, 'stray'],
  ['NONE', {}, { divergingEpoch: { endOffset: 8 } }, 'stray'],
  ['NONE', {}, { errorCode: Errors.OFFSET_OUT_OF_RANGE }, 'stray'],
  ['NONE', {}, { errorCode: Errors.TOPIC_AUTHORIZATION_FAILED }, undefined],
] as const)('the verdict %s for a removed replica %j, with %j, means %s', (verdict, facts, fields, fate) => {
  const partitions = [{ errorCode: 0, logStartOffset: 5, divergingEpoch: { endOffset: -1 }, ...fields }];
  const response = { verdict: Verdict[verdict], responses: [{ partitions }] } as FetchResponse;
  expect(fateFor({ start: 5, ...facts } as RemovedReplica, response)).toBe(fate);
});
