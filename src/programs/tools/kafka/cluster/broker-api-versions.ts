import { KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { askApiVersions } from '../../../../common/client/admin/features.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { printLines } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { apiVersionsText } from './api-versions-text.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { exceptionText, kafkaTool } from '../common/kafka-tool.ts';

/** Prints the APIs of each node, after its address. */
export async function printApiVersions(context: ToolContext, client: ClusterClient): Promise<void> {
  const { brokers } = await describeCluster(client, { withFenced: false });
  for (const broker of brokers) {
    try {
      const { apiKeys } = await askApiVersions(client, broker);
      const [first, ...lines] = apiVersionsText(apiKeys).split('\n');
      printLines(context, [`${nodeText(broker)} -> ${first}`, ...lines]);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      context.print(`${nodeText(broker)} -> ERROR: ${exceptionText(error)}`);
    }
  }
}

function nodeText({ id, host, port, rack, fenced }: BrokerDescription): string {
  return `${host}:${port} (id: ${id} rack: ${rack} isFenced: ${fenced})`;
}

/** `kafka-broker-api-versions.sh` */
export const brokerApiVersionsTool = kafkaTool({
  about: 'Prints the APIs of each broker, with their versions',
  options: CONNECTION_OPTIONS,
  async run(context, options) {
    options.require('bootstrap-server');
    await withClient(context, connectionOf(options), client => printApiVersions(context, client));
    return 0;
  },
});
