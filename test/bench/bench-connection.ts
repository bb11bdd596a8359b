import { ByteWriter } from '../../src/base/byte-writer.ts';
import { codecOf } from '../../src/protocol/codec.ts';
import { Errors } from '../../src/protocol/errors.ts';
import {
  FindCoordinatorRequest,
  FindCoordinatorResponse,
} from '../../src/protocol/messages/10-find-coordinator.ts';
import { OffsetFetchRequest, OffsetFetchResponse } from '../../src/protocol/messages/09-offset-fetch.ts';
import type { Infer, Input, Message } from '../../src/protocol/schema.ts';
import { decodeAnswer } from '../oracle/wire-client.ts';
import { Channel, open } from './load-generator.ts';

const FIND_COORDINATOR_VERSION = 4;
const PATIENCE_MS = 120_000;
const LOOK_EVERY_MS = 5;

interface Waiting {
  readonly resolve: (answer: Buffer) => void;
  readonly reject: (error: Error) => void;
}

/** A connection of a light client: any number of requests in flight, which the broker answers in their order. */
export class BenchConnection {
  private readonly channel: Channel;
  private readonly waiting: Waiting[] = [];
  private isOpen = true;

  private constructor(socket: Awaited<ReturnType<typeof open>>) {
    this.channel = new Channel(socket, answer => this.waiting.shift()?.resolve(answer.subarray(4)));
    socket.on('close', () => {
      this.isOpen = false;
      for (const { reject } of this.waiting.splice(0)) reject(new Error('the broker closed the connection'));
    });
  }

  static async open(port: number): Promise<BenchConnection> {
    return new BenchConnection(await open(port));
  }

  /** Rejects if the connection ends first. */
  async send<Q extends Message, R extends Message>(
    request: Q,
    response: R,
    version: number,
    body: Input<Q>,
  ): Promise<Infer<R>> {
    return decodeAnswer(response, version, await this.sendFrame(frameOf(request, version, body)));
  }

  /** The answer without its size. */
  sendFrame(frame: Buffer): Promise<Buffer> {
    if (!this.isOpen) return Promise.reject(new Error('the connection is closed'));
    return new Promise((resolve, reject) => {
      this.waiting.push({ resolve, reject });
      this.channel.write(frame);
    });
  }

  close(): void {
    this.waiting.length = 0;
    this.isOpen = false;
    this.channel.end();
  }
}

/** A whole request with its size, correlation id 1 and no client id. */
export function frameOf<Q extends Message>(request: Q, version: number, body: Input<Q>): Buffer {
  const codec = codecOf(request, version);
  const writer = new ByteWriter();
  writer.int32(0);
  writer.int16(request.apiKey ?? -1);
  writer.int16(version);
  writer.int32(1);
  writer.int16(-1);
  if (codec.flexible) writer.uvarint(0);
  codec.encode(writer, body);
  const frame = writer.concat();
  frame.writeInt32BE(frame.length - 4, 0);
  return frame;
}

export function check(what: string, errorCode: number): void {
  if (errorCode !== Errors.NONE) throw new Error(`${what} was answered with error ${errorCode}`);
}

/** Repeats `attempt` until it returns something else than `undefined`. */
async function until<T>(what: string, attempt: () => Promise<T | undefined>): Promise<T> {
  const deadline = performance.now() + PATIENCE_MS;
  while (performance.now() < deadline) {
    const result = await attempt();
    if (result !== undefined) return result;
    await new Promise(resolve => setTimeout(resolve, LOOK_EVERY_MS));
  }
  throw new Error(`${what} takes longer than ${PATIENCE_MS / 1000} s`);
}

/** Has `__consumer_offsets` created by asking for the coordinator of a group. */
async function findCoordinator(connection: BenchConnection, groupId: string): Promise<void> {
  await until('FindCoordinator', async () => {
    const { coordinators } = await connection.send(
      FindCoordinatorRequest,
      FindCoordinatorResponse,
      FIND_COORDINATOR_VERSION,
      { keyType: 0, coordinatorKeys: [groupId] },
    );
    const errorCode = coordinators[0]?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR;
    if (errorCode === Errors.COORDINATOR_NOT_AVAILABLE) return undefined;
    check('FindCoordinator', errorCode);
    return true;
  });
}

/** Until the groups of all partitions of `__consumer_offsets` are served: ids enough to meet every one of them. */
export async function waitForCoordinators(connection: BenchConnection): Promise<void> {
  await findCoordinator(connection, 'any');
  const groups = Array.from({ length: 1_000 }, (_, i) => ({ groupId: `any-${i}`, topics: null }));
  await until('the coordinators', async () => {
    const answer = await connection.send(OffsetFetchRequest, OffsetFetchResponse, 8, { groups });
    for (const { errorCode } of answer.groups) {
      if (isComing(errorCode)) return undefined;
      check('OffsetFetch', errorCode);
    }
    return true;
  });
}

/** Whether a coordinator is not there yet: its topic is being created, or it loads. */
export function isComing(errorCode: number): boolean {
  return (
    errorCode === Errors.COORDINATOR_NOT_AVAILABLE ||
    errorCode === Errors.COORDINATOR_LOAD_IN_PROGRESS ||
    errorCode === Errors.NOT_COORDINATOR
  );
}
