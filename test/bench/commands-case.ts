import { join } from 'node:path';
import { BrokerProcess } from '../support/broker-process.ts';
import { temporaryFolder } from '../support/broker-target.ts';
import { odradek } from '../support/odradek-process.ts';
import { projectRoot } from '../support/project.ts';
import { runCommand } from '../support/run-command.ts';
import { type Figures, median, type PartCase } from './bench-case.ts';
import { createServingTopics } from './bench-client.ts';

/** The median time from the start of a program to its first line, ms. */
async function firstLineMs(runs: number, file: string, args: readonly string[]): Promise<number> {
  const times: number[] = [];
  for (let run = 0; run < runs; run++) {
    const startedAt = performance.now();
    await runCommand(file, args, { onLine: () => void (times[run] ??= performance.now() - startedAt) });
  }
  return median(times)!;
}

export const commands: PartCase = {
  name: 'commands',
  about: 'from the start of a command to the first line of its listing',
  figures: {
    'odradek topic list': { unit: 'ms', better: 'less', barValue: 150 },
    'kafka-topics.sh --list': { unit: 'ms', better: 'less', barValue: 150 },
    'Node alone': { unit: 'ms', better: 'less' },
  },
  async runPart(scale): Promise<Figures> {
    const folder = temporaryFolder('bench-commands');
    const broker = await BrokerProcess.create(odradek(), { workDirectory: folder.path });
    const runs = scale.name === 'full' ? 21 : 2;
    const listing = (script: string, ...args: string[]) =>
      firstLineMs(runs, join(projectRoot, 'bin', script), [...args, '--bootstrap-server', broker.bootstrap]);
    try {
      await broker.start();
      await createServingTopics(broker.port, ['orders', 'payments', 'refunds'], 6);
      return {
        'odradek topic list': await listing('odradek.mjs', 'topic', 'list'),
        'kafka-topics.sh --list': await listing('kafka-topics.sh', '--list'),
        'Node alone': await firstLineMs(runs, process.execPath, ['--print', '0']),
      };
    } finally {
      await broker.dispose();
      folder.remove();
    }
  },
};
