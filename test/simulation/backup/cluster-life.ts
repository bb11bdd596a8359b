import type { ClusterClient } from '../clients/cluster-client.ts';
import { Faults } from '../faults.ts';
import type { World } from '../world.ts';
import { Ledger } from './ledger.ts';
import { type LedgerClient, PlainWriter, TopicKeeper, TransactionWriter } from './ledger-clients.ts';
import { CUT_MS } from './restore-checker.ts';
import type { BackupStage } from './backup-stage.ts';

/** The groups of the writers of {@link ClusterLife}. */
export const GROUPS = ['plain', 'txn-0', 'txn-1'];
/** Time for a broker to notice that a fault has ended, and to finish the round that the fault has held up. */
const SETTLE_MS = 2_500;
const STOP_MS = 60_000;

/** A cluster that writes a backup, with its clients, its faults and its ledger. */
export class ClusterLife {
  readonly name: string;
  readonly world: World;
  readonly ledger: Ledger;
  /** When it first ran, and when it last ended. */
  readonly bornMs: number;
  endedMs = Infinity;
  /** Set if its last rounds were undisturbed: its backup must be complete until this time. */
  completeMs: number | undefined;
  private readonly stage: BackupStage;
  private connections: ClusterClient[] = [];
  private clients: LedgerClient[] = [];
  private running: Promise<unknown> = Promise.resolve();
  private faults: Faults | undefined;

  constructor(stage: BackupStage, name: string, world: World) {
    this.stage = stage;
    this.name = name;
    this.world = world;
    this.ledger = new Ledger(name);
    this.bornMs = stage.wallMs;
  }

  /** Starts the nodes that are down, and the clients. */
  start(): void {
    const { stage, world, ledger } = this;
    const { options } = stage;
    world.isSwitchedOff = false;
    this.endedMs = Infinity;
    this.completeMs = undefined;
    for (const node of world.nodes) world.start(node);
    const connect = (role: string): ClusterClient => {
      const connection = stage.client(world, `${this.name}/${role}`);
      this.connections.push(connection);
      return connection;
    };
    this.clients = [
      new TopicKeeper(connect('keeper'), ledger, options),
      new PlainWriter(connect('plain'), ledger, options),
      ...options.transactions.map(
        (version, index) => new TransactionWriter(connect(`txn-${index}`), ledger, options, version),
      ),
    ];
    this.running = Promise.all(this.clients.map(client => client.run())).catch(error =>
      world.uncaught('a client', error),
    );
  }

  /** Begins the faults of the cluster and of its store. */
  disturb(): void {
    this.faults = new Faults(this.world);
    this.faults.start();
    const { store, options } = this.stage;
    store.disturb(this.world, options.isRace);
    if (options.bytesPerMs !== undefined) store.limit(this.world, options.bytesPerMs);
  }

  /**
   * Ends the cluster at once, amid its faults, or after some undisturbed rounds of its backup, during which the clients
   * may rest, or by a clean stop. Its disks keep all that the cluster promises to keep.
   */
  async end(how: 'suddenly' | 'in calm' | 'at rest' | 'by a stop'): Promise<void> {
    const { stage, world } = this;
    const { intervalMs, pace } = stage.options;
    if (how !== 'suddenly') {
      this.heal();
      await stage.pass(stage.store.backlogMs(world));
      await stage.untilWhole(world);
      if (how === 'at rest') await this.rest();
      const calmMs = stage.wallMs;
      await stage.pass(pace * SETTLE_MS + 2 * intervalMs);
      // The controller may give a partition back to its preferred leader, so the last round alone may not cover it.
      this.completeMs = how === 'at rest' ? calmMs : stage.wallMs - 3 * intervalMs - CUT_MS;
      if (how === 'by a stop') await this.stop();
    }
    stage.note(`cluster ${this.name} ends ${how}`);
    stage.sometimes(`a cluster ended ${how}`);
    switchOff(world);
    this.heal();
    for (const connection of this.connections.splice(0)) connection.close();
    this.endedMs = stage.wallMs;
  }

  private async rest(): Promise<void> {
    for (const client of this.clients) client.stop();
    await this.stage.finish(
      this.running,
      () => 'the writers have not finished',
      this.stage.options.pace * 30_000,
    );
  }

  /** Stops the nodes right after the last write. The nodes that are only brokers go first, as they need the quorum. */
  private async stop(): Promise<void> {
    const { stage, world } = this;
    await this.rest();
    const { transactions, skewMs } = stage.options;
    // The markers of the last transactions may be written during the stop, or never.
    this.completeMs = stage.wallMs - skewMs - 1 - (transactions.length > 0 ? CUT_MS : 0);
    world.isSwitchedOff = true;
    for (const isController of [false, true]) {
      const nodes = world.nodes.filter(node => node.isController === isController);
      for (const node of nodes) node.stop();
      await stage.pass(STOP_MS, () => nodes.every(({ process }) => !process.isAlive));
    }
  }

  private heal(): void {
    this.faults?.heal();
    this.faults = undefined;
    this.world.phase = 'liveness';
  }
}

export function switchOff(world: World): void {
  world.isSwitchedOff = true;
  for (const node of world.nodes) world.kill(node);
}
