import { judgeRemoval } from '../../../broker/metadata/stop-rule.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { watchQuorum } from '../current-voters.ts';
import { readDrainedNodes } from './ask-drains.ts';
import { voterTroubles } from './stop-survey.ts';
import { nodesText, stopObstacle } from '../stop-obstacles.ts';

/**
 * Throws {@link ToolError} if the quorum would lose its majority without a voter. No leader checks that: it appends the
 * change, and the quorum is lost if the remaining voters cannot commit it. Rejects with `KafkaError` if the quorum or
 * the drains cannot be read. The client needs `HELD_APIS`.
 */
export async function checkVoterRemoval(client: ClusterClient, nodeId: number): Promise<void> {
  const drained = await readDrainedNodes(client);
  const against = judgeRemoval(voterTroubles(await watchQuorum(client), drained), nodeId);
  if (against.length === 0) return;
  const reasons = against.map(finding => stopObstacle(finding, [nodeId]).reason);
  const down = against.filter(({ cause }) => cause !== 'drained').map(each => each.nodeId);
  const advice =
    down.length > 0
      ? `Bring ${nodesText('controller', down)} back first. If one is gone for good, remove that one: odradek quorum remove ${down[0]}`
      : `End the maintenance first: odradek node undrain ${against.map(each => each.nodeId).join(' ')}`;
  throw new ToolError(
    `node ${nodeId} stays a voter, because the other voters could not keep a majority: ${reasons.join('; ')}.\n${advice}`,
  );
}
