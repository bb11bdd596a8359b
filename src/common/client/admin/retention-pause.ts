import { pausesRetention, RETENTION_PAUSED_KEY } from '../../config/dynamic/dynamic-broker-keys.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { alterConfigs, ConfigType, ownSettings } from './configs.ts';

/** Whether retention waits after a restore. False also if the user may not describe the cluster's configuration. */
export async function hasPausedRetention(client: ClusterClient): Promise<boolean> {
  const settings = await ownSettings(client, [{ type: ConfigType.broker, name: '' }], [RETENTION_PAUSED_KEY]);
  return settings.some(({ key, value }) => key === RETENTION_PAUSED_KEY && pausesRetention(value));
}

export async function resumeRetention(client: ClusterClient): Promise<void> {
  await alterConfigs(client, ConfigType.broker, '', new Map([[RETENTION_PAUSED_KEY, null]]));
}
