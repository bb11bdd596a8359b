import { silentLogger } from '../../../src/common/base/logger.ts';
import { ClusterClient as AdminClient } from '../../../src/common/client/cluster/cluster-client.ts';
import type { Disk, Runtime } from '../../../src/common/runtime/runtime.ts';
import { SharedStore } from '../backup/shared-store.ts';
import type { ClusterClient } from '../clients/cluster-client.ts';
import type { NodeStore } from '../sim-node.ts';
import { Stage } from '../stage.ts';
import type { World } from '../world.ts';
import type { WorldOptions } from '../world-options.ts';
// A tiered broker imports this module when it starts. Virtual time would run on during a real import.
import '../../../src/broker/server/wiring/features/running-tier.ts';

export const MIRROR = 'east';
const MIRROR_FILE = `/etc/odradek/mirrors/${MIRROR}.properties`;
/** A broker logs this for an exception in a mirror, and goes on. */
const DEFECT = 'a step of a mirror has failed unexpectedly';

/** Clusters on one network, each with a bucket of its own. */
export class MirrorStage extends Stage {
  constructor(seed: number) {
    super(seed, 'mirror');
  }

  /**
   * Adds a cluster and starts it. Its brokers have the file of {@link MIRROR}, which leads to `source`. `equip` may
   * replace parts of their runtimes.
   */
  addCluster(
    name: string,
    options: WorldOptions,
    source?: World,
    equip = (runtime: Runtime) => runtime,
  ): World {
    const bucket = new SharedStore(this.scheduler, this.random.fork(`${name} store`), 'bucket', 1);
    const store: NodeStore = {
      attach: (process, runtime) =>
        equip({
          ...bucket.attach(process, runtime),
          ...(source && { disk: withFile(runtime.disk, source) }),
        }),
    };
    const site = { store, network: this.worlds[0]?.network };
    const world = this.addWorld(name, { ...options, subnet: this.worlds.length }, site);
    for (const node of world.nodes) world.start(node);
    return world;
  }

  client(world: World, name: string, topics: readonly string[]): ClusterClient {
    return this.connect(world, name, topics, 1_000);
  }

  /** The client of the commands, on a machine of the cluster's network. */
  admin(world: World, name: string): AdminClient {
    return new AdminClient(
      world.runtimeFor(name),
      silentLogger,
      world.bootstrap(),
      {},
      { retryTimeoutMs: 3_000 },
    );
  }

  protected override onTraced(item: string): void {
    super.onTraced(item);
    if (item.includes(DEFECT)) this.worlds[0]!.violation({ invariant: 'X10', message: item });
  }
}

/** The file is on no simulated disk, so that a replaced disk has it too. */
function withFile(disk: Disk, source: World): Disk {
  const servers = source.bootstrap().map(({ host, port }) => `${host}:${port}`);
  const content = `bootstrap.servers=${servers.join()}\n`;
  return Object.assign(Object.create(disk), {
    readFileSync: (path: string) => (path === MIRROR_FILE ? Buffer.from(content) : disk.readFileSync(path)),
  });
}
