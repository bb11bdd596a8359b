import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { Bandwidth } from '../bandwidth.ts';
import type { World } from '../world.ts';

type Route = readonly [from: string, to: string];

/**
 * The faults of the link between two clusters, one at a time. Each strikes all machines, or those of one node.
 *
 * | fault | effect |
 * |---|---|
 * | `linkCut` | nothing arrives, in one direction or both |
 * | `linkSlow` | everything takes up to a second longer |
 * | `linkLate` | connections hold their requests or answers back, or break and deliver the requests later |
 */
export class LinkFaults {
  private readonly source: World;
  private readonly target: World;
  private readonly random: SimRandom;
  private isOver = false;

  constructor(source: World, target: World) {
    this.source = source;
    this.target = target;
    this.random = target.randomFor('link');
  }

  start(): void {
    const { random, target } = this;
    target.scheduler.after(random.scaled(200, 4_000), 'link fault', () => {
      if (this.isOver) return;
      const ms = random.scaled(100, 4_000);
      const end = this.begin(ms);
      target.scheduler.after(ms, 'end of link fault', () => {
        if (this.isOver) return;
        end();
        this.start();
      });
    });
  }

  /** All that the source sends to the target shares this bandwidth, until {@link stop}. `undefined` is no limit. */
  limit(bytesPerMs: number | undefined): void {
    const { source, target } = this;
    const bandwidth = bytesPerMs === undefined ? undefined : new Bandwidth(bytesPerMs);
    for (const { host: from } of source.nodes)
      for (const { host: to } of target.nodes) target.network.link(from, to).bandwidth = bandwidth;
  }

  /** No further fault begins or ends. The network's `heal` ends the present one. */
  stop(): void {
    this.isOver = true;
    this.limit(undefined);
  }

  /** Separates the clusters until the network is healed. */
  cut(): void {
    this.stop();
    this.target.note('the link is cut for good');
    for (const [from, to] of this.routes()) this.target.network.block(from, to);
  }

  private routes(): Route[] {
    return this.source.nodes.flatMap(({ host: a }) =>
      this.target.nodes.flatMap(({ host: b }): Route[] => [
        [a, b],
        [b, a],
      ]),
    );
  }

  private begin(ms: number): () => void {
    const { random, source, target } = this;
    const { network } = target;
    const kind = random.pick(['linkCut', 'linkSlow', 'linkLate'] as const);
    const { host } = random.pick([...source.nodes, ...target.nodes]);
    const [scope, routes] = random.pick([
      ['all', this.routes()],
      [`from and to ${host}`, this.routes().filter(route => route.includes(host))],
      [`to ${host}`, this.routes().filter(([, to]) => to === host)],
    ] as const);
    target.note(`${kind}: ${scope}, for ${Math.round(ms)} ms`);
    target.sometimes(`fault ${kind}`);
    if (kind === 'linkLate') this.holdBack(routes, ms);
    const extraMs = random.scaled(40, 1_000);
    for (const [from, to] of routes) {
      if (kind === 'linkCut') network.block(from, to);
      if (kind === 'linkSlow') network.link(from, to).extraDelayMs = extraMs;
    }
    return () => {
      for (const [from, to] of routes) {
        network.link(from, to).extraDelayMs = 0;
        network.unblock(from, to);
      }
    };
  }

  private holdBack(routes: readonly Route[], ms: number): void {
    const { random } = this;
    for (const connection of this.target.network.connectionsOf()) {
      const { client, server } = connection;
      const hosts = [client.process.host, server.process.host];
      const isOpen = client.state === 'open' && server.state === 'open';
      if (!isOpen || !routes.some(route => route.every(host => hosts.includes(host)))) continue;
      const how = random.pick(['toServer', 'toClient', 'reset', 'spared'] as const);
      if (how === 'reset') connection.resetWithLateBytes(ms);
      else if (how !== 'spared') connection.stall(how, ms);
    }
  }
}
