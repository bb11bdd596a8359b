import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import type { Input, Message } from '../../../../src/common/protocol/schema.ts';
import { controllerHandlers } from '../../../../src/broker/server/handlers/index.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';
import { errorCodes, sampleRequest } from '../../../support/wire/sample-request.ts';

const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ';

describe('a request to the controller with a timeout of 0 ms or less', () => {
  let broker: TestBroker;

  beforeAll(async () => {
    broker = await TestBroker.start();
  });

  afterAll(async () => {
    await broker?.close();
  });

  const timed = controllerHandlers.filter(({ request }) => request.fields['timeoutMs'] !== undefined);

  test.each(timed.map(handler => [handler.name, handler] as const))(
    '%s is answered as with a longer one, by broker and controller',
    async (_name, handler) => {
      const { request, minVersion, maxVersion } = handler;
      for (const port of [broker.port, broker.controllerPort]) {
        const client = await WireClient.open(port);
        for (let version = minVersion; version <= maxVersion; version++) {
          for (const timeoutMs of [0, -1]) {
            const body = { ...sampleRequest(request, version, TOPIC_ID), timeoutMs } as Input<Message>;
            const answer = await client.send(handler, version, body);
            expect(answer).toBeDefined();
            expect(errorCodes(answer), `version ${version}`).not.toContain(Errors.REQUEST_TIMED_OUT);
          }
        }
        client.close();
      }
    },
  );
});
