import { alterConfigs, ConfigType } from '../../../common/client/admin/configs.ts';
import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { DRAINED_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { Errors, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import { DRAIN_NODES, type DrainNodesResponse } from '../../../common/protocol/messages/30012-drain-nodes.ts';
import { firstAnswer } from '../../diagnosis/health/first-answer.ts';
import { enterCluster } from '../../diagnosis/health/survey.ts';
import { isRefusal, orRefusal } from '../../diagnosis/refusals.ts';

/** The time for each answer of the controller. */
const ANSWER_MS = 8_000;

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

  /** Resolves to `undefined` if the active controller, or every broker, is Apache Kafka or an earlier release. */
  async ask(isDrained: boolean): Promise<DrainNodesResponse | undefined> {
    const { client, nodeIds } = this;
    const what = `${isDrained ? 'drain' : 'undrain'} node ${nodeIds.join(', ')}`;
    const send = (from: HostAndPort, revision: string) => {
      const body = { nodeIds: [...nodeIds], isDrained, revision, timeoutMs: ANSWER_MS };
      return orRefusal(client.askAt(from, what, DRAIN_NODES, body, topLevel));
    };
    // A request without a revision changes nothing, so it can look for a broker that passes it on to the controller.
    await enterCluster(client);
    const found = await firstAnswer(client.runtime.timers, [...client.knownAddresses], ANSWER_MS, from =>
      send(from, ''),
    );
    let answer: DrainNodesResponse | KafkaError;
    if (Array.isArray(found)) answer = decisive(found, what);
    else {
      this.wereDrained ??= nodeIds.every(id => found.answer.drainedNodes.includes(id));
      answer = await send(found.from, found.answer.revision);
    }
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
   * cluster may never have had any, so a refusal of that deletion is ignored.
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
        new Map([[DRAINED_KEY, null]]),
        address,
      );
      await (isMarked ? deleted : orRefusal(deleted));
    }
  }
}

/** Of the failures of all brokers, the one that says most. `undefined` stands for a broker that was silent. */
function decisive(failures: readonly (KafkaError | undefined)[], what: string): KafkaError {
  const lasting = failures
    .filter(each => each !== undefined)
    .filter(each => isRefusal(each) || !isRetriable(each.code));
  return (
    lasting.find(({ code }) => code !== Errors.UNSUPPORTED_VERSION) ??
    lasting[0] ??
    new KafkaError(Errors.REQUEST_TIMED_OUT, `cannot ${what}: no active controller answers`)
  );
}
