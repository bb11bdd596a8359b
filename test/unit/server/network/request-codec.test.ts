import { describe, expect, test } from 'vitest';
import type { Input, Message } from '../../../../src/protocol/schema.ts';
import type { Handler } from '../../../../src/server/network/served-api.ts';
import { brokerHandlers, controllerHandlers } from '../../../../src/server/handlers/index.ts';
import { decodeRequest } from '../../../../src/server/network/request-codec.ts';
import { requestFrame } from '../fake-network.ts';
import { sampleRequest } from '../sample-request.ts';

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
