import { silentLogger } from '../../src/common/base/logger.ts';
import type { MetadataDelta } from '../../src/broker/metadata/image/metadata-delta.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  PatternType,
} from '../../src/common/security/acl/acl.ts';
import { Authorizer } from '../../src/broker/access/authorizer.ts';
import type { RequestContext } from '../../src/broker/server/network/request-context.ts';
import { MINIMAL_LINES, readConfig } from '../unit/common/config/config-of-text.ts';
import type { PartCase } from './bench-case.ts';

const ACLS = 100_000;
const USERS = 10_000;
const TEAMS = 5_000;
const DECISIONS = 1_000_000;

const topicName = (index: number): string => `team-${index % TEAMS}-topic-${index}`;
const userName = (index: number): string => `User:user-${index % USERS}`;

/** Each tenth ACL is for all topics of a team, the others are for one topic. Each hundredth is a DENY. */
function aclOf(index: number): Acl {
  const isPrefixed = index % 10 === 0;
  return {
    resourceType: AclResourceType.TOPIC,
    resourceName: isPrefixed ? `team-${index % TEAMS}-` : topicName(index),
    patternType: isPrefixed ? PatternType.PREFIXED : PatternType.LITERAL,
    principal: userName(index),
    host: '*',
    operation: index % 2 === 0 ? AclOperationCode.READ : AclOperationCode.WRITE,
    permissionType: index % 100 === 1 ? AclPermission.DENY : AclPermission.ALLOW,
  };
}

export const acl: PartCase = {
  name: 'acl',
  about: `decisions among ${ACLS.toLocaleString('en')} ACLs, each for another client and topic, in this process`,
  figures: {
    'a decision': { unit: 'µs of CPU', better: 'less', barValue: 5 },
    allowed: { unit: '%', better: 'more' },
  },
  runPart({ share }) {
    const authorizer = new Authorizer(silentLogger, readConfig(MINIMAL_LINES).config!);
    const changes = new Map(Array.from({ length: ACLS }, (_, index) => [`${index}`, aclOf(index)]));
    authorizer.onMetadataUpdate({ acls: { changes } } as unknown as MetadataDelta);
    const clients = Array.from({ length: USERS }, (_, index) => ({
      principal: userName(index),
      clientAddress: `10.0.${index >> 8}.${index & 255}`,
    })) as unknown as RequestContext[];
    const topics = Array.from({ length: ACLS }, (_, index) => topicName(index));
    let state = 1;
    const decide = (count: number): number => {
      let allowed = 0;
      for (let done = 0; done < count; done++) {
        state = (Math.imul(state, 1103515245) + 12345) >>> 0;
        const index = (state >>> 8) % ACLS;
        const access = index % 2 === 0 ? 'Read Topic' : 'Write Topic';
        if (authorizer.authorize(clients[index % USERS]!, access, topics[index]!, 'nothing')) allowed++;
      }
      return allowed;
    };
    const decisions = Math.ceil(DECISIONS * share);
    decide(decisions);
    const before = process.cpuUsage();
    const allowed = decide(decisions);
    const { user, system } = process.cpuUsage(before);
    return { 'a decision': (user + system) / decisions, allowed: (100 * allowed) / decisions };
  },
};
