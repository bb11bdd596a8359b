import { beforeEach, describe, expect, test } from 'vitest';
import { ByteReader } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { codecOf } from '../../../../../src/common/protocol/codec.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { MetadataRequest } from '../../../../../src/common/protocol/messages/03-metadata.ts';
import {
  DELETE_TOPICS,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
} from '../../../../../src/common/protocol/messages/20-delete-topics.ts';
import { ENVELOPE, EnvelopeRequest } from '../../../../../src/common/protocol/messages/58-envelope.ts';
import type { Input } from '../../../../../src/common/protocol/schema.ts';
import type { ControllerServices } from '../../../../../src/broker/server/services/controller-services.ts';
import { defineControllerHandler } from '../../../../../src/broker/server/handlers/handler.ts';
import type { RequestContext } from '../../../../../src/broker/server/network/request-context.ts';
import { HandlerTable } from '../../../../../src/broker/server/network/handler-table.ts';
import { envelopeHandler } from '../../../../../src/broker/server/handlers/58-envelope.ts';
import { serializePrincipal } from '../../../../../src/broker/access/kafka-principal.ts';
import { requestFrame } from '../../../../support/wire/frames.ts';
import { ask } from './handler-harness.ts';

let contexts: RequestContext[];
let handle: () => Promise<Input<typeof DeleteTopicsResponse>>;

const deleteTopics = defineControllerHandler({
  ...DELETE_TOPICS,
  authorize: [],
  handle(context) {
    contexts.push(context);
    return handle();
  },
  failure: (request, errorCode) => ({
    responses: request.topicNames.map(name => ({ name, errorCode })),
  }),
});
const envelope = envelopeHandler(new HandlerTable([deleteTopics]));

const inner = (version = 4): Buffer =>
  requestFrame(
    DeleteTopicsRequest,
    version,
    { topicNames: ['orders'], timeoutMs: 1000 },
    77,
    'client',
  ).subarray(4);

async function send(fields: Partial<Input<typeof EnvelopeRequest>> = {}) {
  const body = {
    requestData: inner(),
    requestPrincipal: serializePrincipal({ principal: 'User:alice', isTokenAuthenticated: true }),
    clientHostAddress: Buffer.from([10, 1, 2, 3]),
    ...fields,
  };
  const services: Partial<ControllerServices> = {};
  return (await ask(envelope, services, ENVELOPE, 0, body, {
    name: 'CONTROLLER',
    kind: 'controller',
  }))!;
}

beforeEach(() => {
  contexts = [];
  handle = async () => ({ responses: [{ name: 'orders', errorCode: 0 }] });
});

describe('Envelope', () => {
  test('is served as if the client had sent the request here', async () => {
    const { errorCode, responseData } = await send();
    expect(errorCode).toBe(Errors.NONE);
    expect(contexts[0]).toMatchObject({
      apiKey: 20,
      apiVersion: 4,
      correlationId: 77,
      clientId: 'client',
      principal: 'User:alice',
      isTokenAuthenticated: true,
      clientAddress: '10.1.2.3',
    });
    const reader = new ByteReader(responseData!);
    expect(reader.int32()).toBe(77);
    expect(reader.uvarint()).toBe(0);
    const answer = codecOf(DeleteTopicsResponse, 4).decode(reader);
    expect(answer.responses).toMatchObject([{ name: 'orders', errorCode: 0 }]);
    expect(reader.remaining).toBe(0);
  });

  test('bytes behind the request in it are ignored', async () => {
    const { errorCode } = await send({ requestData: Buffer.concat([inner(), Buffer.alloc(3)]) });
    expect(errorCode).toBe(Errors.NONE);
    expect(contexts).toHaveLength(1);
  });

  test('an error of the request is inside', async () => {
    handle = async () => {
      throw new KafkaError(Errors.TOPIC_DELETION_DISABLED);
    };
    const { errorCode, responseData } = await send();
    expect(errorCode).toBe(Errors.NONE);
    const answer = codecOf(DeleteTopicsResponse, 4).decode(new ByteReader(responseData!, 5));
    expect(answer.responses[0]!.errorCode).toBe(Errors.TOPIC_DELETION_DISABLED);
  });

  test('NOT_CONTROLLER is outside, so that the broker asks another node', async () => {
    handle = async () => {
      throw new KafkaError(Errors.NOT_CONTROLLER);
    };
    expect(await send()).toMatchObject({ errorCode: Errors.NOT_CONTROLLER, responseData: null });
  });

  test('NOT_CONTROLLER of one entry is outside too', async () => {
    handle = async () => ({ responses: [{ name: 'orders', errorCode: Errors.NOT_CONTROLLER }] });
    expect(await send()).toMatchObject({ errorCode: Errors.NOT_CONTROLLER, responseData: null });
  });

  test.each([
    ['without a header', 7],
    ['that is cut', 20],
  ])('a request %s is UNSUPPORTED_VERSION, as in Apache Kafka', async (_what, length) => {
    const { errorCode } = await send({ requestData: inner().subarray(0, length) });
    expect(errorCode).toBe(Errors.UNSUPPORTED_VERSION);
    expect(contexts).toEqual([]);
  });

  test.each([
    [
      'of an API that is not passed on',
      { requestData: requestFrame(MetadataRequest, 1, { topics: null }).subarray(4) },
    ],
    ['from a client without an address', { clientHostAddress: Buffer.alloc(5) }],
    [
      'that is another envelope',
      {
        requestData: requestFrame(EnvelopeRequest, 0, {
          requestData: Buffer.alloc(0),
          requestPrincipal: null,
          clientHostAddress: Buffer.alloc(4),
        }).subarray(4),
      },
    ],
  ])('a request %s is INVALID_REQUEST', async (_what, fields) => {
    expect((await send(fields)).errorCode).toBe(Errors.INVALID_REQUEST);
    expect(contexts).toEqual([]);
  });

  test('a version that is not served is UNSUPPORTED_VERSION', async () => {
    const requestData = inner();
    requestData.writeInt16BE(99, 2);
    expect((await send({ requestData })).errorCode).toBe(Errors.UNSUPPORTED_VERSION);
  });

  test.each([null, Buffer.alloc(0), Buffer.from([0, 9, 1]), Buffer.from([0, 0, 50, 1])])(
    'a principal that cannot be read is PRINCIPAL_DESERIALIZATION_FAILURE',
    async requestPrincipal => {
      expect((await send({ requestPrincipal })).errorCode).toBe(Errors.PRINCIPAL_DESERIALIZATION_FAILURE);
    },
  );
});
