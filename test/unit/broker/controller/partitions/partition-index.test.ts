import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { PartitionIndex } from '../../../../../src/broker/controller/partitions/partition-index.ts';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { emptyPartitionChange } from '../../../../../src/broker/metadata/image/partition-registration.ts';

const TOPIC = 'AAAAAAAAAAAAAAAAAAAAAQ';
const PARTITIONS = 6;

test('an index knows the partitions of each broker in order, wherever replicas move', async () => {
  const replicas = fc.uniqueArray(fc.integer({ min: 1, max: 4 }), { minLength: 1, maxLength: 3 });
  const move = fc.record({ id: fc.integer({ min: 0, max: PARTITIONS - 1 }), replicas });
  await fc.assert(
    fc.property(
      fc.array(replicas, { minLength: PARTITIONS, maxLength: PARTITIONS }),
      fc.array(move, { maxLength: 20 }),
      (created, moves) => {
        const index = new PartitionIndex();
        const state = [...created];
        let image = MetadataImage.EMPTY;
        const step = (change: (delta: MetadataDelta) => void): void => {
          const delta = new MetadataDelta(image);
          change(delta);
          image = delta.apply(image.provenance);
          index.advance(delta.topics!, image.topics);
          const lookup = index.at(image.topics);
          for (const broker of [1, 2, 3, 4]) {
            const ids = state.flatMap((each, id) => (each.includes(broker) ? [id] : []));
            expect([...lookup.partitionsOnBroker(broker)]).toEqual(ids.length === 0 ? [] : [[TOPIC, ids]]);
          }
        };
        step(delta => {
          delta.replay(metadataRecord('TopicRecord', { name: 't', topicId: TOPIC }));
          for (const [partitionId, ids] of created.entries()) {
            delta.replay(
              metadataRecord('PartitionRecord', {
                ...{ topicId: TOPIC, partitionId, replicas: ids, isr: ids, leader: ids[0]! },
                ...{ removingReplicas: [], addingReplicas: [], leaderEpoch: 0, partitionEpoch: 0 },
                ...{
                  leaderRecoveryState: 0,
                  directories: [],
                  eligibleLeaderReplicas: null,
                  lastKnownElr: null,
                },
              }),
            );
          }
        });
        for (const { id, replicas: ids } of moves) {
          state[id] = ids;
          step(delta => {
            const change = { ...emptyPartitionChange(TOPIC, id), replicas: ids, isr: ids, leader: ids[0]! };
            delta.replay(metadataRecord('PartitionChangeRecord', change));
          });
        }
        state.length = 0;
        step(delta => delta.replay(metadataRecord('RemoveTopicRecord', { topicId: TOPIC })));
      },
    ),
  );
});
