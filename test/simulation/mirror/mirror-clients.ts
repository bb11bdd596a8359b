import type { Int64 } from '../../../src/common/base/int64.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { INIT_PRODUCER_ID } from '../../../src/common/protocol/messages/22-init-producer-id.ts';
import { INPUT_TOPIC, Ledger } from '../backup/ledger.ts';
import {
  type ClientOptions,
  LedgerClient,
  PlainWriter,
  TransactionWriter,
} from '../backup/ledger-clients.ts';
import { type ClusterClient, type KnownPartition, NO_BROKER } from '../clients/cluster-client.ts';
import { committedRecords, fetchCommitted } from '../clients/committed-fetch.ts';
import { ifAnswered } from '../clients/plain-requests.ts';
import type { World } from '../world.ts';
import type { MirrorOptions } from './mirror-options.ts';
import type { MirrorStage } from './mirror-stage.ts';

const PRODUCE_VERSION = 13;

export const PROCESSOR = 'processor';
/** The groups of the {@link Applications}. */
export const GROUPS = ['plain', 'txn', PROCESSOR];

/** The clients of one cluster with their ledger. In both clusters they have the same groups and transactional ids. */
export class Applications {
  readonly ledger: Ledger;
  private readonly connections: ClusterClient[] = [];
  private readonly clients: readonly LedgerClient[];
  private readonly running: Promise<unknown>;

  constructor(stage: MirrorStage, name: string, world: World, options: MirrorOptions) {
    const ledger = new Ledger(name);
    const connect = (role: string): ClusterClient => {
      const topics = options.topics.map(topic => topic.name);
      this.connections.push(stage.client(world, `${name}/${role}`, topics));
      return this.connections.at(-1)!;
    };
    const outputs = { ...options, topics: options.topics.filter(topic => topic.name !== INPUT_TOPIC) };
    this.ledger = ledger;
    this.clients = [
      new PlainWriter(connect('plain'), ledger, options),
      new IdempotentWriter(connect('idempotent'), ledger, options, world !== stage.worlds[0]),
      new TransactionWriter(connect('txn'), ledger, options, options.transactions[0]),
      new Processor(connect(PROCESSOR), ledger, outputs, options.transactions[1]),
    ];
    this.running = Promise.all(this.clients.map(client => client.run())).catch(error =>
      world.uncaught('a client', error),
    );
  }

  /** Resolves when the work at hand is done. */
  async stop(): Promise<void> {
    for (const client of this.clients) client.stop();
    await this.running;
    for (const connection of this.connections) connection.close();
  }
}

/**
 * Takes a new producer id after any failure, and often without one. In a promoted cluster it also plays a survivor
 * of the failover that has the same id, and sends other records with a sequence that was just used.
 */
class IdempotentWriter extends LedgerClient {
  protected readonly thinkMs = 50;
  private readonly sequences = new Map<string, number>();
  private producer: { readonly producerId: Int64; readonly producerEpoch: number } | undefined;
  private readonly hasSurvivor: boolean;

  constructor(cluster: ClusterClient, ledger: Ledger, options: ClientOptions, hasSurvivor: boolean) {
    super(cluster, ledger, options);
    this.hasSurvivor = hasSurvivor;
  }

  protected async work(): Promise<boolean> {
    const { cluster, sequences } = this;
    const partitions = this.partitionsOf(this.options.topics).filter(({ leader }) => leader >= 0);
    if (partitions.length === 0 || (this.producer === undefined && !(await this.initialize()))) return false;
    const partition = cluster.random.pick(partitions);
    const baseSequence = sequences.get(partition.key) ?? 0;
    const count = await this.send(partition, baseSequence);
    sequences.set(partition.key, baseSequence + count);
    if (count > 0 && this.hasSurvivor) await this.send(partition, baseSequence);
    if (count === 0 || cluster.random.chance(0.15)) this.producer = undefined;
    return count > 0;
  }

  private async send(partition: KnownPartition, baseSequence: number): Promise<number> {
    const write = this.ledger.begin(this.cluster.name, false);
    write.sentMs = this.nowMs;
    const count = await this.produce(write, partition, PRODUCE_VERSION, { ...this.producer!, baseSequence });
    if (count > 0) write.toldMs = this.nowMs;
    return count;
  }

  private async initialize(): Promise<boolean> {
    const body = { transactionalId: null, transactionTimeoutMs: -1 };
    const answer = await ifAnswered(this.cluster.ask(NO_BROKER, INIT_PRODUCER_ID, () => body));
    if (answer?.errorCode !== Errors.NONE) return false;
    this.producer = { producerId: answer.producerId, producerEpoch: answer.producerEpoch };
    this.sequences.clear();
    return true;
  }
}

/** Reads committed records from its group's offset on, and commits the next offset in the transaction of its output. */
class Processor extends TransactionWriter {
  protected override readonly offsetShare = 1;
  private next = 0;

  protected override position(): number {
    return this.next;
  }

  protected override async consume(): Promise<boolean> {
    const { cluster } = this;
    const [input] = cluster.partitionsOf(INPUT_TOPIC);
    const groups = [{ groupId: this.role, topics: [{ name: INPUT_TOPIC, partitionIndexes: [0] }] }];
    const answer = await this.call(
      'group',
      OFFSET_FETCH,
      9,
      { groups, requireStable: true },
      ({ groups: [own] }) => own?.errorCode,
    );
    const committed = answer?.groups[0]?.topics[0]?.partitions[0];
    if (input === undefined || committed?.errorCode !== Errors.NONE) return false;
    const from = Math.max(0, Number(committed.committedOffset));
    const fetched = await ifAnswered(fetchCommitted(cluster, input, from, { meetsCorruption: false }));
    const last = fetched && committedRecords(fetched, from).records.slice(0, 4).at(-1);
    if (last === undefined) return false;
    this.next = Number(last.offset) + 1;
    return true;
  }
}
