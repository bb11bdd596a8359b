import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createTopic } from '../processes/cluster-process-admin.ts';
import type { ClusterProcess } from '../processes/cluster-process.ts';
import { type NodeProperties, ONE_REPLICA } from '../config/node-properties.ts';
import { until } from '../runner/until.ts';
import { type Distance, FarHosts, HOME } from './far-hosts.ts';
import { fill, Trickle } from './loads.ts';

/** The sandbox's own process is near both regions, unless {@link TwoRegions.separate} puts it into the west. */
const [WEST, EAST] = [2, 3];
const BACKLOG_PARTITIONS = 100;

export const FULL_LINK = { roundTripMs: 80, bottleneck: { mbitPerSecond: 100, queueMs: 80 } } as const;

/** A broker in the east with the topics `live` and `big`, and one in the west with the file of a mirror `east`. */
export class TwoRegions {
  readonly east: ClusterProcess;
  readonly west: ClusterProcess;
  private readonly hosts: FarHosts;

  private constructor(hosts: FarHosts, east: ClusterProcess, west: ClusterProcess) {
    this.hosts = hosts;
    this.east = east;
    this.west = west;
  }

  /** Fills `big` before the regions get their distance. Both brokers get the settings `common`. */
  static async start(backlogBytes: number, common: NodeProperties = {}): Promise<TwoRegions> {
    const hosts = await FarHosts.create(3);
    const east = await hosts.startCluster([EAST], { baseProperties: ONE_REPLICA, properties: common });
    const properties = { ...common, 'odradek.mirror.directory': tmpdir() };
    const west = await hosts.startCluster([WEST], { baseProperties: ONE_REPLICA, properties });
    writeFileSync(join(tmpdir(), 'east.properties'), `bootstrap.servers=${east.bootstrap}\n`);
    await createTopic(east, { name: 'live', partitions: 1, replicationFactor: 1 });
    await createTopic(east, { name: 'big', partitions: BACKLOG_PARTITIONS, replicationFactor: 1 });
    await east.waitUntilHealthy(['live', 'big']);
    await fill(east, 'big', backlogBytes);
    return new TwoRegions(hosts, east, west);
  }

  async separate(distance: Distance, { isHomeInWest = false } = {}): Promise<void> {
    await this.hosts.apart([EAST], [HOME], { roundTripMs: 0 });
    await this.hosts.apart([EAST], isHomeInWest ? [WEST, HOME] : [WEST], distance);
  }

  inWest(line: string, allowedExitCodes: readonly number[] = []): Promise<string> {
    return this.hosts.command(WEST, this.west, line, { allowedExitCodes });
  }

  /** The bytes a second that the east sends during `work`. */
  async rateOf(work: () => Promise<unknown>): Promise<number> {
    const received = () => this.hosts.carriedBytes([EAST], [WEST, HOME]);
    const [before, begunMs] = [await received(), performance.now()];
    await work();
    return (1000 * ((await received()) - before)) / (performance.now() - begunMs);
  }

  /** Mirrors `live` until it is in step, adds `big` to the mirror, and watches both for `ms`. */
  async liveBesideBacklog(ms: number) {
    const trickle = new Trickle(this.east, 'live');
    await this.inWest('mirror create east --topic live');
    await until('the live topic is copied', () => this.inWest('mirror status east'), {
      holds: status => /live +1 +copying +100 %/.test(status),
      timeout: 60_000,
    });
    await this.inWest('mirror create east --update --topic live --topic big');
    await this.west.waitUntilHealthy(['big']);
    let lagsMs: number[] = [];
    const rate = await this.rateOf(async () => {
      lagsMs = await trickle.lagsIn(this.west, 'live', ms);
    });
    return { trickle, lagsMs, linkShare: (8 * rate) / 1e6 / FULL_LINK.bottleneck.mbitPerSecond };
  }
}
