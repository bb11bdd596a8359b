import { LIST_OFFSETS } from '../../src/common/protocol/messages/02-list-offsets.ts';
import { RecordBatchBuilder } from '../../src/common/record/record-batch-builder.ts';
import type { BrokerProcess } from '../support/processes/broker-process.ts';
import type { OldTopic } from '../support/old-cluster/old-broker.ts';
import type { WireClient } from '../support/wire/wire-client.ts';
import { cost } from './bench-case.ts';
import { check, openPingedClient } from '../support/wire/pinged-client.ts';
import { Channel, type ChannelListener } from '../support/load/channel.ts';
import { checkProduced, MovingFetch, produceFrame } from '../support/load/prebuilt-requests.ts';

/** The partitions of a request. With more, a consumer's limit of 50 MB would leave some without records. */
const WIDTH = 50;
const CONSUMERS_AT_END = 10;
const LATEST = -1;
const READ_UNCOMMITTED = 0;
const READ_COMMITTED = 1;
/** Its multiples, less their whole parts, spread evenly and never repeat. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

/** The loads, each with the unit and the target of its CPU time. */
export const OLD_LOADS = {
  produce: cost('µs/request', 1),
  'fetch at the end': cost('µs/request', 1),
  'lagging fetch': cost('µs/MB'),
  'lagging read_committed fetch': cost('µs/MB'),
  'latest offset': cost('µs/request'),
  'offset by time': cost('µs/request', 2),
} as const;

export type OldLoad = keyof typeof OLD_LOADS;

/** Asks about one group of partitions, and checks the answer. Returns the requests or the MB that were served. */
type Step = () => Promise<number>;

/** Ordinary requests for all partitions of an old topic, one request at a time. */
export class OldBrokerLoads {
  readonly broker: BrokerProcess;
  readonly old: OldTopic;
  /** The partitions of each request. */
  readonly groups: number[][] = [];
  private readonly connection: WireClient;
  private readonly channel: Channel;
  private waiter: ChannelListener | undefined;
  private failure: unknown;
  private places = 0;

  private constructor(broker: BrokerProcess, old: OldTopic, connection: WireClient) {
    this.broker = broker;
    this.old = old;
    this.connection = connection;
    this.channel = new Channel(broker, {
      onAnswer: (answer, start) => this.waiter?.onAnswer(answer, start),
      onFailure: error => {
        this.failure = error;
        this.waiter?.onFailure(error);
      },
    });
    for (let first = 0; first < old.partitions; first += WIDTH)
      this.groups.push(
        Array.from({ length: Math.min(WIDTH, old.partitions - first) }, (_, at) => first + at),
      );
  }

  static async open(broker: BrokerProcess, old: OldTopic): Promise<OldBrokerLoads> {
    return new OldBrokerLoads(broker, old, await openPingedClient(broker.port));
  }

  close(): void {
    this.connection.close();
    this.channel.end();
  }

  /** Goes through all partitions, again and again until `seconds` are over. Returns the broker's CPU time. */
  async cpuOf(load: OldLoad, seconds: number): Promise<number> {
    const steps = await Promise.all(this.groups.map(partitions => this.stepOf(load, partitions)));
    const [cpuBefore, endMs] = [this.broker.cpuSeconds(), performance.now() + seconds * 1000];
    let served = 0;
    do {
      for (const step of steps) served += await step();
    } while (performance.now() < endMs);
    return ((this.broker.cpuSeconds() - cpuBefore) * 1e6) / served;
  }

  /** A consumer that is at another place in each partition. */
  laggingFetch(partitions: readonly number[], isolationLevel = READ_UNCOMMITTED): MovingFetch {
    const fetch = new MovingFetch(this.old.topic, partitions, 500, isolationLevel);
    for (const partition of partitions) fetch.moveTo(partition, this.nextPlace());
    return fetch;
  }

