import type { AnyGroup } from './group-manager.ts';

/** The topics that the members of a group read, each once. A group without members, or not of consumers, has none. */
export function subscribedTopicsOf(group: AnyGroup): Iterable<string> {
  if (group.type === 'classic') return group.isInState('Empty') ? [] : (group.subscribedTopics ?? []);
  if (group.isEmpty) return [];
  if (group.type !== 'streams') return group.subscriptions.topicNames;
  return new Set(
    group.topology?.subtopologies.flatMap(
      ({ sourceTopics, repartitionSourceTopics, stateChangelogTopics }) => [
        ...sourceTopics,
        ...[...repartitionSourceTopics, ...stateChangelogTopics].map(({ name }) => name),
      ],
    ),
  );
}
