import { alterConfigs, ConfigType } from '../../../common/client/admin/configs.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { DRAIN_KEYS } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { DrainNodesResponse } from '../../../common/protocol/messages/30012-drain-nodes.ts';
import { askDrains, sendDrain } from '../../diagnosis/health/ask-drains.ts';
import { enterCluster } from '../../diagnosis/health/survey.ts';
import { orRefusal } from '../../diagnosis/refusals.ts';

/** The requests of one command about the drain of some nodes. */
export class DrainRequests {
  /** Whether all the nodes were drained before the first request; `undefined` until a controller has answered. */
  wereDrained: boolean | undefined;
  private readonly client: ClusterClient;
  private readonly nodeIds: readonly number[];

  constructor(client: ClusterClient, nodeIds: readonly number[]) {
    this.client = client;
    this.nodeIds = nodeIds;
  }

  /** Resolves to `undefined` if the active controller, or every broker, is Apache Kafka. */
  async ask(isDrained: boolean): Promise<DrainNodesResponse | undefined> {
    const { client, nodeIds } = this;
    const what = `${isDrained ? 'drain' : 'undrain'} node ${nodeIds.join(', ')}`;
    const request = { nodeIds: [...nodeIds], isDrained };
    await enterCluster(client);
    const found = await askDrains(client, what, request);
    if (found === undefined) return undefined;
    this.wereDrained ??= nodeIds.every(id => found.answer.drainedNodes.includes(id));
    const answer = await sendDrain(client, found.from, what, { ...request, revision: found.answer.revision });
    if (answer instanceof KafkaError) {
      if (answer.code === Errors.UNSUPPORTED_VERSION) return undefined;
      throw answer;
    }
    if (answer.outcome !== 'outdated') return answer;
    throw new KafkaError(
      Errors.INVALID_UPDATE_VERSION,
      `cannot ${what}: the controller or the drain has just changed`,
    );
  }

  /**
   * Ends the drain. A controller that knows no drains deletes the marks as it deletes any key. Without `isMarked`, the
   * cluster may never have had a mark, so a refusal of that deletion is ignored.
   */
  async undrain(isMarked: boolean): Promise<void> {
    if ((await this.ask(false)) !== undefined) return;
    const { from, answer } = await enterCluster(this.client);
    for (const id of this.nodeIds) {
      // A broker of Apache Kafka forwards only changes of its own keys.
      const address = answer.brokers.find(each => each.id === id && !each.fenced) ?? from;
      const deleted = alterConfigs(
        this.client,
        ConfigType.broker,
        `${id}`,
        new Map(DRAIN_KEYS.map(name => [name, null])),
        address,
      );
      await (isMarked ? deleted : orRefusal(deleted));
    }
  }
}
