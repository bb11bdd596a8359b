import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import type { MetadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { ByteReader } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { LimitedLogger, MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type { Api } from '../../../../../src/common/protocol/api.ts';
import { codecOf } from '../../../../../src/common/protocol/codec.ts';
import {
  type Infer,
  type Input,
  inVersions,
  type Message,
} from '../../../../../src/common/protocol/schema.ts';
import type { AuthorizingNode, Handler } from '../../../../../src/broker/server/network/served-api.ts';
import type { ListenerKind } from '../../../../../src/broker/server/network/request-context.ts';
import { HandlerTable } from '../../../../../src/broker/server/network/handler-table.ts';
import { RequestRouter } from '../../../../../src/broker/server/network/request-router.ts';
import { requestFrame } from '../../../../support/wire/frames.ts';

/** The image that `records` give. */
export function imageOf(...records: MetadataRecord[]): MetadataImage {
  const delta = new MetadataDelta(MetadataImage.EMPTY);
  for (const record of records) delta.replay(record);
  return delta.apply({
    lastContainedOffset: records.length - 1,
    lastContainedEpoch: 1,
    lastContainedLogTimeMs: 0,
  });
}

/** Where the client of {@link ask} has dialled the node. */
export const LOCAL_ADDRESS = { host: '10.0.0.200', port: 19092 };

/** Sends one request through the router, as bytes, and decodes what comes back; `undefined` for a closed connection. */
export async function ask<Services extends AuthorizingNode, Q extends Message, A extends Message>(
  handler: Handler<Services>,
  partialServices: Partial<Services>,
  { request, response }: Api<Q, A>,
  version: number,
  body: Input<Q>,
  listener: { name: string; kind: ListenerKind } = { name: 'PLAINTEXT', kind: 'broker' },
  principal = 'User:ANONYMOUS',
): Promise<Infer<A> | undefined> {
  const table = new HandlerTable([handler]);
  const logger = new MemoryLogger();
  const services = { apis: table, ...partialServices } as unknown as Services;
  const router = new RequestRouter(table, services, new LimitedLogger(logger, () => 0, 1));
  const routed = router.decode(
    requestFrame(request, version, body).subarray(4),
    {
      principal,
      listenerName: listener.name,
      listenerKind: listener.kind,
      clientAddress: '10.0.0.1',
      localAddress: LOCAL_ADDRESS,
      connectionId: 'c',
    },
    0,
  );
  const outcome = await router.dispatch(routed);
  if (logger.entries.length > 0) throw new Error(JSON.stringify(logger.entries));
  if (typeof outcome === 'string') return undefined;
  const headerBytes = handler.apiKey !== 18 && inVersions(response.flexible, version) ? 9 : 8;
  const reader = new ByteReader(Buffer.concat(outcome as Buffer[]), headerBytes);
  const answer = codecOf(response, version).decode(reader);
  if (reader.remaining > 0) throw new Error('bytes follow the response');
  return answer;
}
