import { silentLogger } from '../../base/logger.ts';
import { KafkaError } from '../../protocol/errors.ts';
import { type ToolContext, ToolError } from './tool-context.ts';
import { AdminClient } from '../../client/admin/admin-client.ts';
import { awaitChangeSpread } from '../../client/admin/change-spread.ts';
import { PlanError } from '../../client/reassignment/reassignment-planner.ts';
import { type AdminArguments, clusterAddress, toolErrorOf } from './with-cluster.ts';

export { ADMIN_OPTIONS, type AdminArguments } from './with-cluster.ts';

/** Runs a command that asks a cluster for more than one thing. What the cluster refuses is a {@link ToolError}. */
export async function withAdmin(
  context: ToolContext,
  args: AdminArguments,
  run: (admin: AdminClient) => Promise<void>,
): Promise<void> {
  const { bootstrap, security } = await clusterAddress(context, args);
  const admin = new AdminClient(context.runtime, silentLogger, bootstrap, security);
  try {
    await run(admin);
    await awaitChangeSpread(admin);
  } catch (error) {
    if (error instanceof PlanError) throw new ToolError(error.message);
    throw error instanceof KafkaError ? toolErrorOf(error) : error;
  } finally {
    admin.close();
  }
}
