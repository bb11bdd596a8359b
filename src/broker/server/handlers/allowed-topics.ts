interface NamedTopic {
  readonly name: string;
}

/**
 * Splits the topics of a request into allowed and forbidden topics. A topic that is named twice counts as allowed: the
 * controller refuses it as a duplicate, as in Kafka.
 */
export function allowedTopics<T extends NamedTopic>(
  topics: readonly T[],
  isAllowed: (name: string) => boolean,
): { allowed: T[]; refused: T[] } {
  const repeated = repeatedIn(topics.map(({ name }) => name));
  const allowed: T[] = [];
  const refused: T[] = [];
  for (const topic of topics) {
    (repeated.has(topic.name) || isAllowed(topic.name) ? allowed : refused).push(topic);
  }
  return { allowed, refused };
}

/** The values that occur more than once. */
export function repeatedIn(values: readonly string[]): ReadonlySet<string> {
  const seen = new Set<string>();
  const repeated = new Set<string>();
  for (const value of values) (seen.has(value) ? repeated : seen).add(value);
  return repeated;
}
