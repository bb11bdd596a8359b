import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import { isTieredTopic } from '../../../common/config/topic/topic-config.ts';
import type { BrokerServices } from '../services/broker-services.ts';

/** The stored configuration values that this broker cannot apply. Normally these metrics have no samples. */
export function configMetrics(broker: BrokerServices): MetricSource {
  return function* write(page) {
    const suspended = new Set<string>();
    const tiered = new Set<string>();
    const { configs } = broker.metadata();
    for (const { log, topicPartition } of broker.replicaManager.partitions()) {
      const { topic } = topicPartition;
      if (log === undefined && broker.tier === undefined && isTieredTopic(configs.topic(topic)))
        tiered.add(topic);
      if (log !== undefined && log.config.unreadableKeys.length > 0) suspended.add(topic);
      yield;
    }
    const list = (name: string, help: string, label: string, values: Iterable<string>): void => {
      page.open(name, 'gauge', help);
      for (const value of values) page.add(1, metricLabels({ [label]: value }));
    };
    list(
      'odradek_config_unreadable',
      'A value that is set for this broker, or for all, and is not used.',
      'key',
      broker.config.unreadable.keys(),
    );
    list(
      'odradek_log_cleanup_suspended',
      'A topic that is neither expired nor compacted, because a configuration value cannot be read.',
      'topic',
      suspended,
    );
    list(
      'odradek_topic_needs_tiered_storage',
      'A topic with remote.storage.enable=true on a broker without tiered storage. Its replicas here are offline.',
      'topic',
      tiered,
    );
  };
}
