import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { FetchLoop, type LoopContext } from './fetch-loop.ts';
import type { Standing } from './lane-rules.ts';
import type { Link, PartitionCopy } from './partition-copy.ts';

/**
 * The fetch loops for one broker of the source. One has the partitions that are in step or on trial, so their records
 * never wait behind a backlog. The partitions that catch up are spread over further loops. A link is in one loop at a
 * time, and changes only between an answer and the next request of its loop.
 */
export class SourceLanes {
  private readonly context: LoopContext;
  private readonly address: HostAndPort;
  private live: FetchLoop | undefined;
  private catchingUp: FetchLoop[] = [];

  constructor(context: LoopContext, address: HostAndPort) {
    this.context = context;
    this.address = address;
  }

  get isEmpty(): boolean {
    return this.live === undefined && this.catchingUp.length === 0;
  }

  add(copy: PartitionCopy, link: Link, standing: Standing = 'on trial'): void {
    const loop = standing === 'catching up' ? this.catchUpLoop() : this.liveLoop();
    loop.add(copy, link, standing);
  }

  /** Drops the links and loops that have ended. */
  prune(): void {
    for (const loop of [this.live, ...this.catchingUp]) loop?.prune();
    if (this.live?.isEnded) this.live = undefined;
    this.catchingUp = this.catchingUp.filter(loop => !loop.isEnded);
  }

  private liveLoop(): FetchLoop {
    if (this.live === undefined || this.live.isEnded) this.live = this.startLoop();
    return this.live;
  }

  private catchUpLoop(): FetchLoop {
    this.catchingUp = this.catchingUp.filter(loop => !loop.isEnded);
    if (this.catchingUp.length < this.context.limits.catchUpLoops) this.catchingUp.push(this.startLoop());
    return this.catchingUp.reduce((least, loop) => (loop.linkCount < least.linkCount ? loop : least));
  }

  private startLoop(): FetchLoop {
    const loop = new FetchLoop(this.context, this.address, (...moved) => this.add(...moved));
    // The caller adds all its links first.
    void Promise.resolve().then(() => loop.run());
    return loop;
  }
}
