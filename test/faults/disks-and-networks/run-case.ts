import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientName } from '../../support/traffic/client-history.ts';
import { askMetadata, type ClusterNode } from '../../support/processes/cluster-process.ts';
import { activeController, electPreferredLeaders } from '../../support/processes/cluster-process-admin.ts';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import { lastSeen } from '../../support/runner/until.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import type { Fault } from './faults.ts';
import { SPARE_BROKER, VOTERS } from './layouts.ts';
import { load, type Phase } from './phases.ts';
import type { Outcome } from './sandbox-main.ts';
import { Testbed } from './testbed.ts';

/** The promises of docs/operators/RELIABILITY.md. */
const SERVICE_LIMIT_MS = 30_000;
const HANDOVER_LIMIT_MS = 10_000;
/** The default session of 9 s, which begins anew if the victim was the active controller. */
const SILENCE_LIMIT_MS = 15_000;
/** Longer than a broker's session and than a follower may lag, so that the cluster has to react to the fault. */
const FAULT_MIN_MS = 7_000;

/** The active controller, or a voter that follows it. Both lead partitions. */
export const VICTIMS = ['the controller', 'a follower'] as const;

export interface Case {
  readonly fault: Fault;
  readonly phase: Phase;
  readonly victim: (typeof VICTIMS)[number];
  /** The client beside franz-go. */
  readonly client: ClientName;
}

/** A case goes on after a broken promise, so that its figures also say what happens after the fault. */
interface Findings {
  readonly figures: string[];
  readonly problems: string[];
}

/** Lets one fault strike one node in one phase, ends it, and runs the checkers. */
export async function runCase(each: Case): Promise<Outcome> {
  const bed = await Testbed.start(each.fault, each.client);
  const { figures, problems }: Findings = { figures: [], problems: [] };
  try {
    await strikeAndHeal(bed, each, { figures, problems });
    problems.push(...(await bed.verify()));
    const records = bed.arena.traffics.map(
      ({ history }) => `${history.acked.length} records of ${history.client}`,
    );
    figures.push(...records, `${bed.transactions.outcomes.size} transactions`);
  } catch (error) {
    problems.push(`${error}`);
    figures.push('broken off');
  }
  if (problems.length > 0) problems.push(...bed.cluster.nodes.map(node => lastLines(bed, node)));
  return { problems, summary: figures.join(', ') };
}

function lastLines(bed: Testbed, node: ClusterNode): string {
  return [`--- node ${node.id}`, ...bed.logOf(node).split('\n').slice(-8)].join('\n');
}

const secondsOf = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

async function strikeAndHeal(
  bed: Testbed,
  { fault, phase, victim: role }: Case,
  findings: Findings,
): Promise<void> {
  const { figures, problems } = findings;
  await bed.waitUntilHealthy();
  for (const topic of bed.topics) await electPreferredLeaders(bed.cluster, topic);
  const controller = await activeController(bed.cluster);
  const followers = VOTERS.filter(id => id !== controller);
  const order = role === 'the controller' ? [controller, ...followers] : [...followers, controller];
  const [victim, peer, third] = order.map(id => bed.cluster.node(id)) as [
    ClusterNode,
    ClusterNode,
    ClusterNode,
  ];
  const finishPhase = await phase.begin(bed, third);
  const heal = await fault.strike(bed, victim, peer);
  const struckAt = performance.now();
  const serveMeanwhile = async () => {
    figures.push(`served ${secondsOf(await bed.waitForService(SERVICE_LIMIT_MS))} after the fault`);
    await sleep(Math.max(0, struckAt + FAULT_MIN_MS - performance.now()));
    // Once more: the first answers may have come before the cluster noticed the fault.
    await bed.waitForService(SERVICE_LIMIT_MS);
  };
  const endFault = async () => {
    await Promise.all([
      serveMeanwhile().catch(error => {
        problems.push(`during the fault: ${error}`);
        figures.push('NOT served during the fault');
      }),
      // In the other phases there may be no healthy replica in sync.
      fault.isHandedOver && phase === load ? watchHandover(bed, victim, fault, findings) : undefined,
    ]);
    await heal();
    if (victim.process.unexpectedExit !== undefined) {
      problems.push(`node ${victim.id} has ended by itself`);
      figures.push('the node has ENDED');
      await victim.process.kill();
      await victim.process.start();
    }
    figures.push(`served ${secondsOf(await bed.waitForService(SERVICE_LIMIT_MS))} after its end`);
  };
  const healed = endFault();
  await Promise.all([healed, finishPhase(healed)]);
  await bed.waitUntilHealthy();
  await bed.waitForService(SERVICE_LIMIT_MS);
}

/** The victim has to give up the clients' partitions in time, and may never be their only replica in sync. */
async function watchHandover(
  bed: Testbed,
  victim: ClusterNode,
  { isSilent }: Fault,
  { figures, problems }: Findings,
): Promise<void> {
  const limitMs = isSilent ? SILENCE_LIMIT_MS : HANDOVER_LIMIT_MS;
  const since = performance.now();
  let wasAlone = false;
  const leadsNothing = async () => {
    const witness = await WireClient.open(bed.cluster.node(SPARE_BROKER).process, {
      patienceMs: SERVICE_LIMIT_MS,
    });
    const { topics } = await askMetadata(witness, bed.topics).finally(() => witness.close());
    const partitions = topics.flatMap(topic => topic.partitions);
    wasAlone ||= partitions.some(({ isrNodes }) => `${isrNodes}` === `${victim.id}`);
    return partitions.every(({ leaderId }) => leaderId >= 0 && leaderId !== victim.id);
  };
  if (await lastSeen(leadsNothing, { ...FAULT_PATIENCE, timeout: limitMs }))
    figures.push(`handed over in ${secondsOf(performance.now() - since)}`);
  else problems.push(`node ${victim.id} still leads ${limitMs} ms after the fault`);
  if (wasAlone) problems.push(`node ${victim.id} has shrunk an ISR to itself`);
}
