import { isPause, judgeStop, type StopFinding } from '../../../broker/metadata/stop-rule.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { drainedNodesOf } from '../../diagnosis/health/drain-problems.ts';
import { surveyForStop } from '../../diagnosis/health/stop-survey.ts';
import type { Obstacle } from '../../diagnosis/obstacle.ts';
import { isRefusal, orRefusal } from '../../diagnosis/refusals.ts';
import { nodesText, stopObstacle } from '../../diagnosis/stop-obstacles.ts';
import type { NodeContext } from '../node-context.ts';
import { DrainRequests } from './drain-requests.ts';
import { checkSync, returnLeaderships, type Synced } from './node-sync.ts';
import { type Lack, waitPatiently } from './patient-wait.ts';

/** The end of a drain is tried for this long, because a controller may just be elected. */
const UNDRAIN_SECONDS = 30;

export interface DrainResult {
  /** False if the controller knows no drains, and the command has applied the stop rule itself. */
  readonly isDrained: boolean;
  /** The interruptions of partitions, or of the quorum, while the nodes are down. */
  readonly pauses: readonly Obstacle[];
}

/** The return of nodes, as their machine sees it. */
export interface Return {
  /** The nodes that must come back. */
  readonly awaited: readonly number[];
  /** Why they have not come back yet. Throws {@link ToolError} if they will not. */
  readonly lack?: () => Promise<Lack | undefined>;
  /** Their own account of what they are waiting for. */
  readonly status?: () => Promise<string>;
}

export interface Restart extends Return {
  /** Stops the nodes, and has them started. */
  run(): Promise<void>;
}

/** Takes nodes that stop together out of service, and back in. Methods throw {@link ToolError}, or a refusal. */
export class Maintenance {
  private readonly context: Pick<NodeContext, 'runtime' | 'print' | 'complain'>;
  private readonly client: ClusterClient;
  private readonly nodeIds: readonly number[];
  /** The time for which each wait goes on without progress. */
  private readonly seconds: number;
  private readonly requests: DrainRequests;
  private readonly name: string;
  /** Whether a controller has marked the nodes as drained, or may have. */
  private isMarked = false;
  private phase: 'draining' | 'restarting' | 'returning' | 'undrained' = 'returning';

  /** `client` needs `HELD_APIS`. */
  constructor(
    context: Maintenance['context'],
    client: ClusterClient,
    nodeIds: readonly number[],
    seconds: number,
  ) {
    this.context = context;
    this.client = client;
    this.nodeIds = nodeIds;
    this.seconds = seconds;
    this.requests = new DrainRequests(client, nodeIds);
    this.name = nodesText('node', nodeIds);
  }

  /** The lines that tell an operator who interrupts the command what is left. `undrain` is the command that ends a drain. */
  linesOfInterruption(undrain: string): string[] {
    const { phase, name } = this;
    if (phase === 'undrained') return [];
    const state = phase === 'restarting' ? `The restart of ${name} may still go on.` : 'Nothing was stopped.';
    // The controller may still grant a request that is on its way.
    const mayBeDrained = phase !== 'draining' || this.requests.wereDrained !== undefined;
    if (!mayBeDrained) return [`Interrupted. ${state}`];
    const drain = this.isMarked ? `The drain of ${name} stays` : `A drain of ${name} may be`;
    return [
      `Interrupted. ${state} ${drain} in place, and can hold up the restart of other nodes.`,
      `To end it, run: ${undrain}`,
    ];
  }

  /** Resolves when the nodes may be stopped. If it fails, nodes that were not drained before are not drained. */
  async drain(): Promise<DrainResult> {
    this.phase = 'draining';
    let result: DrainResult | undefined;
    const first = {
      reason: `${this.name} cannot be stopped yet: the cluster does not answer`,
      advice: "Nothing was stopped. 'odradek cluster status' shows the problems of the cluster.",
    };
    try {
      await waitPatiently(this.context, this.seconds, first, async () => {
        const outcome = await this.tryDrain();
        if ('reason' in outcome) return outcome;
        result = outcome;
        return undefined;
      });
    } catch (error) {
      if (this.isMarked && this.requests.wereDrained === false) await this.undrainAfterFailure();
      throw error;
    }
    for (const { reason } of result!.pauses) this.context.print(`Warning: ${reason}.`);
    return result!;
  }

  /** Waits until the nodes are running and in sync. */
  async awaitSync({ awaited, lack, status }: Return): Promise<Synced> {
    let synced: Synced | undefined;
    const has = this.nodeIds.length > 1 ? 'have' : 'has';
    const first = { reason: `${this.name} ${has} not come back`, advice: 'The log of the node says why.' };
    await waitPatiently(this.context, this.seconds, first, async () => {
      const found = (await lack?.()) ?? (await orRefusal(checkSync(this.client, awaited)));
      if ('brokerIds' in found) {
        synced = found;
        return undefined;
      }
      if (!(found instanceof KafkaError)) return found;
      const told = isRefusal(found) ? undefined : await status?.();
      if (!told) throw found;
      return { reason: `${first.reason}: ${found.message}. Its status is "${told}"` };
    });
    return synced!;
  }

