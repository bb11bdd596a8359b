import { describe, expect, test } from 'vitest';
import { ApiKeys } from '../../../../../src/common/protocol/api-keys.ts';
import type { Input, Message } from '../../../../../src/common/protocol/schema.ts';
import type { Handler } from '../../../../../src/broker/server/network/served-api.ts';
import { brokerHandlers, controllerHandlers } from '../../../../../src/broker/server/handlers/index.ts';
import {
  decodeRequest,
  decodeResponse,
  encodeResponse,
} from '../../../../../src/broker/server/network/request-codec.ts';
import { requestFrame } from '../../../../support/wire/frames.ts';
import { sampleRequest } from '../../../../support/wire/sample-request.ts';

const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ';
const SURPLUS = Buffer.from([0, 0, 1]);

describe('a request with bytes behind its body', () => {
  const cases = new Map<string, Handler<never>>();
  for (const handler of [...brokerHandlers, ...controllerHandlers]) cases.set(handler.name, handler);

  test.each([...cases])('%s is read at each version as if it ended with the body', (_name, handler) => {
    for (let version = handler.minVersion; version <= handler.maxVersion; version++) {
      const body = sampleRequest(handler.request, version, TOPIC_ID) as Input<Message>;
      const frame = requestFrame(handler.request, version, body).subarray(4);
      const request = decodeRequest(handler, frame);
      expect(request.body).toBeDefined();
      expect(decodeRequest(handler, Buffer.concat([frame, SURPLUS])), `version ${version}`).toEqual(request);
    }
  });
});

describe('responses that share memory', () => {
  const fetch = brokerHandlers.find(({ apiKey }) => apiKey === ApiKeys.FETCH)!;
  const answerWith = (records: Buffer, highWatermark: unknown = 1) => ({
    responses: [{ topic: 't', partitions: [{ partitionIndex: 0, errorCode: 0, highWatermark, records }] }],
  });

  test('stay whole while others follow, also behind one that could not be encoded', () => {
    const all = [0, 100, 4_000, 5_000, 100_000].flatMap(size =>
      [1, 2, 3, 4, 5].map(fill => Buffer.alloc(size, fill)),
    );
    const encoded = all.map((records, id) => {
      expect(() => encodeResponse(fetch, 11, id, answerWith(records, 'no number'))).toThrow(TypeError);
      return encodeResponse(fetch, 11, id, answerWith(records));
    });
    for (const [id, chunks] of encoded.entries()) {
      const frame = Buffer.concat(chunks);
      expect(frame.readInt32BE(0)).toBe(frame.length - 4);
      const answer = decodeResponse(fetch, 11, id, frame.subarray(4)) as ReturnType<typeof answerWith>;
      expect(answer.responses[0]!.partitions[0]!.records.equals(all[id]!)).toBe(true);
    }
  });
});
