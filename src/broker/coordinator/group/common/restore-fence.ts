import { RESTORE_MARK_KEY } from '../../../../common/config/dynamic/dynamic-broker-keys.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';

/** A restore may move a group only while the topic has its mark. Throws `INVALID_TOPIC_EXCEPTION`. */
export function requireRestoreMark({ configs }: MetadataImage, topic: string, mark: string): void {
  if (configs.topic(topic).get(RESTORE_MARK_KEY) !== mark)
    throw new KafkaError(Errors.INVALID_TOPIC_EXCEPTION, 'the topic does not have the mark of this restore');
}
