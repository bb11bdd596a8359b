import { LIST_GROUPS } from '../../../common/protocol/messages/16-list-groups.ts';
import { inListTurn } from './encoded-lists.ts';
import { defineHandler } from './handler.ts';

/** ListGroups, v0 to v5. v1 adds the throttle time, v3 is flexible, v4 has states and a filter by them, v5 types. */
export const listGroups = defineHandler({
  ...LIST_GROUPS,
  authorize: ['Describe Cluster', 'Describe Group'],
  async handle(_context, request, broker, rights) {
    await broker.groupCoordinator.confirmAll();
    const answer = await inListTurn(broker.runtime, 'groups', () =>
      broker.groupCoordinator.listGroups(request.statesFilter, request.typesFilter),
    );
    const onGroups = rights.coveredBy('Describe Cluster');
    const groups = answer.groups?.filter(({ groupId }) => onGroups.allowsQuietly('Describe Group', groupId));
    return { ...answer, groups: groups ?? [] };
  },
});
