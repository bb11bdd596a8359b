import type { MigrationSurvey, SurveyedNode } from './migration-survey.ts';
import type { Product } from './node-software.ts';
import type { Obstacle } from '../obstacle.ts';
import { judgeStop } from '../../../broker/metadata/stop-rule.ts';
import { stopObstacle } from '../stop-obstacles.ts';
import { unsettled } from './unsettled.ts';

export interface StatusQuestion {
  /** The program that all nodes are to run. */
  readonly target: Product;
  /** The node to be stopped. Default: the next one that does not run `target`. */
  readonly node: number | undefined;
  /** The operator accepts obstacles of the kind `pause`. */
  readonly allowPause: boolean;
}

export interface MigrationStatus {
  readonly clusterId: string;
  readonly nodes: readonly SurveyedNode[];
  /** The node that the answer is about; `null` if no node is known to be left. */
  readonly next: number | null;
  /**
   * `stop`: node `next` may be stopped. `done`: all nodes run the target and are in sync. Otherwise the kind of the
   * obstacle that decides.
   */
  readonly answer: 'stop' | 'done' | Obstacle['kind'];
  /** With the pauses that were allowed. */
  readonly obstacles: readonly Obstacle[];
}

/** Returns the node that the question is about; `null` if no node is known to be left. */
export function nodeInQuestion({ nodes }: MigrationSurvey, { node, target }: StatusQuestion): number | null {
  return node ?? nextNode(nodes, target);
}

/** Decides which node moves next, and whether it may be stopped now. `ofStart` would keep the other program from starting. */
export function migrationStatus(
  survey: MigrationSurvey,
  question: StatusQuestion,
  ofStart: readonly Obstacle[] = [],
): MigrationStatus {
  const { clusterId, nodes } = survey;
  const next = nodeInQuestion(survey, question);
  const found = [...survey.gaps];
  if (next === null) found.push(...unsettled(survey, nodes), ...unidentified(nodes));
  else {
    if (question.node === undefined) found.push(...unfinishedMoves(survey, question.target, next));
    const ofRule = judgeStop(survey, [next]).map(finding => stopObstacle(finding, [next]));
    found.push(...ofRule, ...unlisted(nodes, next), ...ofStart);
  }
  const obstacles = [...new Map(found.map(each => [each.reason, each])).values()];
  const deciding = (['unknown', 'wait', 'pause'] as const).find(
    kind => obstacles.some(each => each.kind === kind) && !(kind === 'pause' && question.allowPause),
  );
  return { clusterId, nodes, next, answer: deciding ?? (next === null ? 'done' : 'stop'), obstacles };
}

/** No node is next until the previous move has ended. A node whose program is unknown may be in the middle of one. */
function unfinishedMoves(survey: MigrationSurvey, target: Product, next: number): Obstacle[] {
  const { nodes } = survey;
  const moved = nodes.filter(({ software }) => software === null || software.product === target);
  const isVoter = nodes.some(({ id, controller }) => id === next && controller !== null);
  return [...unsettled(survey, moved), ...(isVoter ? silentVoters(nodes) : [])];
}

/** Brokers go first, because one broker is the smallest trial. The active controller goes last, to save elections. */
function nextNode(nodes: readonly SurveyedNode[], target: Product): number | null {
  const rank = ({ controller }: SurveyedNode): number =>
    controller === null ? 0 : controller === 'leader' ? 2 : 1;
  const left = nodes.filter(({ software }) => software !== null && software.product !== target);
  return left.sort((a, b) => rank(a) - rank(b))[0]?.id ?? null;
}

/** A move is not done while the program of a node is unknown. */
function unidentified(nodes: readonly SurveyedNode[]): Obstacle[] {
  return nodes
    .filter(({ software, controller }) => software === null && controller !== 'behind')
    .map(({ id, address, broker }): Obstacle => {
      if (broker !== null)
        return { kind: 'wait', reason: `the program of broker ${id} is unknown while it is down`, names: [] };
      const reason =
        `controller ${id} runs, but its listener${address === null ? '' : ` at ${address}`} does not tell which ` +
        'program. Give the settings for that listener with --controller-config, or choose a node with --node';
      return { kind: 'unknown', reason, names: [] };
    });
}

/** A starting controller of Apache Kafka fetches before it serves its listener, and cannot vote until then. */
function silentVoters(nodes: readonly SurveyedNode[]): Obstacle[] {
  const separate = nodes.filter(({ broker }) => broker === null);
  if (separate.every(({ software }) => software === null)) return [];
  return separate
    .filter(({ software, controller }) => software === null && controller === 'follower')
    .map(({ id }): Obstacle => {
      const reason = `controller ${id} does not respond yet. If it cannot be reached from here, choose a node with --node`;
      return { kind: 'wait', reason, names: [] };
    });
}

function unlisted(nodes: readonly SurveyedNode[], id: number): Obstacle[] {
  if (nodes.some(each => each.id === id)) return [];
  return [{ kind: 'unknown', reason: `the cluster lists no broker or voter with the id ${id}`, names: [] }];
}
