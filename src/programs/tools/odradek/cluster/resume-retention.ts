import { hasPausedRetention, resumeRetention } from '../../../../common/client/admin/retention-pause.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';

/** `odradek cluster resume-retention` */
export async function resume(context: ToolContext, args: AdminArguments): Promise<number> {
  await withCluster(context, args, async client => {
    const wasPaused = await hasPausedRetention(client);
    // Also if it seems not to be paused: the answer may come from a broker that lags, or lack a right.
    await resumeRetention(client);
    context.print(
      wasPaused
        ? 'Retention goes on. Records and group offsets that are beyond it go at the next check.'
        : 'Retention was not paused.',
    );
  });
  return 0;
}
