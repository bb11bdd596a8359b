import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { isInternalTopic } from '../../metadata/topic-name.ts';

/** Whether `backup.exclude.topics` keeps the records of `topic` out of the backup. */
export function isExcluded(config: KafkaConfig, topic: string): boolean {
  const matches = (pattern: string): boolean =>
    pattern.endsWith('*') ? topic.startsWith(pattern.slice(0, -1)) : topic === pattern;
  return !isInternalTopic(topic) && config.list('backup.exclude.topics').some(matches);
}
