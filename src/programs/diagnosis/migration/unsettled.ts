import type { StopFinding } from '../../../broker/metadata/stop-rule.ts';
import { byTopic } from '../../../common/client/cluster/topic-partition.ts';
import type { Obstacle } from '../obstacle.ts';
import { stopObstacle } from '../stop-obstacles.ts';
import type { MigrationSurvey, SurveyedNode } from './migration-survey.ts';

/** Says what each of `nodes` lacks until it is running and in sync. The move of a node has ended only then. */
export function unsettled({ partitions }: MigrationSurvey, nodes: readonly SurveyedNode[]): Obstacle[] {
  return nodes
    .flatMap(({ id: nodeId, broker, controller }): StopFinding[] => {
      const isDown = broker === 'down';
      const lacking = partitions.filter(
        ({ replicas, isr, adding }) =>
          replicas.includes(nodeId) && !adding.includes(nodeId) && (isDown || !isr.includes(nodeId)),
      );
      const topics = Array.from(byTopic(lacking), ([name, all]) => ({
        name,
        partitions: all.map(({ partition }) => partition),
      }));
      return [
        ...(topics.length > 0 ? [{ cause: isDown ? 'silent' : 'behind', nodeId, topics } as const] : []),
        ...(controller === 'behind' ? [{ cause: 'silent' as const, nodeId, topics: [] }] : []),
      ];
    })
    .map(finding => stopObstacle(finding, []));
}
