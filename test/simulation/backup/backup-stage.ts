import type { ClusterClient } from '../clients/cluster-client.ts';
import { Stage } from '../stage.ts';
import type { World } from '../world.ts';
import { type BackupOptions, drawBackupOptions, drawCluster } from './backup-options.ts';
import { SharedStore } from './shared-store.ts';

/** The store and the clusters of one backup seed. */
export class BackupStage extends Stage {
  readonly options: BackupOptions;
  readonly store: SharedStore;

  constructor(seed: number) {
    super(seed, 'backup');
    this.options = drawBackupOptions(this.random.fork('options'));
    this.store = new SharedStore(
      this.scheduler,
      this.random.fork('store'),
      this.options.store,
      this.options.pace,
    );
  }

  /** Adds the machines of a cluster, with empty disks. */
  addCluster(name: string, nodesMax: number): World {
    const options = drawCluster(this.random.fork(name), this.options, nodesMax);
    return this.addWorld(name, options, { store: this.store });
  }

  client(world: World, name: string, otherTopics: readonly string[] = []): ClusterClient {
    const { topics, pace } = this.options;
    return this.connect(world, name, [...topics.map(topic => topic.name), ...otherTopics], pace * 1_000);
  }
}