  /** The offsets of ListOffsets, in the order of `partitions`. */
  async offsets(partitions: readonly number[], timestampAt: (at: number) => number): Promise<number[]> {
    const asked = partitions.map((partitionIndex, at) => ({ partitionIndex, timestamp: timestampAt(at) }));
    const { topics } = await this.connection.send(LIST_OFFSETS, 5, {
      replicaId: -1,
      topics: [{ name: this.old.topic, partitions: asked }],
    });
    const offsets = partitions.map(() => -1);
    for (const { errorCode, partitionIndex, offset } of topics[0]!.partitions) {
      check('ListOffsets', errorCode);
      offsets[partitions.indexOf(partitionIndex)] = Number(offset);
    }
    return offsets;
  }

  private async stepOf(load: OldLoad, partitions: readonly number[]): Promise<Step> {
    switch (load) {
      case 'produce':
        return this.produce(partitions);
      case 'fetch at the end':
        return this.fetchAtEnd(partitions);
      case 'lagging fetch':
        return this.catchUp(partitions, READ_UNCOMMITTED);
      case 'lagging read_committed fetch':
        return this.catchUp(partitions, READ_COMMITTED);
      case 'latest offset':
        return async () => {
          const ends = await this.offsets(partitions, () => LATEST);
          if (Math.min(...ends) < this.old.endOffset) throw new Error(`the logs end too early, at ${ends}`);
          return 1;
        };
      case 'offset by time':
        return async () => {
          const wanted = partitions.map(() => this.nextPlace());
          const found = await this.offsets(partitions, at => this.old.timestampOf(wanted[at]!));
          if (`${found}` !== `${wanted}`) throw new Error(`look-ups by time found ${found}, not ${wanted}`);
          return 1;
        };
    }
  }

  private produce(partitions: readonly number[]): Step {
    const value = Buffer.alloc(1000, 'x');
    return async () => {
      // With the present time in each batch, the time indexes grow too.
      const records = new RecordBatchBuilder().append({ timestamp: Date.now(), key: null, value }).build();
      await this.ask(
        produceFrame(
          this.old.topic,
          partitions.map(index => ({ index, records })),
        ),
        checkProduced,
      );
      return 1;
    };
  }

  private async fetchAtEnd(partitions: readonly number[]): Promise<Step> {
    const produce = this.produce(partitions);
    const ends = await this.offsets(partitions, () => LATEST);
    const fetches = Array.from(
      { length: CONSUMERS_AT_END },
      () => new MovingFetch(this.old.topic, partitions, 500),
    );
    for (const fetch of fetches) for (const [at, end] of ends.entries()) fetch.moveTo(partitions[at]!, end);
    return async () => {
      await produce();
      for (const fetch of fetches) {
        await this.ask(fetch.request, (answer, start) => fetch.take(answer, start));
        if (fetch.batches !== partitions.length)
          throw new Error(`a consumer at the end got ${fetch.batches} of ${partitions.length} new batches`);
      }
      return fetches.length;
    };
  }

  private catchUp(partitions: readonly number[], isolationLevel: number): Step {
    const fetch = this.laggingFetch(partitions, isolationLevel);
    return async () => {
      await this.ask(fetch.request, (answer, start) => fetch.take(answer, start));
      if (fetch.bytes === 0) throw new Error('a lagging consumer got no records');
      for (const partition of partitions)
        if (fetch.offsetOf(partition) > this.lastPlace) fetch.moveTo(partition, this.old.firstOffset);
      return fetch.bytes / 1e6;
    };
  }

  /** A fetch from this offset still gets its full size from closed segments without a hole. */
  private get lastPlace(): number {
    const { wholeEndOffset, baseOffsets, batchBytes } = this.old;
    return Math.min(wholeEndOffset, baseOffsets.at(-1)!) - Math.ceil(2 ** 21 / batchBytes);
  }

  private nextPlace(): number {
    const { firstOffset } = this.old;
    return firstOffset + Math.floor(((++this.places * GOLDEN_RATIO) % 1) * (this.lastPlace - firstOffset));
  }

  private ask(request: Buffer, read: ChannelListener['onAnswer']): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.failure !== undefined) throw this.failure;
      this.waiter = { onAnswer: (answer, start) => resolve(read(answer, start)), onFailure: reject };
      this.channel.write(request);
    });
  }
}
