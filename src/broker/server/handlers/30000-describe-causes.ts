import type { Cause } from '../../../common/base/cause-journal.ts';
import type { SubjectType } from '../../../common/base/logger.ts';
import { VERSION } from '../../../common/base/version.ts';
import { addon } from '../../../common/base/addon.ts';
import { Errors, invalidRequest } from '../../../common/protocol/errors.ts';
import { DESCRIBE_CAUSES } from '../../../common/protocol/messages/30000-describe-causes.ts';
import { withoutAdministration } from '../../access/administrative-causes.ts';
import type { Access } from '../../access/access.ts';
import { defineHandler } from './handler.ts';

/**
 * The rights needed to see the causes of a subject: `subject` for any cause, and `settings` for causes that name
 * administrators and configuration keys. Describing the subject and its settings needs the same rights.
 */
const RIGHTS = {
  topic: { subject: 'Describe Topic', settings: 'DescribeConfigs Topic' },
  group: { subject: 'Describe Group', settings: 'DescribeConfigs Group' },
  quota: { subject: 'DescribeConfigs Cluster', settings: 'DescribeConfigs Cluster' },
  broker: { subject: 'Describe Cluster', settings: 'DescribeConfigs Cluster' },
} as const satisfies Readonly<Record<SubjectType, { subject: Access; settings: Access }>>;

const TYPES: ReadonlyMap<string, SubjectType> = new Map(
  (Object.keys(RIGHTS) as SubjectType[]).map(type => [type, type]),
);

/** DescribeCauses, 0: this broker's recent decisions about a topic, a group, a quota or a broker, with their causes. */
export const describeCauses = defineHandler({
  ...DESCRIBE_CAUSES,
  authorize: [
    'Describe Topic',
    'Describe Group',
    'Describe Cluster',
    'DescribeConfigs Topic',
    'DescribeConfigs Group',
    'DescribeConfigs Cluster',
  ],
  handle(_context, { subjectType, subjectName }, { causes, runtime }, rights) {
    const type = TYPES.get(subjectType);
    if (type === undefined) {
      throw invalidRequest(`there are causes of ${[...TYPES.keys()].join(', ')} only`);
    }
    const { subject, settings } = RIGHTS[type];
    const isOfCluster = subject.endsWith(' Cluster');
    if (isOfCluster) rights.require(subject);
    else if (subjectName !== null) rights.require(subject, subjectName);
    const names =
      subjectName === null
        ? [...causes.names(type)].filter(name => isOfCluster || rights.allowsQuietly(subject, name))
        : [subjectName];
    const visibleCauses = (name: string): readonly Cause[] => {
      const all = causes.of({ type, name });
      return rights.allowsQuietly(settings, isOfCluster ? undefined : name)
        ? all
        : withoutAdministration(all);
    };
    return {
      errorCode: Errors.NONE,
      brokerTimestamp: runtime.clock.wallMs(),
      softwareVersion: VERSION,
      codecs: addon === undefined ? 'snappy, lz4, zstd' : 'native',
      sinceTimestamp: causes.sinceMs,
      causes: names
        .flatMap(name => visibleCauses(name).map(cause => ({ subjectName: name, ...cause })))
        .sort((a, b) => a.atMs - b.atMs)
        .map(({ atMs, details, ...cause }) => ({
          ...cause,
          timestamp: atMs,
          details: Array.from(details, ([name, value]) => ({ name, value })),
        })),
    };
  },
});
