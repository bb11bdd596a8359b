import { Errors } from '../../../common/protocol/errors.ts';
import { OFFSET_DELETE } from '../../../common/protocol/messages/47-offset-delete.ts';
import { defineHandler } from './handler.ts';

/** OffsetDelete, v0. */
export const offsetDelete = defineHandler({
  ...OFFSET_DELETE,
  authorize: ['Delete Group', 'Read Topic'],
  handle(_context, request, broker, rights) {
    rights.require('Delete Group', request.groupId);
    const mayRead = rights.filter('Read Topic');
    const { topics } = broker.metadata();
    const refusalOf = (topic: string, partition: number): number | undefined => {
      if (mayRead?.(topic) === false) return Errors.TOPIC_AUTHORIZATION_FAILED;
      const isKnown = topics.topic(topic)?.partitions[partition] !== undefined;
      return isKnown ? undefined : Errors.UNKNOWN_TOPIC_OR_PARTITION;
    };
    const valid = [];
    for (const { name, partitions } of request.topics) {
      const known = partitions.filter(({ partitionIndex }) => refusalOf(name, partitionIndex) === undefined);
      if (known.length > 0) valid.push({ name, partitions: known });
    }
    const answered = broker.groupCoordinator.deleteOffsets({ ...request, topics: valid });
    return answered.then(answer => {
      let next = 0;
      return {
        errorCode: answer.errorCode ?? Errors.NONE,
        topics: request.topics.map(({ name, partitions }) => {
          const refusals = partitions.map(({ partitionIndex }) => refusalOf(name, partitionIndex));
          const results = refusals.includes(undefined) ? (answer.topics?.[next++]?.partitions ?? []) : [];
          let nextResult = 0;
          return {
            name,
            partitions: partitions.map(({ partitionIndex }, index) => ({
              partitionIndex,
              errorCode: refusals[index] ?? results[nextResult++]?.errorCode ?? Errors.NONE,
            })),
          };
        }),
      };
    });
  },
});
