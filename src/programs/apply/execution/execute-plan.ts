import { awaitPropagation } from '../../../common/client/admin/metadata-propagation.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { Change, Plan } from '../plan/change.ts';
import { type Refusal, STAGES } from './stages.ts';

/**
 * Makes the changes of a plan, stage by stage. It stops after the first stage with a failure, because later stages rely
 * on it, and returns that stage's refusals. Before each stage, `onProgress` also gets its changes.
 */
export async function executePlan(
  client: ClusterClient,
  { changes }: Plan,
  passwords: ReadonlyMap<string, string>,
  onProgress: (line: string, starting?: readonly Change[]) => void,
): Promise<Refusal[]> {
  const runStages = async (some: readonly Change[]): Promise<Refusal[]> => {
    for (const { type, subject, send } of STAGES) {
      const own = some.filter(change => change.type === type);
      if (own.length === 0) continue;
      onProgress(`Applying ${subject}: ${own.length}`, own);
      try {
        const refusals = await send({ client, passwords, validateOnly: false, onProgress }, own);
        if (refusals.length > 0) return refusals;
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        return [{ place: undefined, message: error.message }];
      }
    }
    return [];
  };
  // The changes that may lock the caller out come after all others.
  const last = changes.filter(locksOut);
  const refusals = await runStages(changes.filter(change => !locksOut(change)));
  if (refusals.length > 0 || last.length === 0) return refusals;
  await awaitPropagation(client);
  const lastRefusals = await runStages(last);
  // A wait for the brokers opens connections to them, and each would refuse the old password.
  if (last.some(({ kind }) => kind === 'user')) client.hasChangedMetadata = false;
  return lastRefusals;
}

function locksOut({ risks }: Change): boolean {
  return risks.some(({ kind }) => kind === 'lockout');
}
