import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { aliasedSubject } from '../../common/schemas/topic/store-look-ups.ts';
import { withoutContext } from '../../common/schemas/topic/subject-names.ts';
import { BatchInspector } from './batch-inspector.ts';
import { type CheckedTopic, type CheckingBroker, PARTS } from './checked-topic.ts';
import { INSPECTION_TASK } from './inspection-tasks.ts';
import { SchemasFeed } from './schemas-feed.ts';
import { answerFor } from './topic-subjects.ts';

const VERSIONS_MAX = 100;

/**
 * Rejects with INVALID_CONFIG if the topic has a schema whose valid records it would refuse. It lets the topic pass if
 * `_schemas` cannot be read, because a restore may create the topics before the schemas are back.
 */
export async function requireCheckable(
  broker: CheckingBroker,
  topic: CheckedTopic,
  running: SchemasFeed | undefined,
): Promise<void> {
  const feed = running ?? new SchemasFeed(broker);
  const reason = await feed.catchUp();
  const { store } = feed;
  if (running === undefined) feed.close();
  if (store === undefined)
    return broker.logger.warn('the schemas of a topic were not examined', { topic: topic.name, reason });
  const inspector = new BatchInspector(broker);
  for (const part of PARTS.filter(each => topic[each] !== undefined)) {
    const prefix = `${topic.name}-${topic[part]!.strategy === 'topic' ? part : ''}`;
    const named = [...store.subjects, ...store.configs.keys()].filter(each =>
      withoutContext(each).startsWith(prefix),
    );
    const versions = [...new Set(named.flatMap(each => [each, aliasedSubject(store, each)]))].flatMap(each =>
      store.versionsOf(each),
    );
    for (const { subject, version, guid } of versions.filter(each => !each.deleted).slice(-VERSIONS_MAX)) {
      const { texts } = await answerFor(store, topic, part, guid, each => inspector.namesOf(each));
      const problem =
        texts && (await broker.runtime.executor.run(INSPECTION_TASK, ['whyUncheckable', texts]));
      if (problem === undefined) continue;
      throw new KafkaError(
        Errors.INVALID_CONFIG,
        `${part}.schema.bytes.validation would refuse valid records of version ${version} of ${subject}: ${problem}. ` +
          `Register a corrected schema and delete that version, or check only ids with confluent.${part}.schema.validation`,
      );
    }
  }
}
