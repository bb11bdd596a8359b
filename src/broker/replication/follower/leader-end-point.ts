import type { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import type { HostAndPort, NetworkClient } from '../../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { FETCH, type FetchRequest, type FetchResponse } from '../../../common/protocol/messages/01-fetch.ts';
import {
  LIST_OFFSETS,
  type ListOffsetsRequest,
  type ListOffsetsResponse,
} from '../../../common/protocol/messages/02-list-offsets.ts';
import {
  OFFSET_FOR_LEADER_EPOCH,
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderEpochResponse,
} from '../../../common/protocol/messages/23-offset-for-leader-epoch.ts';
import type { Infer, Input } from '../../../common/protocol/schema.ts';

/** A broker as its followers see it. All methods reject with `KafkaError` when no answer comes. */
export interface LeaderEndPoint {
  readonly brokerId: number;
  /**
   * Sends a Fetch request. `body` gets the negotiated version. The response's records are views into the frame passed
   * to `onFrame`.
   */
  fetch(
    body: (version: number) => Input<typeof FetchRequest>,
    onFrame: (frame: MemoryReference) => void,
  ): Promise<Infer<typeof FetchResponse>>;
  listOffsets(body: Input<typeof ListOffsetsRequest>): Promise<Infer<typeof ListOffsetsResponse>>;
  offsetForLeaderEpoch(
    body: Input<typeof OffsetForLeaderEpochRequest>,
  ): Promise<Infer<typeof OffsetForLeaderEpochResponse>>;
  /** Reports that the broker refuses every partition. See `NetworkClient.doubt`. */
  doubt?(): void;
  /** Rejects the requests in flight. */
  close(): void;
}

/** A leader in another process. */
export class RemoteLeaderEndPoint implements LeaderEndPoint {
  readonly brokerId: number;
  private readonly client: NetworkClient;
  private readonly address: () => HostAndPort | undefined;
  private readonly timeoutMs: () => number;

  /**
   * The end point owns `client`. `address` is called for each request, since a broker may restart at another address.
   * `timeoutMs` is `replica.socket.timeout.ms`.
   */
  constructor(
    brokerId: number,
    client: NetworkClient,
    address: () => HostAndPort | undefined,
    timeoutMs: () => number,
  ) {
    this.brokerId = brokerId;
    this.client = client;
    this.address = address;
    this.timeoutMs = timeoutMs;
  }

  async fetch(
    body: (version: number) => Input<typeof FetchRequest>,
    onFrame: (frame: MemoryReference) => void,
  ): Promise<Infer<typeof FetchResponse>> {
    return this.client.send(this.addressOrThrow(), FETCH, body, { timeoutMs: this.timeoutMs(), onFrame });
  }

  async listOffsets(body: Input<typeof ListOffsetsRequest>): Promise<Infer<typeof ListOffsetsResponse>> {
    return this.client.send(this.addressOrThrow(), LIST_OFFSETS, body, { timeoutMs: this.timeoutMs() });
  }

  async offsetForLeaderEpoch(
    body: Input<typeof OffsetForLeaderEpochRequest>,
  ): Promise<Infer<typeof OffsetForLeaderEpochResponse>> {
    return this.client.send(this.addressOrThrow(), OFFSET_FOR_LEADER_EPOCH, body, {
      timeoutMs: this.timeoutMs(),
    });
  }

  doubt(): void {
    const address = this.address();
    if (address !== undefined) this.client.doubt(address);
  }

  close(): void {
    this.client.close();
  }

  private addressOrThrow(): HostAndPort {
    const address = this.address();
    if (address !== undefined) return address;
    throw new KafkaError(
      Errors.BROKER_NOT_AVAILABLE,
      `broker ${this.brokerId} is not registered with the listener that brokers use among themselves`,
    );
  }
}
