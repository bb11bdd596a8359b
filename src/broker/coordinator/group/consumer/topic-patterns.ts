import type { Offset } from '../../../../common/base/int64.ts';
import type { Logger } from '../../../../common/base/logger.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import type { Runtime } from '../../../../common/runtime/runtime.ts';
import { ClientPattern } from '../../runtime/client-pattern.ts';
import type { ResolvedPattern } from './consumer-group.ts';

const OPTIONS = { of: 'topics', lengthMax: 4_096, writtenOutLengthMax: 10_000 } as const;

/** Compiles a pattern of topics. Throws `INVALID_REGULAR_EXPRESSION`. */
export function topicPattern(pattern: string): ClientPattern {
  return new ClientPattern(pattern, OPTIONS);
}

/**
 * Returns the topics of `image` that each pattern matches and that the client may describe. Spreads the work over turns
 * of the event loop.
 */
export async function resolvePatterns(
  runtime: Runtime,
  logger: Logger,
  patterns: readonly string[],
  image: MetadataImage,
  mayDescribe: ((topic: string) => boolean) | undefined,
): Promise<Map<string, ResolvedPattern>> {
  const timestampMs = runtime.clock.wallMs();
  const version: Offset = image.highestOffset;
  const resolved = new Map<string, ResolvedPattern>();
  const isOver = runtime.turns.answers.begin();
  for (const pattern of patterns) {
    const topics: string[] = [];
    const compiled = compiledOrNothing(pattern, logger);
    if (compiled !== undefined) {
      for (const { name } of image.topics.topics()) {
        if (compiled.matches(name) && mayDescribe?.(name) !== false) topics.push(name);
        if (isOver()) await runtime.turns.answers.next();
      }
    }
    resolved.set(pattern, { topics: topics.sort(), version, timestampMs });
  }
  return resolved;
}

/** A stored pattern that Apache Kafka accepted can exceed our limits. It then matches nothing. */
function compiledOrNothing(pattern: string, logger: Logger): ClientPattern | undefined {
  try {
    return topicPattern(pattern);
  } catch (error) {
    logger.error('a pattern of topics cannot be read', { pattern, error: String(error) });
    return undefined;
  }
}
