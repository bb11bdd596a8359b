import { matchesAny } from '../../../common/base/text/name-patterns.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { isInternalTopic } from '../../metadata/topic-name.ts';

/** Whether `backup.exclude.topics` keeps the records of `topic` out of the backup. */
export function isExcluded(config: KafkaConfig, topic: string): boolean {
  return !isInternalTopic(topic) && matchesAny(config.list('backup.exclude.topics'), topic);
}
