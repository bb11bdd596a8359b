import type { SubjectType } from '../../base/logger.ts';
import { VERSION } from '../../base/version.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import {
  DescribeCausesRequest,
  DescribeCausesResponse,
} from '../../protocol/messages/30000-describe-causes.ts';
import { defineHandler } from './handler.ts';

/** The right on a subject that its causes need. */
const RIGHTS = {
  topic: 'Describe Topic',
  group: 'Describe Group',
  quota: 'Describe Cluster',
  broker: 'Describe Cluster',
} as const satisfies Readonly<Record<SubjectType, string>>;

const TYPES: ReadonlyMap<string, SubjectType> = new Map(
  (Object.keys(RIGHTS) as SubjectType[]).map(type => [type, type]),
);

/** DescribeCauses, 0: what this broker has decided of late about a topic, a group, a quota or a broker, and why. */
export const describeCauses = defineHandler({
  request: DescribeCausesRequest,
  response: DescribeCausesResponse,
  authorize: ['Describe Topic', 'Describe Group', 'Describe Cluster'],
  handle(_context, { subjectType, subjectName }, { causes, runtime }, rights) {
    const type = TYPES.get(subjectType);
    if (type === undefined) {
      throw new KafkaError(
        Errors.INVALID_REQUEST,
        `there are causes of ${[...TYPES.keys()].join(', ')} only`,
      );
    }
    const right = RIGHTS[type];
    if (right === 'Describe Cluster') rights.require(right);
    else if (subjectName !== null) rights.require(right, subjectName);
    const names =
      subjectName === null
        ? [...causes.names(type)].filter(name => rights.allowsQuietly(right, name))
        : [subjectName];
    return {
      errorCode: Errors.NONE,
      brokerTimestamp: runtime.clock.wallMs(),
      softwareVersion: VERSION,
      sinceTimestamp: causes.sinceMs,
      causes: names
        .flatMap(name => causes.of({ type, name }).map(cause => ({ subjectName: name, ...cause })))
        .sort((a, b) => a.atMs - b.atMs)
        .map(({ atMs, details, ...cause }) => ({
          ...cause,
          timestamp: atMs,
          details: Array.from(details, ([name, value]) => ({ name, value })),
        })),
    };
  },
});
