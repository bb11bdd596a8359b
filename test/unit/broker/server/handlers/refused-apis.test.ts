import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { apiKeyOf } from '../../../../../src/common/protocol/api.ts';
import { errorName } from '../../../../../src/common/protocol/errors.ts';
import { KAFKA_APIS } from '../../../../../src/common/protocol/kafka-apis.ts';
import { API_VERSIONS } from '../../../../../src/common/protocol/messages/18-api-versions.ts';
import type { Input, Message } from '../../../../../src/common/protocol/schema.ts';
import type { ListenerKind } from '../../../../../src/broker/server/network/request-context.ts';
import { brokerHandlers, controllerHandlers } from '../../../../../src/broker/server/handlers/index.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { sendOnce, WireClient } from '../../../../support/wire/wire-client.ts';
import { errorCodes, sampleRequest } from '../../../../support/wire/sample-request.ts';

const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ';
const KINDS = ['broker', 'controller'] as const;
const handlersOf = (kind: ListenerKind) => (kind === 'broker' ? brokerHandlers : controllerHandlers);

let broker: TestBroker;
const portOf = (kind: ListenerKind) => (kind === 'broker' ? broker.port : broker.controllerPort);

beforeAll(async () => {
  broker = await TestBroker.start();
});

afterAll(async () => {
  await broker?.close();
});

describe('an API that is not served', () => {
  const refused = KINDS.flatMap(kind =>
    handlersOf(kind)
      .filter(handler => handler.refusal !== undefined)
      .map(handler => [handler.name, kind, errorName(handler.refusal!.errorCode), handler] as const),
  );

  test.each(refused)(
    '%s on a %s listener is answered with %s at each version',
    async (_name, kind, _error, handler) => {
      const { request, minVersion, maxVersion, refusal } = handler;
      const client = await WireClient.open(portOf(kind));
      for (let version = minVersion; version <= maxVersion; version++) {
        const body = sampleRequest(request, version, TOPIC_ID) as Input<Message>;
        const answer = await client.send(handler, version, body);
        const codes = errorCodes(answer);
        expect(codes.length, `version ${version}`).toBeGreaterThan(0);
        expect(new Set(codes)).toEqual(new Set([refusal!.errorCode]));
      }
      client.close();
    },
  );

  test.each(KINDS)('leaves no API of the protocol on a %s listener without an answer', kind => {
    const answered = handlersOf(kind).map(({ apiKey }) => apiKey);
    const expected = KAFKA_APIS.filter(({ request }) => request.listeners.includes(kind));
    expect(answered.toSorted((a, b) => a - b)).toEqual(expected.map(apiKeyOf));
  });

  test.each(KINDS)('is not advertised on a %s listener', async kind => {
    const { apiKeys } = await sendOnce(portOf(kind), API_VERSIONS, 5, {
      clientSoftwareName: 'test',
      clientSoftwareVersion: '1',
    });
    const advertised = new Set(apiKeys.map(({ apiKey }) => apiKey));
    for (const { apiKey, name, refusal } of handlersOf(kind)) {
      if (refusal === undefined) continue;
      expect(advertised.has(apiKey), name).toBe(false);
    }
  });
});
