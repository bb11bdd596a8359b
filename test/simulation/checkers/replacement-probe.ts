import type { UnifiedLog } from '../../../src/broker/log/unified-log.ts';
import type { WorldView } from '../simulation-types.ts';

const PERIOD_MS = 20;

/** R14: a log that takes the place of another one, after a move or as a new copy, has all offsets that were committed. */
export function watchReplacements(world: WorldView): void {
  const logs = new WeakMap<object, UnifiedLog>();
  world.onPeriod(PERIOD_MS, () => {
    for (const { server, process } of world.nodes) {
      for (const partition of server?.services?.replicaManager.partitions() ?? []) {
        const { log, name } = partition;
        const before = logs.get(partition) ?? log;
        if (log === undefined || before === undefined) continue;
        logs.set(partition, log);
        if (log === before) continue;
        if (log.logDirectory === before.logDirectory) world.sometimes('a replica was copied anew');
        if (log.logEndOffset >= before.highWatermark || world.options.lossAllowed) continue;
        const text = `a log that ends at ${log.logEndOffset} has replaced one with ${before.highWatermark} committed records`;
        world.violation({ invariant: 'R14', message: `${name} on ${process.name}: ${text}` });
      }
    }
  });
}
