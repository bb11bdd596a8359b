import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess, type SingleNodeOptions } from '../../support/processes/cluster-process.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { type LoadFigures, LoopProbe } from '../../support/loop-probe/loop-probe.ts';

/**
 * A broker process with a probe that measures its event loop and its memory.
 *
 * ```ts
 * const watch = await LoopWatch.start('large-groups', { properties: { 'num.partitions': '10' } });
 * const { longestTurnMs, peakGrowthMiB } = await watch.measure(() => joinAll(watch.broker.port));
 * await watch.dispose();
 * ```
 */
export class LoopWatch {
  readonly broker: BrokerProcess;
  private readonly probe: LoopProbe;
  private readonly removeFolder: () => void;

  private constructor(broker: BrokerProcess, probe: LoopProbe, removeFolder: () => void) {
    this.broker = broker;
    this.probe = probe;
    this.removeFolder = removeFolder;
  }

  /**
   * Formats and starts a broker in a temporary folder. Without `collectsGarbage` a measurement is much cheaper, and has no
   * `liveGrowthMiB`.
   */
  static async start(
    label: string,
    options: Partial<SingleNodeOptions> = {},
    { collectsGarbage = true } = {},
  ): Promise<LoopWatch> {
    const folder = temporaryFolder(label);
    const probe = new LoopProbe(folder.path);
    try {
      const broker = await ClusterProcess.createSingle(probe.watched(odradek(), collectsGarbage), {
        workDirectory: folder.path,
        ...options,
      });
      await broker.start();
      return new LoopWatch(broker, probe, folder.remove);
    } catch (error) {
      folder.remove();
      throw error;
    }
  }

  /** Runs `load` and returns its cost to the broker. One measurement runs at a time. */
  measure(load: () => Promise<unknown>): Promise<LoadFigures> {
    return this.probe.measure(this.broker, load);
  }

  /** Ends the broker and removes its folder. */
  async dispose(): Promise<void> {
    await this.broker.kill();
    this.removeFolder();
  }
}
