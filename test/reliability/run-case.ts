import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterNode } from '../support/cluster-process.ts';
import { activeController, electPreferredLeaders } from '../support/cluster-process-admin.ts';
import type { Fault } from './faults.ts';
import type { Phase } from './phases.ts';
import type { Outcome } from './sandbox-main.ts';
import { Testbed } from './testbed.ts';

/** The promise of docs/operators/RELIABILITY.md. */
const SERVICE_LIMIT_MS = 30_000;
/** Longer than a broker's session and than a follower may lag, so that the cluster has to react to the fault. */
const FAULT_MIN_MS = 7_000;

/** Lets one fault strike the active controller in one phase, ends it, and runs the checkers. */
export async function runCase(fault: Fault, phase: Phase): Promise<Outcome> {
  const bed = await Testbed.start(fault);
  try {
    const figures = await strikeAndHeal(bed, fault, phase);
    const problems = await bed.verify();
    const counts = `${bed.traffic.history.acked.length} records, ${bed.ledger.outcomes.size} transactions`;
    return { problems, summary: `${figures}; ${counts}` };
  } catch (error) {
    return {
      problems: [`${error}`, ...bed.cluster.nodes.map(node => lastLines(bed, node))],
      summary: 'broken off',
    };
  }
}

function lastLines(bed: Testbed, node: ClusterNode): string {
  return [`--- node ${node.id}`, ...bed.logOf(node).split('\n').slice(-8)].join('\n');
}

async function strikeAndHeal(bed: Testbed, fault: Fault, phase: Phase): Promise<string> {
  await bed.waitUntilHealthy();
  await electPreferredLeaders(bed.cluster, bed.traffic.topic);
  const victim = bed.cluster.node(await activeController(bed.cluster));
  const finishPhase = await phase.begin(bed, victim);
  const heal = await fault.strike(bed, victim);
  const struckAt = performance.now();
  const figures: string[] = [];
  const serve = async (when: string) => {
    const ms = await bed.waitForService(SERVICE_LIMIT_MS);
    figures.push(`served ${(ms / 1000).toFixed(1)} s after ${when}`);
  };
  const endFault = async () => {
    if (fault.isServedMeanwhile) await serve('the fault');
    await sleep(Math.max(0, struckAt + FAULT_MIN_MS - performance.now()));
    // Once more: the first answers may have come before the cluster noticed the fault.
    if (fault.isServedMeanwhile) await bed.waitForService(SERVICE_LIMIT_MS);
    await heal();
    await serve('its end');
  };
  const healed = endFault();
  await Promise.all([healed, finishPhase(healed)]);
  await bed.waitUntilHealthy();
  await bed.waitForService(SERVICE_LIMIT_MS);
  return figures.join(', ');
}
