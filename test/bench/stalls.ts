import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BrokerLaunch, BrokerProcess } from '../support/processes/broker-process.ts';
import { projectRoot } from '../support/checkout/project.ts';
import type { WarmRound } from './bench-case.ts';
import { type Recording, stallReport } from './stall-report.ts';
import type { WarmBrokers } from './warm-brokers.ts';

const PROBE = new URL('./stall-probe.ts', import.meta.url);
const PATIENCE_MS = 60_000;

const recordingFile = (configFile: string): string => `${configFile}.stalls`;

export function withStallProbe(launch: BrokerLaunch): BrokerLaunch {
  return {
    ...launch,
    command: (configFile, ...more) => ({
      ...launch.command(configFile, ...more),
      env: { ...process.env, NODE_OPTIONS: `--import=${PROBE}`, STALLS_FILE: recordingFile(configFile) },
    }),
  };
}

async function takeRecording(node: BrokerProcess): Promise<Recording> {
  const file = recordingFile(node.configFile);
  rmSync(file, { force: true });
  process.kill(node.pid, 'SIGUSR2');
  const deadline = performance.now() + PATIENCE_MS;
  while (!existsSync(file)) {
    if (performance.now() > deadline)
      throw new Error(`the probe has written no recording:\n${node.logTail()}`);
    await sleep(20);
  }
  return JSON.parse(readFileSync(file, 'utf8')) as Recording;
}

/** Runs a round on brokers that have the probe, and describes the stalls of its last measured part. */
export async function stallsOf(brokers: WarmBrokers, round: WarmRound): Promise<string> {
  let recordings: Recording[] = [];
  await brokers.observe(round, async work => {
    for (const pid of brokers.pids) process.kill(pid, 'SIGUSR2');
    const result = await work();
    recordings = await Promise.all(brokers.nodes.map(takeRecording));
    return result;
  });
  const reports = recordings.map((recording, index) => {
    const file = `.bench/node-${index + 1}.cpuprofile`;
    writeFileSync(
      join(projectRoot, file),
      JSON.stringify({ ...recording.profile, stalls: recording.stalls }),
    );
    return `${file}: ${stallReport(recording)}`;
  });
  return reports.join('\n') || 'this case cannot record stalls';
}