  /** Ends the drain, and gives the nodes their partitions back. */
  async undrain(): Promise<void> {
    await this.unmark();
    const failure = await returnLeaderships(this.client, this.nodeIds);
    if (failure !== undefined)
      this.context.complain(
        `Warning: the leaderships return only with the next preferred leader election: ${failure.message}`,
      );
  }

  /**
   * Restarts nodes that are drained or down, and returns them to service. If they do not come back, the drain ends too:
   * the rule counts a node that is down anyway.
   */
  async restart(restart: Restart): Promise<void> {
    this.phase = 'restarting';
    try {
      await restart.run();
      await this.awaitSync(restart);
    } catch (error) {
      if (this.isMarked) await this.undrainAfterFailure();
      throw error;
    }
    await this.undrain();
  }

  private async tryDrain(): Promise<DrainResult | Lack> {
    const answer = await orRefusal(this.requests.ask(true));
    if (answer instanceof KafkaError) {
      if (answer.code === Errors.INVALID_REQUEST) throw new ToolError(answer.message);
      if (answer.code !== Errors.REQUEST_TIMED_OUT) throw answer;
      this.isMarked ||= this.requests.wereDrained !== undefined;
      // Without an active controller, only a survey can name the nodes that are missing.
      const outcome = await this.judgeBySurvey();
      if ('reason' in outcome) return outcome;
      throw answer;
    }
    if (answer === undefined) return await this.judgeBySurvey();
    const findings = answer.findings as StopFinding[];
    this.isMarked ||= answer.outcome !== 'refused';
    if (answer.outcome === 'handing-over')
      return { reason: `the leaderships of ${this.name} are moving to other nodes`, step: '' };
    return this.lackOf(findings, answer.drainedNodes, []) ?? this.resultOf(true, findings);
  }

  private async judgeBySurvey(): Promise<DrainResult | Lack> {
    const facts = await surveyForStop(this.client);
    const unknown = facts.gaps.find(({ kind }) => kind === 'unknown');
    if (unknown !== undefined)
      throw new ToolError(`it is not known whether ${this.name} can be stopped: ${unknown.reason}`);
    const findings = judgeStop(facts, this.nodeIds);
    return this.lackOf(findings, drainedNodesOf(facts.survey), facts.gaps) ?? this.resultOf(false, findings);
  }

  private resultOf(isDrained: boolean, findings: readonly StopFinding[]): DrainResult {
    return { isDrained, pauses: findings.map(finding => stopObstacle(finding, this.nodeIds)) };
  }

  private lackOf(
    findings: readonly StopFinding[],
    drained: readonly number[],
    gaps: readonly Obstacle[],
  ): Lack | undefined {
    const against = findings.filter(finding => !isPause(finding));
    const reasons = [...gaps, ...against.map(each => stopObstacle(each, this.nodeIds))].map(
      each => each.reason,
    );
    if (reasons.length === 0) return undefined;
    const together = against.filter(({ cause }) => cause === 'together');
    if (together.length > 0) {
      const lines = together.map(({ topics }) =>
        topics.length > 0
          ? "If these brokers share a machine, 'odradek cluster rebalance' spreads the replicas over the machines."
          : 'If these controllers share a machine, move one of them to another machine, as ZONES.md describes.',
      );
      throw new ToolError(
        `${this.name} cannot be stopped together: ${reasons.join('; ')}. Nothing was stopped.\n` +
          `Stop one node at a time. 'odradek host restart' does that for the nodes of one service.\n${lines.join('\n')}`,
      );
    }
    const reason = `${this.name} cannot be stopped yet: ${reasons.join('; ')}`;
    const ids = [...new Set(against.map(({ nodeId }) => nodeId))].sort((a, b) => a - b);
    if (ids.length === 0) return { reason };
    const [busy, broken] = [ids.filter(id => drained.includes(id)), ids.filter(id => !drained.includes(id))];
    const advice =
      broken.length > 0
        ? `Bring ${nodesText('node', broken)} back in sync first. If you are rolling back an upgrade, begin the rollback there.`
        : `Finish the maintenance of ${nodesText('node', busy)} first, and then run: odradek node undrain ${busy.join(' ')}`;
    const isStuck = busy.length === 0 && against.every(({ cause }) => cause !== 'behind');
    return {
      reason,
      advice: `Nothing was stopped, because too few in-sync replicas or controllers would remain. ${advice}`,
      step: ids.join(),
      isStuck,
    };
  }

  private async unmark(): Promise<void> {
    const first = {
      reason: `${this.name} may still be drained`,
      advice: `When the cluster answers again, run: odradek node undrain --no-wait ${this.nodeIds.join(' ')}`,
    };
    await waitPatiently(this.context, UNDRAIN_SECONDS, first, async () => {
      await this.requests.undrain(this.isMarked);
      return undefined;
    });
    this.phase = 'undrained';
  }

  private async undrainAfterFailure(): Promise<void> {
    await this.unmark().catch((error: Error) => this.context.complain(`Warning: ${error.message}`));
  }
}
