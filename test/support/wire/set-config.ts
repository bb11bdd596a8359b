import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import type { ClusterProcess } from '../processes/cluster-process.ts';

/** Sets a key of a topic, or of all brokers, through any broker that reaches the controller. */
export function setConfig(
  cluster: ClusterProcess,
  type: 'TOPIC' | 'BROKER',
  resourceName: string,
  name: string,
  value: string,
): Promise<boolean> {
  const resources = [
    { resourceType: ConfigResourceType[type], resourceName, configs: [{ name, configOperation: 0, value }] },
  ];
  return cluster.eventually(`${name}=${value}`, 120_000, async client => {
    const answer = await client.send(INCREMENTAL_ALTER_CONFIGS, 1, {
      resources,
    });
    if (answer.responses[0]?.errorCode === 0) return true;
    throw new Error(JSON.stringify(answer.responses));
  });
}
